// Requests about quotas, usage and the limits of history.
#include <map>
#include <string>
#include <utility>

#include "gpl/posix/clock.h"
#include "gpl/wire/usage_message.h"
#include "peer/clients/answers.h"

namespace gpl::peer {

void propose_setting(const UsageContext& context, ClientSession& session,
                     const OpenQuestion& question, Command command) {
  if (session.state_for(question) == nullptr) return;
  context.replicated.propose(
      std::move(command), session.guarded([&session, question](const Result<Applied>& applied) {
        if (!applied.ok() && applied.error().code != Code::busy && !is_final(applied.error()))
          return session.answer(question, wire::Again{applied.error().message});
        if (!applied.ok()) return session.refuse(question, applied.error());
        if (applied.value().refused) return session.refuse(question, *applied.value().refused);
        session.answer(question, wire::Done{});
      }));
}

void set_quota(const UsageContext& context, ClientSession& session, const OpenQuestion& question,
               const wire::SetQuota& asked) {
  if (const Status valid = validate(asked.change); !valid.ok())
    return session.refuse(question, valid.error());
  propose_setting(context, session, question, command::SetQuota{asked.change, posix::wall_clock()});
}

void set_history_limits(const UsageContext& context, ClientSession& session,
                        const OpenQuestion& question, const wire::SetHistoryLimits& asked) {
  propose_setting(
      context, session, question,
      command::SetHistoryLimits{asked.age, asked.jobs, posix::wall_clock(), asked.age.has_value()});
}

void report_usage(ClientSession& session, const OpenQuestion& question,
                  const wire::AskUsage& asked) {
  const ClusterState* state = session.complete_state_for(question);
  if (state == nullptr) return;
  const Accounts& accounts = state->accounts();
  std::map<std::string, std::uint64_t> queued;
  for (const std::string& person : accounts.people()) queued[person] = 0;
  for (const auto& [name, jobs] : state->queues()) queued[name.person] += jobs.size();
  const Instant now = posix::wall_clock();
  wire::UsageReport report{accounts.default_quota(), {}};
  std::map<std::string, DailyUsage> sums;
  if (const std::optional<DayRange>& days = *asked.days) {
    sums = accounts.usage_in(*days, now);
    for (const auto& [person, sum] : sums) queued.try_emplace(person);
    if (const std::optional<Day> first = accounts.start_of_partial_record(now);
        first >= days->first)
      report.first_day = first;
  }
  for (const auto& [person, jobs] : queued) {
    Account account = accounts.account_of(person, now);
    if (*asked.days) {
      account.gpu_ms = sums[person].gpu_ms;
      account.cpu_ms = sums[person].cpu_ms;
      account.gpu_time = sums[person].gpu_time;
    }
    report.people.push_back({person, accounts.quota_of(person), accounts.use_of(person), jobs,
                             account.gpu_ms, account.cpu_ms, account.decayed_cost,
                             account.gpu_time});
  }
  session.answer(question, std::move(report));
}

}  // namespace gpl::peer
