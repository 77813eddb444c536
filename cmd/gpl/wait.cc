#include <algorithm>

#include "commands.h"
#include "gpl/client/left_behind.h"
#include "gpl/client/submission.h"
#include "json.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow wait_rows[] = {
    {"timeout", Kind::value, "DUR",
     "Options:", "wait no longer than 90s, 10m, 1h30m; the jobs go on, exit 1"},
    {"everyone", Kind::flag, "", "Options:", "last and all are of everyone's jobs, not of yours"},
    {"json", Kind::flag, "", "Options:", "print one object: how each of them ended"},
    {"quiet", Kind::flag, "", "Options:", "say nothing but errors"},
    peers_row,
};

constexpr const char* wait_help_head =
    R"(Wait until jobs have ended.

  gpl wait 12
  gpl wait 1-3,8 && echo all went well
  gpl wait 14.17                    one task of an array
  gpl wait all --timeout 1h

Usage: gpl wait [OPTIONS] JOB...

all is those of yours that have not ended yet.
)";
constexpr const char* wait_help_tail =
    R"(
Exit: the job's own code, as of gpl run; of several jobs, that of the failing one of lowest
number; 1 when --timeout came first; 125 when no peer answers or there is no such job.
)";

Json ends_json(const std::vector<client::EndedChoice>& ends) {
  const auto of_choice = [&](const client::EndedChoice& end) {
    Json job = {
        {"job", end.job.job.id},
        {"outcome", end.outcome ? outcome_json(*end.outcome) : Json(nullptr)},
        {"exit_status", end.outcome ? Json(gpl::exit_status(*end.outcome)) : Json(nullptr)}};
    if (const auto& tasks = end.job.tasks) job["tasks"] = {tasks->first.value, tasks->last.value};
    return job;
  };
  return {{"schema", 1}, {"jobs", list_of(ends, of_choice)}};
}

std::string wait_fault(const ParsedOptions& options) {
  if (!options.has("timeout")) return "";
  const Result<Duration> limit = parse_duration(options.last("timeout"));
  return limit.ok() ? "" : "--timeout: " + limit.error().message;
}

int wait(Call& call) {
  const ParsedOptions& options = call.options;
  std::optional<Duration> at_most;
  if (options.has("timeout")) at_most = parse_duration(options.last("timeout")).value();
  std::optional<client::QueueWatch> queue;
  if (call.jobs.size() == 1 && call.voice.shows_progress())
    queue.emplace(*call.session, call.jobs.front().job.id, true, call.voice);
  const Result<std::vector<client::EndedChoice>> waited =
      client::wait_for(*call.session, call.jobs, at_most);
  if (!waited.ok()) return complain_of(waited.error(), exit_failed);
  const std::vector<client::EndedChoice>& ends = waited.value();
  if (options.has("json"))
    if (const int code = print(to_text(ends_json(ends)), exit_failed); code != 0) return code;
  const auto left = std::count_if(ends.begin(), ends.end(),
                                  [](const client::EndedChoice& end) { return !end.outcome; });
  std::vector<client::ChosenJob> failed;
  for (const client::EndedChoice& end : ends)
    if (end.outcome && gpl::exit_status(*end.outcome) != 0) failed.push_back(end.job);
  if (!failed.empty() && ends.size() > 1)
    call.voice.say(std::to_string(failed.size()) + " of " + std::to_string(ends.size()) +
                   " did not end well: " + client::selector_of(failed));
  if (!failed.empty()) client::say_left_behind(*call.session, failed.front().job.id, call.voice);
  if (left == 0) return client::exit_status(ends);
  complain("wait: " + format_duration(*at_most) + " have passed, and " +
           (ends.size() == 1 ? "it has" : std::to_string(left) + (left == 1 ? " has" : " have")) +
           " not ended");
  return 1;
}

}  // namespace

const Command wait_command = {.name = "wait",
                              .summary = "wait for jobs; exit as they did",
                              .run = wait,
                              .options = wait_rows,
                              .help = wait_help_head,
                              .more_help = wait_help_tail,
                              .takes = Takes::job,
                              .needs = Needs::active_jobs,
                              .fault = wait_fault,
                              .no_job = exit_failed};

}  // namespace gpl::cmd
