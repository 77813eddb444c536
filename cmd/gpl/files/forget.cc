#include <algorithm>

#include "commands.h"
#include "gpl/cli/job_groups.h"
#include "gpl/client/text_table.h"
#include "gpl/core/text.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow forget_rows[] = {
    {"everything", Kind::flag, "",
     "Options:", "delete more of each selected job: also its logs and its uploaded input files"},
    {"everyone", Kind::flag, "", "Options:",
     "select more jobs: 'last' and 'all' include those of other users, and their files are deleted "
     "too"},
    {"quiet", Kind::flag, "", "Options:", "print only errors"},
    local_row,
    peers_row,
};

constexpr const char* forget_help =
    R"(Delete the output files and checkpoints of ended jobs from all machines.

  gpl get 12 && gpl forget 12       download the files, then free the space
  gpl forget all                    all your jobs that have ended

Usage: gpl forget [OPTIONS] JOB...

JOB is a job number, a list such as 1-3,8, a job name, 'last' (your newest job)
or 'all' (all your jobs that have ended). L3 is job 3 of the private queue.
Deletion is permanent. Files that you already downloaded are not affected. Files
that an unfinished job uses through --data are deleted when that job ends.
)";

/// `kept_files` omits the files that `--out` has delivered.
bool has_stored_files(const wire::JobSummary& job) {
  return job.kept_files > 0 || (*job.copies && job.copies->value().files > 0U);
}

/// Names the forgotten jobs whose files an unfinished job still needs, and returns their number.
std::size_t report_postponed(client::Session& session,
                             const std::vector<client::ChosenJob>& forgotten) {
  auto jobs = client::choose_jobs(session, {client::selector_of(forgotten)}, {});
  if (!jobs.ok()) return 0;  // the deletion itself was confirmed
  std::erase_if(jobs.value(),
                [](const client::ChosenJob& each) { return !has_stored_files(each.job); });
  if (!jobs.value().empty())
    session.voice().say("an unfinished job uses the files of " +
                        std::string(jobs.value().size() == 1 ? "job " : "jobs ") +
                        client::shortened(client::selector_of(jobs.value()), 200) +
                        ". They will be deleted when it ends");
  return jobs.value().size();
}

int forget_jobs(Call& call) {
  const std::vector<std::string>& words = call.options.rest;
  if (words.empty()) return usage_error("forget", missing_job_message);
  auto groups = choose_job_groups(call.options, call.voice, words, {.needs_unique_name = true});
  if (!groups.ok()) return complain_for("forget", groups.error(), 1);
  for (const JobGroup& group : groups.value())
    if (Status whole = require_whole_jobs("forget", group.jobs); !whole.ok())
      return usage_error("forget", whole.error().message);
  int code = 0;
  std::uint64_t freed = 0;
  const auto question = [&](const client::ChosenJob& job) {
    return wire::ForgetJob{job.job.id, call.options.has("everything")};
  };
  std::vector<client::ChosenJob> had_files;
  const auto forgotten = [&](const client::ChosenJob& job, const wire::Answer&) {
    ++freed;
    report_job(job);
    if (has_stored_files(job.job)) had_files.push_back(job);
  };
  report_list("jobs");
  for (JobGroup& group : groups.value()) {
    if (std::ranges::contains(group.arguments, "all"))
      std::erase_if(group.jobs, [](const client::ChosenJob& each) { return !each.job.ended_at; });
    had_files.clear();
    code = std::max(code, change_each(*group.session, group.jobs, question, forgotten));
    if (!had_files.empty()) freed -= report_postponed(*group.session, had_files);
  }
  if (freed > 0) call.voice.say("deleted the files of " + counted(freed, "job"));
  return code;
}

}  // namespace

const Command forget_command = {.name = "forget",
                                .summary = "delete the output files of ended jobs",
                                .run = forget_jobs,
                                .options = forget_rows,
                                .help = forget_help,
                                .takes = Takes::kept_job};

}  // namespace gpl::cmd
