#include "gpl/client/build_watch.h"

#include <algorithm>

#include "gpl/client/job_choice.h"
#include "gpl/wire/client_message.h"

namespace gpl::client {

BuildWatch::BuildWatch(Session& session, JobId job, const Voice& voice)
    : session_(session), job_(job), voice_(voice) {
  if (!voice.is_quiet()) poll_later();
}

void BuildWatch::poll_later() {
  pause_ = std::min(milliseconds(pause_.count_ms * 3 / 2), seconds(2));
  due_ = session_.loop().after(pause_, [this] {
    summary_ = session_.ask(ask_about(job_), [this](wire::Answer&& answer) {
      const auto* list = std::get_if<wire::JobList>(&answer);
      list != nullptr && !list->jobs.empty() ? on_summary(list->jobs.front()) : poll_later();
    });
  });
}

void BuildWatch::on_summary(const wire::JobSummary& job) {
  const JobStatus status = job.status;
  // A node of a gang may run for a moment before another requests a build.
  if (status.state == JobState::ended ||
      (status.state == JobState::running && pause_ >= seconds(2)))
    return;
  if (status.reason != JobReason::environment || *job.build == follow_.job) return poll_later();
  voice_.say(name_of_job(job_) + " is " + job.why);
  follow_.job = *job.build;
  follow_.from.clear();
  output_ = session_.ask(
      follow_,
      [this](wire::Answer&& answer) {
        const auto* output = std::get_if<wire::Output>(&answer);
        output != nullptr ? on_output(*output) : poll_later();
      },
      [this] { return wire::Question(follow_); });
}

/// A build writes only to standard error.
void BuildWatch::on_output(const wire::Output& output) {
  constexpr std::size_t max_line_bytes = 4096;
  follow_.from = {output.at};
  follow_.from.front().offset += output.data.size();
  session_.say(output_.number(), wire::Taken{output_.number(), output.data.size()});
  for (const char c : output.data) {
    if (c != '\n' && c != '\r') partial_line_.push_back(c);
    if (c == '\n' || partial_line_.size() >= max_line_bytes)
      voice_.say("  | " + std::exchange(partial_line_, {}));
  }
}

}  // namespace gpl::client
