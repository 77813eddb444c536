#include "commands.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow hold_rows[] = {
    everyone_row,
    {"quiet", Kind::flag, "", "Options:", "say nothing but errors"},
    peers_row,
};

constexpr const char* hold_help =
    R"(Keep jobs that wait from being started, until gpl release. What runs goes on.

  gpl hold 12
  gpl hold all                      all of yours that have not ended

Usage: gpl hold [OPTIONS] JOB...

JOB is a number, 1-3,8, a name, last or all. A job that is held keeps its place by age.
)";

constexpr const char* release_help =
    R"(Let jobs that were held be started again.

  gpl release 12
  gpl release all

Usage: gpl release [OPTIONS] JOB...

JOB is a number, 1-3,8, a name, last or all.
)";

int ask_each(Call& call, const char* command, wire::Question (*question)(JobId)) {
  if (Status whole = require_whole_jobs(command, call.jobs); !whole.ok())
    return usage_error(command, whole.error().message);
  return change_each(
      *call.session, call.jobs, [&](const client::ChosenJob& job) { return question(job.job.id); },
      [](const client::ChosenJob&, const wire::Answer&) {});
}

int hold(Call& call) {
  return ask_each(call, "hold", [](JobId job) -> wire::Question { return wire::HoldJob{job}; });
}

int release(Call& call) {
  return ask_each(call, "release",
                  [](JobId job) -> wire::Question { return wire::ReleaseJob{job}; });
}

}  // namespace

const Command hold_command = {.name = "hold",
                              .summary = "keep queued jobs from starting",
                              .run = hold,
                              .options = hold_rows,
                              .help = hold_help,
                              .takes = Takes::job,
                              .needs = Needs::active_jobs,
                              .tries_each_job = true};

const Command release_command = {.name = "release",
                                 .summary = "let held jobs start",
                                 .run = release,
                                 .options = hold_rows,
                                 .help = release_help,
                                 .takes = Takes::job,
                                 .needs = Needs::active_jobs,
                                 .tries_each_job = true};

}  // namespace gpl::cmd
