// Finds the job that keeps another one waiting: the holder of a reservation, or its own parent.

#include <algorithm>
#include <map>
#include <set>
#include <string_view>
#include <utility>

#include "core/place/explanation_parts.h"
#include "core/place/quota_ledger.h"
#include "core/place/room.h"
#include "core/pool/pool_explanation.h"
#include "gpl/core/claimant.h"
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
    const Requirement asked = asked_by(state, other);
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

/// Returns one of `holders` if the job has no place while they keep their GPUs.
std::optional<JobId> find_holder_in_way(const ClusterState& state, const JobRecord& job,
                                        const GpuHolders& holders, Instant now) {
  if (holders.empty()) return std::nullopt;
  const Requirement asked = asked_by(state, job);
  std::uint32_t missing = least_peers(job.description->shape);
  std::optional<JobId> holder;
  for (Room& room : open_rooms(state, {})) {
    PeerView view = emptied(room.view());
    bool fits = !refuses_permanently(job.refused_by, room.peer()) && judge(asked, view, now).fits();
    for (const PlacedTasks* placed : holders) {
      if (!fits || placed->peer != room.peer()) continue;
      hold(view, placed->job, {0, 0, placed->allocation.devices, ""});
      fits = judge(asked, view, now).fits();
      if (!fits) holder = placed->job;
    }
    if (fits && --missing == 0) return std::nullopt;
  }
  return holder && !wait_for_pool(state, job, now) ? holder : std::nullopt;
}

/// Whether the job is one of several children whose parents keep the GPUs from all of them.
bool is_blocked_by_parents(const ClusterState& state, const JobRecord& job, Instant now) {
  constexpr std::size_t max_scanned_jobs = 1024;
  constexpr std::size_t max_examined_children = 64;
  QueuedChildren children = {{*job.description->parent, 1}};
  std::vector<const JobRecord*> blocked = {&job};  // one child of each parent
  for (const JobId id : queue_order(state, now, max_scanned_jobs))
    if (const JobRecord* other = state.find_job(id); id != job.id && is_queued_gpu_child(*other) &&
                                                     ++children[*other->description->parent] == 1 &&
                                                     blocked.size() < max_examined_children)
      blocked.push_back(other);
  if (gpu_holding_ancestors(state, job, children).empty()) return false;
  // A child that has a place lets its parent end, which may give the others a place too.
  for (std::size_t before = 0; std::exchange(before, blocked.size()) != blocked.size();) {
    GpuHolders holders;
    std::set<const PlacedTasks*> seen;
    for (const JobRecord* child : blocked)
      for (const PlacedTasks* placed : gpu_holding_ancestors(state, *child, children))
        if (seen.insert(placed).second) holders.push_back(placed);
    const auto has_place = [&](const JobRecord* child) {
      return !find_holder_in_way(state, *child, holders, now);
    };
    if (has_place(&job)) return false;
    blocked.erase(std::remove_if(blocked.begin() + 1, blocked.end(), has_place), blocked.end());
  }
  return true;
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
  if (const std::optional<JobId> holder = find_holder_in_way(state, job, ancestors, now))
    return blocked_by(*holder, "a GPU");
  if (!is_blocked_by_parents(state, job, now)) return std::nullopt;
  return BlockingJob{*description.parent,
                     "it was submitted from " + name_of_job(*description.parent) +
                         ", and parents of queued jobs hold every GPU that it could use. If all "
                         "their tasks wait for their jobs, none can finish: run such commands "
                         "directly, or submit them without waiting"};
}

}  // namespace gpl
