#include "peer/clients/members/admin_actions.h"

#include <utility>

#include "gpl/core/fair_share.h"
#include "gpl/core/members.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/random.h"
#include "peer/clients/client_session.h"

namespace gpl::peer {
namespace {

std::optional<AuditEvent> event_for(const SessionContext& context, ClientSession& session,
                                    const wire::Question& request) {
  using Event = std::optional<AuditEvent>;
  const auto on_cluster = [&](const std::string& action, const std::string& subject) -> Event {
    return AuditEvent{AuditEvent::Kind::cluster,
                      0,
                      {},
                      {},
                      "",
                      action,
                      subject.empty() ? context.local.identity.name : subject};
  };
  const auto on_peer = [&](const std::string& action, const auto& change) {
    constexpr std::size_t max_device_bytes = 64;
    Event event = on_cluster(action, change.peer);
    if (!change.device->empty()) event->subject += " " + change.device->substr(0, max_device_bytes);
    return event;
  };
  const auto on_job = [&](const char* action, JobId id, const std::string& detail = "") -> Event {
    const JobRecord* job = context.replicated.known_job(id);
    if (job == nullptr || session.owns(*job)) return std::nullopt;
    return AuditEvent{AuditEvent::Kind::job,
                      0,
                      {},
                      {},
                      "",
                      action,
                      name_of_job(id) + " of " + format_person(person_of(*job)) + detail};
  };
  // These requests have no command of their own that could name the author.
  const auto inside_job = [&](const char* action, JobId id) {
    Event event = on_job(action, id);
    if (event) event->job = id;
    return event;
  };
  return std::visit(
      Overloaded{
          [&](const wire::DrainPeer& drain) {
            Event event = on_peer("drain", drain);
            if (const std::optional<Duration>& deadline = *drain.deadline)
              event->subject += ", deadline in " + format_short(*deadline);
            return event;
          },
          [&](const wire::ChangeRules& change) {
            if (!change.added)
              return on_cluster("unreserve",
                                change.peer + (change.removed.size() == 1
                                                   ? " " + std::to_string(change.removed.front())
                                                   : ""));
            if (!validate(*change.added).ok()) return Event();
            return on_cluster("reserve", change.peer + (change.added->device.empty() ? "" : " ") +
                                             change.added->device + ": " +
                                             format_rule(*change.added, posix::wall_clock()));
          },
          [&](const wire::ClearHome& clear) {
            return clear.person.empty() ? Event() : on_cluster("remove", "home of " + clear.person);
          },
          [&](const wire::ResumePeer& resume) { return on_peer("resume", resume); },
          [&](const wire::ForgetPeer& forget) { return on_cluster("forget", forget.peer); },
          [&](const wire::SetQuota& quota) {
            return on_cluster("quota", format_quota_change(quota.change));
          },
          [&](const wire::SetHistoryLimits& set) {
            return on_cluster("keep", "history" +
                                          (set.jobs ? " of " + counted(*set.jobs, "job") : "") +
                                          (set.age ? " for " + format_duration(*set.age) : ""));
          },
          [&](const wire::AddPool& add) {
            return add.definition ? on_cluster("add", "pool " + add.definition->name) : Event();
          },
          [&](const wire::ControlPool& control) {
            const ClusterState* state = context.replicated.known_state();
            const PoolRecord* pool = state != nullptr ? state->find_pool(control.id) : nullptr;
            const auto action = std::min(control.action, wire::ControlPool::Action::remove);
            return pool != nullptr ? on_cluster(std::string(enumerator_name(action)),
                                                "pool " + pool->definition.name)
                                   : Event();
          },
          [&](const wire::RecoverCluster&) { return on_cluster("recover", ""); },
          [&](const wire::AskData& data) {
            return data.action == wire::AskData::Action::list
                       ? Event()
                       : on_cluster(std::string(enumerator_name(data.action)),
                                    *data.all_unused
                                        ? "unused data"
                                        : "data " + hex_of_bytes(data.tree.substr(0, 6)));
          },
          [&](const wire::CancelJob& cancel) { return on_job("cancel", cancel.job); },
          [&](const wire::RequeueJob& requeue) { return on_job("requeue", requeue.job); },
          [&](const wire::HoldJob& hold) {
            return on_job("hold", hold.job, *hold.locks ? ", locked" : "");
          },
          [&](const wire::ReleaseJob& release) { return on_job("release", release.job); },
          [&](const wire::ModifyJob& modify) {
            return on_job("modify", modify.job, *modify.locks ? ", locked" : "");
          },
          [&](const wire::ForgetJob& forget) { return inside_job("forget", forget.job); },
          [&](const wire::SignalTask& signal) { return inside_job("signal", signal.job); },
          [&](const wire::ExecInTask& exec) { return inside_job("exec", exec.job); },
          [&](const wire::RerunJob& rerun) { return inside_job("rerun", rerun.job); },
          [&](const wire::SubmitJob& submit) {
            const ServiceOptions* service = service_of(submit.job);
            return service != nullptr && service->updates_any_owner
                       ? on_cluster("serve", "service " + submit.job.spec.name)
                       : Event();
          },
          [](const auto&) { return Event(); }},
      request);
}

}  // namespace

std::string name_in_audit_trail(const LocalPeer& local, ClientSession& session) {
  if (!session.submitter().person->empty()) return *session.submitter().person;
  if (session.came_from_here()) return session.user_name() + "@" + local.identity.name;
  // The client chose this name, so it must not pass for a member's.
  return session.user_name() + " (key " + session.submitter().client.substr(0, 4) + ")";
}

Actor actor_for(const LocalPeer& local, ClientSession& session, const JobRecord* job) {
  return {job == nullptr || session.owns(*job) ? "" : name_in_audit_trail(local, session),
          session.has_every_right()};
}

void AdminActions::requested(std::uint32_t number, const wire::Question& request) {
  if (!session_.has_every_right() || session_.caller().is_peer) return;
  std::optional<AuditEvent> event = event_for(session_.context_, session_, request);
  if (!event) return;
  event->request = {posix::some_number(), posix::some_number()};
  event->at = posix::wall_clock();
  event->by = name_in_audit_trail(session_.context_.local, session_);
  pending_[number] = *std::move(event);
}

void AdminActions::answered(std::uint32_t number, const wire::Answer& response) {
  auto entry = pending_.extract(number);
  if (!entry.empty() && !std::holds_alternative<wire::Refused>(response) &&
      !std::holds_alternative<wire::Again>(response))
    record(std::move(entry.mapped()));
}

void AdminActions::record_pending() {
  for (auto& [number, event] : std::exchange(pending_, {})) record(std::move(event));
}

/// A response may be sent while an entry is being applied.
void AdminActions::record(AuditEvent event) {
  const SessionContext& context = session_.context_;
  context.local.loop.at_end_of_turn(context.ticket.guard([&context, event = std::move(event)] {
    if (context.replicated.is_open())
      context.replicated.propose(command::RecordAction{event, posix::wall_clock()},
                                 [](const auto&) {});
  }));
}

}  // namespace gpl::peer
