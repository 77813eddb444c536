#include "commands.h"
#include "gpl/client/job_words.h"
#include "gpl/core/text.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow cancel_rows[] = {
    {"wait", Kind::flag, "", "Options:", "return once they have ended"},
    everyone_row,
    {"quiet", Kind::flag, "", "Options:", "say nothing but errors"},
    peers_row,
};

constexpr const char* cancel_help_head =
    R"(Cancel jobs: those that wait never run, those that run are told to end.

  gpl cancel 12
  gpl cancel --wait last
  gpl cancel 14.17 14.100-199       tasks of an array
  gpl cancel all                    all of yours that have not ended

Usage: gpl cancel [OPTIONS] JOB...

JOB is a number, 1-3,8, a name, last or all. A job gets SIGTERM, and SIGKILL 10 seconds later.
)";

int cancel(Call& call) {
  client::Session& session = *call.session;
  const bool wait = call.options.has("wait");
  std::vector<client::ChosenJob> cancelled;
  const auto question = [](const client::ChosenJob& job) -> wire::Question {
    return wire::CancelJob{job.job.id, job.tasks};
  };
  const int code = change_each(
      session, call.jobs, question, [&](const client::ChosenJob& job, const wire::Answer&) {
        if (!job.job.ended_at) return cancelled.push_back(job);
        call.voice.say(
            name_of_job(job.job.id) + " had ended before" +
            (job.job.outcome && !job.tasks ? ": " + client::outcome_words(*job.job.outcome) : ""));
      });
  if (!wait || cancelled.empty() || code == 125) return code;
  const posix::Timer word =
      say_if_long(session, call.voice, "waiting for them to end (Ctrl-C: they end all the same)");
  const auto ended = client::wait_for(session, cancelled, std::nullopt);
  if (!ended.ok()) return complain_of_answer(ended.error(), session);
  return code;
}

}  // namespace

const Command cancel_command = {.name = "cancel",
                                .summary = "end jobs",
                                .run = cancel,
                                .options = cancel_rows,
                                .help = cancel_help_head,
                                .takes = Takes::job,
                                .needs = Needs::active_jobs,
                                .tries_each_job = true};

}  // namespace gpl::cmd
