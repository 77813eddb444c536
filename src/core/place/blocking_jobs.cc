// Finds the job that keeps another one waiting: the holder of a reservation, or its own parent.

#include <algorithm>
#include <map>
#include <set>
#include <string_view>

#include "core/place/explanation_parts.h"
#include "core/place/quota_ledger.h"
#include "core/place/room.h"
#include "core/pool/pool_explanation.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/scheduler.h"

namespace gpl {

/// Reservations exist only in the leader's memory, so this infers them from the queue.
std::optional<BlockingJob> find_reserving_job(const ClusterState& state, const JobRecord& job,
                                              PeerId peer, Instant now) {
  constexpr std::size_t max_examined_jobs = 100;
  const std::string_view person = person_of(job);
  const ResourceAmounts caps = state.accounts().quota_of(person).caps;
  const ResourceAmounts used = state.accounts().use_of(person).regular;
  const ResourceAmounts permanent =
      caps == Quota{}.caps ? ResourceAmounts{} : permanent_uses(state)[person];
  Room room(state, peer);
  const PeerView drained = with_services_only(state, room);
  std::set<JobId> holders;  // at most one of each person
  std::set<std::string_view> finished_people;
  std::optional<BlockingJob> earmark;
  for (const JobId id : queue_order(state, now, max_examined_jobs)) {
    const JobRecord& other = *state.find_job(id);
    if (id == job.id) finished_people.insert(person);
    if (finished_people.contains(person_of(other)) || state.placings_left(id) == 0 ||
        state.ready(id, now, 1).empty() ||
        (*other.description->preemptible && !*job.description->preemptible))
      continue;
    if (const ResourceAmounts demand = demand_of(*other.description);
        !earmark && person_of(other) == person && !*job.description->preemptible &&
        fits_caps(caps, permanent, demand) &&
        !fits_caps(caps, used + demand, demand_of(*job.description)))
      earmark = BlockingJob{id, "the rest of " + format_person(person) +
                                    "'s quota is reserved for " + name_of_job(id)};
    const Requirement asked = asked_in_cluster(other.description->requirement);
    if (!format_quota_wait(state, other).empty() || room.refuses(other, now, true) ||
        !judge(asked, drained, now).fits() ||
        (!is_gang(*other.description) && judge(asked, room.view(), now).fits()))
      continue;
    holders.insert(id);
    finished_people.insert(person_of(other));
  }
  if (holders.empty() || (earmark && holders.contains(earmark->job))) return earmark;
  return BlockingJob{*holders.begin(), "the free resources of " + drained.name +
                                           " are reserved for " + name_of_job(*holders.begin())};
}

namespace {

using GpuHolders = std::vector<const PlacedTasks*>;
/// For each job, the number of jobs that it has submitted and that wait for GPUs.
using QueuedChildren = std::map<JobId, std::uint64_t>;

bool is_queued_gpu_child(const JobRecord& job) {
  const JobDescription& description = *job.description;
  return !description.parent.is_default() && description.requirement.gpus > 0 &&
         !description.spec.calls && job.under_way_count == 0;
}

/// The assignments with GPUs of the job's parent, its parent, and so on.
GpuHolders gpu_holding_ancestors(const ClusterState& state, const JobRecord& job,
                                 const QueuedChildren& children = {}) {
  constexpr int max_depth = 16;
  std::vector<const PlacedTasks*> found;
  const JobRecord* child = &job;
  for (int depth = 0; depth < max_depth; ++depth) {
    const JobRecord* parent = state.find_job(*child->description->parent);
    if (parent == nullptr || parent->id >= child->id) break;
    child = parent;
    // It is unknown which task submitted the job. The others may end and free their GPUs.
    const auto queued = children.find(parent->id);
    if (std::holds_alternative<Array>(parent->description->shape) &&
        parent->under_way_count > (queued == children.end() ? 1 : queued->second))
      continue;
    for (const AttemptId id : state.placed_of(parent->id))
      if (const PlacedTasks* placed = state.find_placed(id); !placed->allocation.devices.empty())
        found.push_back(placed);
  }
  return found;
}

/// Returns one of `own` if the job has no place while those and `others` keep their GPUs.
std::optional<JobId> find_holding_ancestor(const ClusterState& state, const JobRecord& job,
                                           const GpuHolders& own, const GpuHolders& others,
                                           Instant now) {
  if (own.empty()) return std::nullopt;
  const Requirement asked = asked_in_cluster(job.description->requirement);
  std::uint32_t missing = least_peers(job.description->shape);
  std::optional<JobId> holder;
  for (Room& room : open_rooms(state, {})) {
    PeerView view = emptied(room.view());
    if (refuses_permanently(job.refused_by, room.peer()) || !judge(asked, view, now).fits())
      continue;
    std::optional<JobId> ancestor;
    for (const GpuHolders* group : {&own, &others})
      for (const PlacedTasks* placed : *group) {
        if (placed->peer != room.peer()) continue;
        hold(view, placed->job, {0, 0, placed->allocation.devices, ""});
        if (group == &own && !ancestor) ancestor = placed->job;
      }
    if (judge(asked, view, now).fits()) {
      if (--missing == 0) return std::nullopt;
    } else if (ancestor) {
      holder = ancestor;
    }
  }
  return holder && !wait_for_pool(state, job, now) ? holder : std::nullopt;
}

/// Finds parents that keep the GPUs from each other's children.
std::optional<BlockingJob> find_blocking_parents(const ClusterState& state, const JobRecord& job,
                                                 Instant now) {
  constexpr std::size_t max_examined_jobs = 1024;
  // A listing explains many jobs, and most parents have ended or hold no GPU.
  const QueuedChildren any_number = {{*job.description->parent, ~std::uint64_t{0}}};
  if (gpu_holding_ancestors(state, job, any_number).empty()) return std::nullopt;
  std::vector<const JobRecord*> queued = {&job};
  for (const JobId id : queue_order(state, now, max_examined_jobs))
    if (id != job.id && is_queued_gpu_child(*state.find_job(id)))
      queued.push_back(state.find_job(id));
  QueuedChildren children;
  std::vector<const JobRecord*> one_of_each;
  for (const JobRecord* child : queued)
    if (++children[*child->description->parent] == 1) one_of_each.push_back(child);
  const GpuHolders own = gpu_holding_ancestors(state, job, children);
  std::set<const PlacedTasks*> seen(own.begin(), own.end());
  GpuHolders others;
  for (const JobRecord* child : one_of_each)
    for (const PlacedTasks* placed : gpu_holding_ancestors(state, *child, children))
      if (seen.insert(placed).second) others.push_back(placed);
  const std::optional<JobId> holder = find_holding_ancestor(state, job, own, others, now);
  if (!holder) return std::nullopt;
  return BlockingJob{*holder,
                     "it was submitted from " + name_of_job(*holder) +
                         ", and the GPUs that it needs are all held by tasks that have "
                         "submitted queued jobs. If they wait for those, none can finish: "
                         "run the commands directly there, or submit them without waiting"};
}

}  // namespace

std::optional<BlockingJob> find_blocking_parent(const ClusterState& state, const JobRecord& job,
                                                Instant now) {
  const JobDescription& description = *job.description;
  if (!is_queued_gpu_child(job)) return std::nullopt;
  const GpuHolders ancestors = gpu_holding_ancestors(state, job);
  const auto blocked_by = [](JobId parent, const char* what) {
    return BlockingJob{parent, "it was submitted from " + name_of_job(parent) + ", which holds " +
                                   what + " that it needs. If " + name_of_job(parent) +
                                   " waits for it, neither can finish: run the command directly "
                                   "there, or submit it without waiting"};
  };
  const ResourceAmounts caps = state.accounts().quota_of(person_of(job)).caps;
  ResourceAmounts used;
  for (const PlacedTasks* placed : ancestors) {
    const JobRecord& parent = *state.find_job(placed->job);
    if (*description.preemptible || *parent.description->preemptible ||
        person_of(parent) != person_of(job))
      continue;
    used.gpus += placed->allocation.devices.size();
    if (fits_caps(caps, {}, demand_of(description)) &&
        !fits_caps(caps, used, demand_of(description)))
      return blocked_by(parent.id, "the GPU quota");
  }
  if (const std::optional<JobId> holder = find_holding_ancestor(state, job, ancestors, {}, now))
    return blocked_by(*holder, "a GPU");
  return find_blocking_parents(state, job, now);
}

}  // namespace gpl
