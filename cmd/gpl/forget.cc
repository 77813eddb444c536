#include <algorithm>

#include "commands.h"
#include "gpl/core/text.h"
#include "jobs_and_runs.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow forget_rows[] = {
    {"everything", Kind::flag, "",
     "Options:", "also their output, and the files that they were given"},
    everyone_row,
    {"local", Kind::flag, "", "Options:", "of the runs of this machine that no cluster knew"},
    {"quiet", Kind::flag, "", "Options:", "say nothing but errors"},
    peers_row,
};

constexpr const char* forget_help =
    R"(Free the files and checkpoints that jobs made, on all machines. gpl get has none of them then.

  gpl get 12 && gpl forget 12
  gpl forget all                    all of yours that have ended

Usage: gpl forget [OPTIONS] JOB...

JOB is a number, 1-3,8, a name, last or all (gpl status), or L3, a local run (gpl history).
)";

int forget_jobs(Call& call) {
  const std::vector<std::string>& words = call.options.rest;
  if (words.empty())
    return usage_error("forget", "which job? a number, last or all; gpl status lists them");
  Result<JobsAndRuns> chosen = choose_jobs_and_runs(call, words);
  if (!chosen.ok()) return complain_for("forget", chosen.error(), 1);
  JobsAndRuns& meant = chosen.value();
  for (const std::string& word : words)
    if (!call.session && !call.options.has("local") && is_digit(word.front()))
      return usage_error("forget", "there is no cluster here; a local run is L" + word);
  if (Status whole = require_whole_jobs("forget", meant.jobs); !whole.ok())
    return usage_error("forget", whole.error().message);
  if (std::ranges::count(words, "all") > 0) {
    std::erase_if(meant.jobs, [](const client::ChosenJob& each) { return !each.job.ended_at; });
    std::erase_if(meant.runs, [](const client::KeptRun& run) { return run.outcome.empty(); });
  }
  int code = 0;
  std::uint64_t freed = 0;
  for (const client::KeptRun& run : meant.runs) {
    const auto locked = meant.folders->open_existing(run.job);
    const Status gone = locked.ok() ? meant.folders->remove(run.job) : locked.error();
    if (!gone.ok()) code = complain_for("forget", gone.error(), 1);
    if (gone.ok()) ++freed;
  }
  const auto question = [&](const client::ChosenJob& job) {
    return wire::ForgetJob{job.job.id, call.options.has("everything")};
  };
  if (!meant.jobs.empty())
    code = std::max(code, change_each(*call.session, meant.jobs, question,
                                      [&](const auto&, const auto&) { ++freed; }));
  if (freed > 0) call.voice.say("the files of " + counted(freed, "job") + " are freed");
  return code;
}

}  // namespace

const Command forget_command = {.name = "forget",
                                .summary = "free the files that jobs made",
                                .run = forget_jobs,
                                .options = forget_rows,
                                .help = forget_help,
                                .takes = Takes::kept_job};

}  // namespace gpl::cmd
