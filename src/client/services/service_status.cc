#include "gpl/client/service_status.h"

#include <algorithm>
#include <variant>

#include "gpl/client/job_words.h"
#include "gpl/client/text_table.h"
#include "gpl/core/members.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

bool is_over(const wire::ServiceSummary& service) {
  return service.phase == wire::ServicePhase::stopping ||
         service.phase == wire::ServicePhase::ended;
}

std::string format_update(const wire::ServiceSummary& service) {
  if (service.replaced_by != JobId{}) return "replaced by " + name_of_job(service.replaced_by);
  if (service.replaces == JobId{}) return "";
  return (is_over(service) ? "did not replace " : "replacing ") + name_of_job(service.replaces);
}

std::string read_end_of_attempt(Session& session, JobId job, const Fence& attempt) {
  constexpr std::uint64_t tail_bytes = 4096;
  std::string text;
  bool is_done = false;
  const posix::Timer limit = session.loop().after(seconds(1), [&] { is_done = true; });
  const wire::Follow request{job,       TaskRange{attempt.task, attempt.task}, {}, false, false,
                             tail_bytes};
  Asked asked = session.ask(request, [&](wire::Answer&& response) {
    const auto* output = std::get_if<wire::Output>(&response);
    if (output == nullptr)
      is_done = true;
    else if (output->at.attempt == attempt.attempt)
      text += output->data;
  });
  (void)session.run_until([&] { return is_done; });
  asked.give_up();
  return text;
}

}  // namespace

std::string format_service_state(const wire::JobSummary& job) {
  const wire::ServiceSummary& service = **job.service;
  switch (service.phase) {
    case wire::ServicePhase::waiting:
      return "";
    case wire::ServicePhase::ended:
      return service.replaced_by != JobId{} ? "replaced" : "";
    case wire::ServicePhase::idle:
    case wire::ServicePhase::stopping:
      return std::string(enumerator_name(service.phase));
    case wire::ServicePhase::starting:
    case wire::ServicePhase::serving:
    case wire::ServicePhase::unready:
    case wire::ServicePhase::failing:
      break;
  }
  return std::string(enumerator_name(service.phase)) + " " + std::to_string(service.ready) + "/" +
         std::to_string(service.wanted);
}

std::string format_service_note(const wire::JobSummary& job) {
  const wire::ServiceSummary& service = **job.service;
  std::vector<std::string> parts = {format_update(service)};
  if (service.failures > 0 && service.last_failure && !is_over(service))
    parts.push_back(format_replica_failure(*service.last_failure) + ", " +
                    counted(service.restarts, "restart"));
  std::erase(parts, "");
  return joined(parts, "; ");
}

std::string format_replica_failure(const ReplicaFailure& failure) {
  const auto* failed = std::get_if<FailedToStart>(&failure.outcome);
  return failed != nullptr ? printable(failed->message) : outcome_words(failure.outcome);
}

std::string format_replica(const wire::ReplicaSummary& replica) {
  const std::string& problem = replica.health.problem;
  return printable(std::string(enumerator_name(replica.phase)) + " on " + replica.peer +
                   (problem.empty() ? "" : ": " + problem));
}

std::vector<std::pair<std::string, std::string>> format_service_details(const wire::JobSummary& job,
                                                                        Instant now) {
  const wire::ServiceSummary& service = **job.service;
  std::vector<std::pair<std::string, std::string>> lines = {{"update", format_update(service)}};
  for (const wire::ReplicaSummary& replica : service.replicas) {
    const wire::ReplicaHealth& health = replica.health;
    std::string text = format_replica(replica);
    if (health.is_ready)
      text += ", port " + std::to_string(health.port) + ", " +
              counted(health.connections, "connection");
    if (health.is_exposed) text += " (open to other machines)";
    lines.emplace_back("replica " + std::to_string(health.attempt.task.value), text);
  }
  if (service.restarts > 0) lines.emplace_back("restarts", std::to_string(service.restarts));
  if (const std::optional<ReplicaFailure>& failure = service.last_failure)
    lines.emplace_back("failure", "replica " + std::to_string(failure->attempt.task.value) + ", " +
                                      format_short(now - failure->at) +
                                      " ago: " + format_replica_failure(*failure));
  if (const ServiceOptions* options = job.description ? service_of(*job.description) : nullptr) {
    lines.emplace_back("ready", printable(options->ready_path));
    if (options->idle) lines.emplace_back("idle", "after " + format_duration(*options->idle));
  }
  if (!is_over(service))
    lines.emplace_back("connect", "gpl forward " + printable(job.name) + " PORT");
  return lines;
}

void read_last_lines(Session& session, std::vector<wire::JobSummary>& jobs, std::size_t max_lines) {
  int reads_left = 3;
  for (wire::JobSummary& job : jobs) {
    if (!*job.service) continue;
    wire::ServiceSummary& service = **job.service;
    if (service.failures == 0 || !service.last_failure || reads_left-- <= 0) continue;
    const std::string text = read_end_of_attempt(session, job.id, service.last_failure->attempt);
    for (std::string_view line : split(text, '\n')) {
      if (line.ends_with('\r')) line.remove_suffix(1);
      line.remove_prefix(line.rfind('\r') + 1);  // earlier states of a progress bar
      if (!line.empty() && !line.starts_with("gpl: restarting the replica"))
        service.last_lines.emplace_back(line);
      if (service.last_lines.size() > max_lines)
        service.last_lines.erase(service.last_lines.begin());
    }
  }
}

std::string format_last_lines(const wire::JobSummary& job) {
  constexpr std::size_t max_line_width = 300;
  if (!*job.service || (*job.service)->last_lines.empty()) return "";
  std::string text = "Last lines of " + printable(job.name) + " before it failed (gpl logs " +
                     job_argument(job.id) + "):\n";
  for (const std::string& line : (*job.service)->last_lines)
    text += "  " + shortened(printable(line), max_line_width) + "\n";
  return text;
}

}  // namespace gpl::client
