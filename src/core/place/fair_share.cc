#include "gpl/core/fair_share.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "core/place/exclusive_demand.h"
#include "core/place/quota_ledger.h"
#include "gpl/core/service.h"
#include "gpl/core/text.h"

namespace gpl {

std::string_view person_of(const JobRecord& job) {
  if (job.service->has_value()) return *job.service_state().person;
  return person_of(job.submitter, *job.description);
}

QueueName queue_of(const JobRecord& job) {
  return {*job.description->preemptible, std::string(person_of(job))};
}

std::string format_person(std::string_view person) {
  return person.empty() ? "(unnamed)" : printable(person);
}

ResourceAmounts amounts_of(const Allocation& allocation) {
  return {allocation.devices.size(), static_cast<std::uint64_t>(allocation.cpus),
          allocation.memory_bytes};
}

ResourceAmounts demand_of(const JobDescription& job) {
  const Requirement& each = job.requirement;
  const std::uint64_t nodes = least_peers(job.shape);
  // Any larger size exceeds every cap too, and could overflow.
  const std::uint64_t memory =
      std::min(each.memory_bytes.value_or(0), 2 * QuotaSettings::max_memory_bytes);
  return {nodes * static_cast<std::uint64_t>(each.gpus),
          nodes * static_cast<std::uint64_t>(each.cpus.value_or(1)), nodes * memory};
}

std::string_view person_of(const ClusterState& state, const Submitter& submitter,
                           const JobDescription& job) {
  std::string_view person = person_of(submitter, job);
  if (is_service(job))
    for (const JobRecord* version : active_versions(state, job.spec.name))
      person = person_of(*version);
  return person;
}

std::string apply_defaults(const Quota& quota, JobDescription& job) {
  const JobLimits& limits = *quota.job;
  std::vector<std::string> added;
  // A service is meant to last.
  if (const std::uint64_t ms =
          std::min(is_service(job) ? no_cap : limits.default_time_ms, limits.max_time_ms);
      !job.spec.time_limit && ms != no_cap) {
    job.spec.time_limit = milliseconds(static_cast<std::int64_t>(ms));
    added.push_back("--time-limit " + format_time_limit(ms));
  }
  if (!job.requirement.memory_bytes && limits.default_memory_bytes != no_cap) {
    job.requirement.memory_bytes = limits.default_memory_bytes;
    added.push_back("--memory " + format_memory_size(limits.default_memory_bytes));
  }
  return added.empty() ? "" : "using " + in_words(added) + " from 'gpl quota'";
}

Status check_max_time(const Quota& quota, std::string_view person,
                      const std::optional<Duration>& limit) {
  const std::uint64_t max_ms = quota.job->max_time_ms;
  if (max_ms == no_cap || (limit && limit->count_ms <= static_cast<std::int64_t>(max_ms)))
    return success();
  return Error{Code::denied, (limit ? "the time limit of " + format_duration(*limit)
                                    : std::string("a job without a time limit")) +
                                 " exceeds " + format_person(person) + "'s maximum of " +
                                 format_time_limit(max_ms) +
                                 ". Request less, or ask an administrator to raise the maximum"};
}

Status check_fits_quota(const ClusterState& state, const Submitter& submitter,
                        const JobDescription& job) {
  const std::string_view person = person_of(state, submitter, job);
  const ResourceAmounts caps = state.accounts().quota_of(person).caps;
  const ResourceAmounts demand = least_demand_of(state, job);
  if (*job.preemptible || fits_caps(caps, {}, demand)) return success();
  return Error{Code::denied,
               "the job exceeds " + format_person(person) + "'s quota of " +
                   format_exceeded_cap(caps, {}, demand) +
                   (*job.requirement.is_exclusive ? ". Remove --exclusive, " : ". Request less, ") +
                   (is_service(job) || job.spec.pass_stdin ? "" : "pass --preemptible, ") +
                   "or ask an administrator to raise the quota"};
}

std::vector<JobId> queue_order(const ClusterState& state, Instant now, std::size_t max_count) {
  if (state.queues().size() <= 1) return state.placeable(max_count);
  using Queue = PersonalQueues::value_type;
  std::map<std::tuple<bool, std::uint64_t, QueuePlace>, std::pair<const Queue*, ResourceAmounts>>
      heads;
  const auto add = [&](const Queue& queue, const QueuePlace& job, const ResourceAmounts& planned) {
    const auto& [is_preemptible, person] = queue.first;
    heads[{is_preemptible, state.accounts().standing_of(person, now, planned), job}] = {&queue,
                                                                                        planned};
  };
  for (const Queue& queue : state.queues()) add(queue, *queue.second.begin(), {});
  std::vector<JobId> order;
  while (!heads.empty() && order.size() < max_count) {
    const auto head = heads.extract(heads.begin());
    const QueuePlace place = std::get<QueuePlace>(head.key());
    const auto& [queue, planned] = head.mapped();
    order.push_back(place.job);
    const JobRecord& job = *state.find_job(place.job);
    const ResourceAmounts each = demand_of(*job.description);
    const std::uint64_t tasks = is_single_gang(*job.description)
                                    ? 1
                                    : std::min(job.waiting_count, state.placings_left(job.id));
    if (const auto next = queue->second.upper_bound(place); next != queue->second.end())
      add(*queue, *next,
          planned +
              ResourceAmounts{each.gpus * tasks, each.cpus * tasks, each.memory_bytes * tasks});
  }
  return order;
}

std::size_t count_jobs_ahead(const ClusterState& state, const JobRecord& job, Instant now,
                             std::size_t max_count) {
  if (state.queues().size() <= 1)
    return state.placeable_before({job.description->priority, job.id}, max_count);
  const std::vector<JobId> order = queue_order(state, now, max_count);
  return static_cast<std::size_t>(std::ranges::find(order, job.id) - order.begin());
}

std::string format_quota_wait(const ClusterState& state, const JobRecord& job) {
  const std::string_view person = person_of(job);
  const ResourceAmounts caps = state.accounts().quota_of(person).caps;
  if (*job.description->preemptible || caps == Quota{}.caps) return "";
  const ResourceAmounts demand = least_demand_of(state, *job.description, job.refused_by);
  const ResourceAmounts used = state.accounts().use_of(person).regular;
  const std::string quota = format_person(person) + "'s quota";
  if (!fits_caps(caps, {}, demand))
    return "exceeds " + quota + " of " + format_exceeded_cap(caps, {}, demand);
  if (!fits_caps(caps, used, demand))
    return "limited by " + quota + " of " + format_exceeded_cap(caps, used, demand);
  const auto queue = state.queues().find(queue_of(job));
  if (queue == state.queues().end()) return "";
  const JobRecord& first = *state.find_job(queue->second.begin()->job);
  const ResourceAmounts ahead = least_demand_of(state, *first.description, first.refused_by);
  if (fits_caps(caps, {}, ahead) && !fits_caps(caps, used, ahead) &&
      !fits_caps(caps, used + ahead, demand) &&
      fits_caps(caps, permanent_uses(state)[person], ahead))
    return "the rest of " + quota + " is reserved for " + name_of_job(first.id);
  return "";
}

std::string format_share_wait(const ClusterState& state, const JobRecord& job, Instant now) {
  if (state.queues().size() <= 1) return "";
  const QueueName own = queue_of(job);
  const std::uint64_t standing = state.accounts().standing_of(own.person, now);
  for (const auto& [name, jobs] : state.queues()) {
    const bool is_same_class = name.is_preemptible == own.is_preemptible;
    const bool is_ahead = is_same_class ? state.accounts().standing_of(name.person, now) < standing
                                        : own.is_preemptible;
    if (!is_ahead || !format_quota_wait(state, *state.find_job(jobs.begin()->job)).empty())
      continue;
    return is_same_class ? format_person(name.person) + " goes first by fair share"
                         : "jobs without --preemptible go first";
  }
  return "";
}

}  // namespace gpl
