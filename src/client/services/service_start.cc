#include "gpl/client/service_start.h"

#include <algorithm>
#include <csignal>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "gpl/attempt/job_port.h"
#include "gpl/client/job_choice.h"
#include "gpl/client/job_words.h"
#include "gpl/client/progress_line.h"
#include "gpl/client/service_status.h"
#include "gpl/core/text.h"
#include "gpl/posix/signals.h"

namespace gpl::client {
namespace {

constexpr std::uint32_t failures_until_reported = 3;

std::string service_title(const wire::JobSummary& job) {
  return job.name + " (" + name_of_job(job.id) + ")";
}

std::string format_start_progress(const wire::JobSummary& job) {
  const wire::ServiceSummary& service = **job.service;
  for (const wire::ReplicaSummary& replica : service.replicas) {
    if (replica.phase == wire::ReplicaPhase::ready) continue;
    if (replica.health.problem.empty() && service.last_failure)
      return service_title(job) +
             " is restarting: " + format_replica_failure(*service.last_failure);
    return service_title(job) + " is " + format_replica(replica);
  }
  if (job.why.empty() && service.replaces != JobId{} && service.ready >= service.wanted)
    return service_title(job) + " is ready, and must stay so for --min-ready";
  return service_title(job) + ": " +
         (job.why.empty() ? "waiting for the previous replica to stop" : job.why);
}

std::optional<ServiceStart> judge_start(const wire::ServiceSummary& service) {
  using Phase = wire::ServicePhase;
  // The cause of an update's end without a failure is known only from its outcome.
  if (service.phase == Phase::stopping && service.replaces != JobId{} && !service.last_failure &&
      service.replaced_by == JobId{})
    return std::nullopt;
  if (service.phase == Phase::stopping || service.phase == Phase::ended)
    return ServiceStart::failed;
  if (service.replaces != JobId{}) return std::nullopt;
  if (service.phase == Phase::serving || service.phase == Phase::idle) return ServiceStart::ready;
  // A crash may be bad luck, unlike a missing program or an expired --start-timeout.
  if (service.failures >= failures_until_reported ||
      (service.last_failure &&
       std::holds_alternative<FailedToStart>(service.last_failure->outcome)))
    return ServiceStart::failed;
  return std::nullopt;
}

void report_failed_start(Session& session, std::vector<wire::JobSummary> jobs, bool was_ready,
                         const Voice& voice) {
  read_last_lines(session, jobs, 10);
  const wire::JobSummary& job = jobs.front();
  const wire::ServiceSummary& service = **job.service;
  const std::string cause = service.replaced_by != JobId{}
                                ? "replaced by " + name_of_job(service.replaced_by)
                            : service.last_failure ? format_replica_failure(*service.last_failure)
                            : job.outcome          ? outcome_words(*job.outcome)
                                                   : "it was stopped";
  voice.complain(service_title(job) +
                 (was_ready ? " did not stay ready: " : " did not become ready: ") + cause);
  for (const std::string& line : service.last_lines) voice.complain("  | " + line);
  if (service.replaced_by != JobId{}) return;
  if (service.replaces != JobId{} &&
      (service.last_failure ||
       (job.outcome && std::holds_alternative<FailedToStart>(*job.outcome))))
    voice.complain("the update was rolled back to " + name_of_job(service.replaces));
  else if (!job.outcome && service.phase != wire::ServicePhase::stopping)
    voice.complain(
        "the service keeps restarting. Run 'gpl serve' again with a correction, or stop "
        "it with 'gpl cancel " +
        job.name + "'");
}

}  // namespace

Result<ServiceStart> await_service(Session& session, JobId job, const Voice& voice) {
  posix::Loop& loop = session.loop();
  bool is_interrupted = false;
  const Result<posix::Signals> signals =
      posix::Signals::create(loop, {SIGINT}, [&](int) { is_interrupted = true; });
  const Moment began = loop.now();
  ProgressLine line;
  std::set<std::string> reported;
  bool was_ready = false;
  for (Duration pause;;) {
    std::optional<wire::Answer> response;
    Asked asked;
    const posix::Timer poll = loop.after(pause, [&] {
      asked = session.ask(wire::ListJobs{ask_about(job).queries, true},
                          [&](wire::Answer&& answer) { response = std::move(answer); });
    });
    if (Status waited = session.run_until([&] { return response || is_interrupted; }); !waited.ok())
      return waited.error();
    if (is_interrupted) return ServiceStart::interrupted;
    auto* list = std::get_if<wire::JobList>(&*response);
    if (list == nullptr) {
      // The peer may have restarted without a leader.
      const auto cluster = session.ask_for<wire::ClusterStatus>(wire::AskCluster{});
      if (!cluster.ok() || !*cluster.value().is_incomplete) return Session::unexpected(*response);
      pause = seconds(1);
      continue;
    }
    const Duration elapsed = loop.now() - began;
    pause = std::clamp(milliseconds(elapsed.count_ms / 20), milliseconds(20), milliseconds(500));
    if (list->jobs.empty() || !*list->jobs.front().service) continue;

    const wire::ServiceSummary& service = **list->jobs.front().service;
    was_ready = was_ready || service.ready >= service.wanted;
    if (service.replaces != JobId{} && reported.insert("update").second)
      voice.say(service_title(list->jobs.front()) + " is an update of " +
                name_of_job(service.replaces));
    if (const std::optional<ServiceStart> result = judge_start(service)) {
      line.clear();
      const auto exposed = std::ranges::find(
          service.replicas, true, [](const auto& each) { return each.health.is_exposed; });
      if (exposed != service.replicas.end())
        voice.complain(attempt::format_exposure(exposed->health.port, exposed->peer));
      if (result == ServiceStart::ready && service.phase == wire::ServicePhase::serving &&
          service.replicas.size() < service.wanted)
        voice.say("only " + std::to_string(service.replicas.size()) + " of " +
                  counted(service.wanted, "replica") + " could start so far. See 'gpl explain " +
                  list->jobs.front().name + "'");
      if (result == ServiceStart::failed)
        report_failed_start(session, std::move(list->jobs), was_ready, voice);
      return *result;
    }
    if (elapsed < seconds(1)) continue;
    const std::string progress = format_start_progress(list->jobs.front());
    const std::string timed = progress + " (" + format_short(elapsed) + ")";
    // A log gets each reason once, although some contain a countdown.
    std::string gist = progress;
    if (!list->jobs.front().why.empty()) std::erase_if(gist, is_digit);
    // A progress line is cut at the edge of the terminal, which would hide advice.
    const bool has_advice = progress.find(". ") != progress.npos;
    if ((has_advice || !voice.shows_progress()) && reported.insert(gist).second) {
      line.clear();
      voice.say(timed);
    }
    if (voice.shows_progress()) line.show("gpl: " + printable(timed));
  }
}

}  // namespace gpl::client
