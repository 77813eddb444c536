#include "gpl/bridge/call_queries.h"

#include <algorithm>

#include "gpl/client/call_output.h"
#include "gpl/client/call_values.h"
#include "gpl/client/deadlock_watch.h"
#include "gpl/client/fetch.h"
#include "gpl/client/function_calls.h"
#include "gpl/client/job_choice.h"
#include "gpl/core/command.h"
#include "gpl/core/irreplaceable.h"
#include "gpl/core/text.h"
#include "gpl/views/json.h"

namespace gpl::bridge {
namespace {

constexpr const char* not_in_history = "it is not in the cluster's history";
constexpr const char* not_one_call = "it is not a single call of a Python function";

std::string query_response(const char* state, const std::string& reason = "") {
  return to_text({{"state", state}, {"reason", reason}}) + '\0';
}

std::string answer_response(const client::CallAnswer& answer, bool is_own) {
  return to_text({{"state", answer.has_raised ? "raised" : "returned"},
                  {"own", is_own},
                  {"definitions", answer.definitions.size()}}) +
         '\0' + answer.definitions + answer.data;
}

}  // namespace

Result<std::string> query_call_result(client::Session& session, JobId id) {
  const auto jobs = client::list_jobs(session, client::ask_about(id).queries, true);
  if (!jobs.ok()) return jobs.error();
  if (jobs.value().empty()) return query_response("lost", not_in_history);
  const wire::JobSummary& job = jobs.value().front();
  if (!job.description && !job.is_own)
    return query_response("lost", "permission denied: it belongs to another user");
  const bool is_call = job.description
                           ? job.description->spec.calls && !is_actor(job.description->spec)
                           : *job.is_call;
  if (!is_call || job.tasks != 1) return query_response("lost", not_one_call);
  if (!job.outcome) return to_text({{"state", "pending"}, {"own", job.is_own}}) + '\0';
  if (!std::holds_alternative<Exited>(*job.outcome) &&
      !std::holds_alternative<Signalled>(*job.outcome))
    return query_response("lost", client::format_unanswered(*job.outcome));
  const Result<client::StoredAnswer> stored = client::read_answer(session, job);
  if (!stored.ok()) {
    const bool has_holder = job.copies->value_or(wire::JobCopies()).output > 0U;
    return query_response(has_holder ? "unreachable" : "lost", stored.error().message);
  }
  if (stored.value().has_several_calls) return query_response("lost", not_one_call);
  const std::optional<client::CallAnswer>& answer = stored.value().answer;
  if (!answer && (stored.value().has_gap || job.left_out_bytes > 0))
    return query_response("lost", "its output exceeded the log limit, or the disk was full");
  if (!answer) return query_response("lost", client::format_unanswered(*job.outcome));
  // Without this report, the value is only kept for longer.
  if (job.is_own && job.description && is_spawned_call(job.description->spec))
    (void)client::send_reports(session, {{id, TaskId{}, {}, true}});
  // Any user of the former cluster may have submitted a call that `gpl leave` has kept.
  const bool is_imported = job.description && job.description->tree == command::Import::lost_tree();
  return answer_response(*answer, job.is_own && !is_imported);
}

Result<std::string> locate_call_value(client::Session& session, JobId id) {
  const auto jobs = client::list_jobs(session, client::ask_about(id).queries, false);
  if (!jobs.ok()) return jobs.error();
  if (jobs.value().empty()) return query_response("lost", not_in_history);
  // The answer reaches the caller before the outcome reaches the log.
  if (!jobs.value().front().outcome) return query_response("pending");
  const Result<client::JobFiles> files = client::JobFiles::ask(session, {id, std::nullopt});
  if (!files.ok()) return files.error();
  std::string reason = files.value().lacking();
  for (const wire::ResultFile& file : files.value().listed()) {
    if (file.path != client::CallValues::value_path) continue;
    if (!*file.stored || (*file.stored)->unavailable.empty()) return query_response("available");
    reason = "the value " + (*file.stored)->unavailable;
  }
  const bool may_return =
      std::ranges::count(files.value().missing(), wire::MissingFiles::Cause::unreachable,
                         &wire::MissingFiles::cause) > 0;
  return query_response(may_return ? "unreachable" : "lost",
                        reason.empty() ? "the value has been deleted" : reason);
}

Result<std::string> await_nested_call(client::Session& session, JobId id) {
  std::string deadlock;
  client::DeadlockWatch watch(session, id, [&](const std::string& reason) {
    deadlock = reason;
    watch.set_awaited(false);
  });
  watch.set_awaited(true);
  bool has_ended = false;
  const client::Asked end =
      session.ask(wire::WaitFor{{id}, std::nullopt}, [&](wire::Answer&&) { has_ended = true; });
  const Status waited =
      session.run_until([&] { return has_ended || (!deadlock.empty() && !watch.is_marked()); });
  if (!waited.ok()) return waited.error();
  return has_ended ? query_response("ended") : query_response("deadlocked", deadlock);
}

}  // namespace gpl::bridge
