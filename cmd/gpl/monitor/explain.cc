#include "commands.h"
#include "gpl/client/job_words.h"
#include "gpl/client/service_status.h"
#include "gpl/client/status_table.h"
#include "gpl/posix/clock.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow explain_rows[] = {
    {"everyone", Kind::flag, "", "Options:", "make 'last' include other users' jobs"},
    {"json", Kind::flag, "", "Options:", "print one JSON object per job"},
    local_row,
    peers_row,
};

constexpr const char* explain_help_head =
    R"(Show why a job is waiting, and whether each machine could run it.

  gpl explain 12
  gpl explain last --json | jq -r .verdict

Usage: gpl explain [OPTIONS] JOB...

JOB is a job number, a job name, 'last' (your newest job) or 'all' (all your
jobs, including ended ones). To check a job without submitting it, use 'gpl run
--explain'.
)";

std::string format_replicas(const wire::JobSummary& job) {
  std::string text;
  if (*job.service)
    for (const auto& [label, value] : client::format_service_details(job, posix::wall_clock()))
      if (!value.empty()) text.append(label).append(": ").append(value).append("\n");
  return text;
}

int explain_one(Call& call, const wire::JobSummary& job) {
  Result<wire::Explained> explained =
      call.session->ask_for<wire::Explained>(wire::AskExplanation{job.id, {}, {}, true});
  if (!explained.ok()) return complain_of_answer(explained.error(), *call.session);
  const Explanation& explanation = explained.value().explanation;
  const std::string start = client::format_start(job, explanation, posix::wall_clock());
  if (!call.options.has("json"))
    return print((call.jobs.size() > 1 ? name_of_job(job.id) + ": " : "") +
                 client::explanation_words(explanation, terminal_width()) +
                 (start.empty() ? "" : "estimated start: " + start + "\n") + format_replicas(job));
  const Requirement requirement = job.description ? job.description->requirement : Requirement();
  return print(views::explanation_json(explanation, requirement));
}

int explain(Call& call) {
  int worst = 0;
  // An explanation of a large cluster is long, and the peer queues all that were asked for.
  constexpr std::size_t jobs_at_once = 16;
  for (std::span<const client::ChosenJob> left = call.jobs; !left.empty();) {
    const auto jobs = left.first(std::min(jobs_at_once, left.size()));
    left = left.subspan(jobs.size());
    std::vector<wire::Question> questions;
    for (const client::ChosenJob& chosen : jobs)
      questions.emplace_back(wire::AskExplanation{chosen.job.id, {}, {}, true});
    call.session->prefetch(questions);
    for (const client::ChosenJob& chosen : jobs)
      worst = std::max(worst, explain_one(call, chosen.job));
  }
  return worst;
}

}  // namespace

const Command explain_command = {.name = "explain",
                                 .summary = "show why a job is waiting",
                                 .run = explain,
                                 .options = explain_rows,
                                 .help = explain_help_head,
                                 .takes = Takes::job,
                                 .needs = Needs::jobs};

}  // namespace gpl::cmd
