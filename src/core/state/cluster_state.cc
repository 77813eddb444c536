#include "gpl/core/cluster_state.h"
#include "core/state/gang_change.h"

#include <algorithm>
#include <array>
#include <cassert>
#include <limits>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "core/job/requested_grace.h"
#include "core/pool/pool_change.h"
#include "core/roster/roster_change.h"
#include "core/state/account_change.h"
#include "core/state/dependencies.h"
#include "core/state/notification_jobs.h"
#include "core/state/run_records.h"
#include "core/state/service_change.h"
#include "core/state/state.h"
#include "core/state/state_change.h"
#include "core/state/stored_tasks.h"
#include "gpl/core/service.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

Error damaged(const std::string& what) { return Error{Code::invalid, "invalid snapshot: " + what}; }

/// Takes parts in, each kind in its order.
class Restoring {
 public:
  explicit Restoring(State& state) : state_(state) {}

  Status operator()(StateCounters counters) {
    if (counted_) return damaged("it has two sets of counters");
    counted_ = true;
    state_.counters = std::move(counters);
    return success();
  }
  Status operator()(JobsPart part) { return append(state_.jobs, std::move(part.jobs), "jobs"); }
  Status operator()(WaitingPart part) {
    return append(state_.waiting, std::move(part.tasks), "waiting tasks");
  }
  Status operator()(EndedPart part) {
    return append(state_.ended, std::move(part.tasks), "ended tasks");
  }
  Status operator()(RetriedPart part) {
    return append(state_.retried, std::move(part.tasks), "retried tasks");
  }
  Status operator()(PlacedPart part) {
    return append(state_.placed, std::move(part.placings), "assignments");
  }
  Status operator()(FencedPart part) {
    return append(state_.fenced, std::move(part.attempts), "fenced attempts");
  }
  Status operator()(PeersPart part) { return append(state_.peers, std::move(part.peers), "peers"); }
  Status operator()(const DescriptionsPart&) { return success(); }
  Status operator()(StoredPart part) {
    return append(state_.stored, std::move(part.tasks), "stored tasks");
  }
  Status operator()(AuditPart part) {
    constexpr std::uint64_t max_number = std::uint64_t{1} << 62U;
    if (std::ranges::any_of(part.events, [](const auto& each) { return each.number > max_number; }))
      return damaged("an audit event has an invalid number");
    return append(state_.audit_trail, std::move(part.events), "audit events");
  }
  Status operator()(RosterPart part) {
    if (state_.roster->is_in_use() || !part.roster.is_in_use() || !validate(part.roster).ok())
      return damaged("its list of members is invalid");
    state_.roster = std::make_shared<const Roster>(std::move(part.roster));
    return success();
  }
  Status operator()(PoolsPart part) {
    if (!std::ranges::all_of(part.pools, is_valid_pool)) return damaged("a pool is invalid");
    return append(state_.pools, std::move(part.pools), "pools");
  }
  Status operator()(AccountsPart part) { return state_.accounts.restore(std::move(part)); }

  bool counted() const { return counted_; }

 private:
  template <class Record>
  Status append(PartedTable<Record>& table, std::vector<Record> records, const char* name) {
    for (Record& record : records) {
      if (table.after(key_of(record)) != nullptr || table.find(key_of(record)) != nullptr)
        return damaged(std::string("its ") + name + " are not in ascending order");
      table.insert(std::move(record));
    }
    return success();
  }

  State& state_;
  bool counted_ = false;
};

/// The snapshots of earlier releases have only the level of each job.
void use_rules(State& state, RulesOfLevel rules) {
  state.rules_of_level = rules;
  state.rules = rules(state.counters.feature_level);
  if (state.counters.feature_level >= current_level) return;
  for (const JobRecord* job = state.jobs.first(); job != nullptr;) {
    const JobId id = job->id;
    if (const JobRules own = rules(*job->submitted_at_level).job; own != *job->rules)
      state.jobs.write(id).rules = own;
    job = state.jobs.after(id);
  }
}

}  // namespace

ClusterState::ClusterState(RulesOfLevel rules) : state_(std::make_unique<State>()) {
  if (rules != nullptr) use_rules(*state_, rules);
}
ClusterState::ClusterState(std::unique_ptr<State> state) : state_(std::move(state)) {}
ClusterState::~ClusterState() = default;
ClusterState::ClusterState(ClusterState&&) noexcept = default;
ClusterState& ClusterState::operator=(ClusterState&&) noexcept = default;

Applied ClusterState::apply(const Command& command) {
  Effect effect;
  const std::uint64_t peer_changes_before = peer_changes();
  const Instant at = std::visit([](const auto& one) { return one.at; }, command);
  const UsageClock clock_before = state_->accounts.clock();
  if (!state_->rules.has_no_accounts) state_->accounts.observe(at);
  if (!state_->rules.has_no_daily_totals) state_->accounts.start_daily_totals();
  Status status =
      std::visit([&](const auto& one) { return gpl::apply(*state_, one, effect); }, command);
  if (!status.ok() || !effect.changed) state_->accounts.set_clock(clock_before);
  if (!status.ok()) {
    Applied refused;
    refused.refused = std::move(status).error();
    return refused;
  }
  std::set<std::string>& changed_services = state_->index.changed_services;
  if (peer_changes() != peer_changes_before)
    for (const auto& [name, job] : services()) changed_services.insert(name);
  if (!effect.changed) changed_services.clear();
  if (!changed_services.empty()) {
    StateChange change(*state_, effect.applied, at);
    ServiceChange(change).reconcile();
  }
  if (!effect.applied.abridged.empty())
    queue_notifications(*state_, effect.applied,
                        std::visit([](const auto& one) { return one.at; }, command));
  if (effect.changed)
    state_->counters.digest = digest_after(state_->counters.digest, command, effect.applied);
  return std::move(effect.applied);
}

const JobRecord* ClusterState::find_job(JobId id) const { return state_->jobs.find(id); }

const JobRecord* ClusterState::job_after(JobId id) const { return state_->jobs.after(id); }

const JobRecord* ClusterState::job_up_to(JobId id) const { return state_->jobs.at_or_before(id); }

std::optional<JobId> ClusterState::visit_jobs(
    JobId after, const std::function<void(const JobRecord&)>& visit) const {
  for (std::size_t count = 0; count < jobs_a_step; ++count) {
    const JobRecord* job = job_after(after);
    if (job == nullptr) return std::nullopt;
    visit(*job);
    after = job->id;
  }
  return after;
}

const ClusterState::Ends& ClusterState::ends() const { return state_->index.ends; }

std::optional<JobId> ClusterState::find_request(const RequestId& request) const {
  const auto found = state_->index.requests.find(request);
  if (found == state_->index.requests.end()) return std::nullopt;
  return found->second;
}

std::size_t ClusterState::job_count() const { return state_->jobs.size(); }

static std::vector<JobId> first_of(const std::set<QueuePlace>& all, std::size_t at_most) {
  std::vector<JobId> jobs;
  for (auto at = all.begin(); at != all.end() && jobs.size() < at_most; ++at)
    jobs.push_back(at->job);
  return jobs;
}

std::vector<JobId> ClusterState::placeable(std::size_t at_most) const {
  return first_of(state_->index.placeable, at_most);
}

std::vector<JobId> ClusterState::off_the_queue(std::size_t at_most) const {
  return first_of(state_->index.off_the_queue, at_most);
}

std::optional<QueuePlace> ClusterState::placeable_after(
    const std::optional<QueuePlace>& place) const {
  const auto& all = state_->index.placeable;
  const auto at = place ? all.upper_bound(*place) : all.begin();
  if (at == all.end()) return std::nullopt;
  return *at;
}

bool ClusterState::is_placeable(const QueuePlace& place) const {
  return state_->index.placeable.count(place) != 0;
}

std::size_t ClusterState::placeable_before(const QueuePlace& place, std::size_t at_most) const {
  const auto& all = state_->index.placeable;
  std::size_t count = 0;
  for (auto at = all.begin(); at != all.end() && *at < place && count < at_most; ++at) ++count;
  return count;
}

std::uint64_t ClusterState::peer_changes() const { return state_->index.peer_changes; }

const RecentRequests& ClusterState::recent_requests() const {
  return state_->index.recent_requests;
}

std::uint64_t ClusterState::queue_entries() const { return state_->index.queue_entries; }

std::optional<std::vector<QueuePlace>> ClusterState::queue_entries_after(std::uint64_t seen) const {
  const std::deque<QueuePlace>& latest = state_->index.latest_entries;
  if (seen > queue_entries() || queue_entries() - seen > latest.size()) return std::nullopt;
  return std::vector<QueuePlace>(latest.end() - static_cast<std::ptrdiff_t>(queue_entries() - seen),
                                 latest.end());
}

std::vector<Dependency> ClusterState::blocked_by(JobId id) const {
  std::vector<Dependency> blocking;
  const JobRecord* job = find_job(id);
  if (job == nullptr || job->has_ended() || !is_blocked(*state_, *job)) return blocking;
  for (const Dependency& dependency : job->description->after) {
    if (is_undecided(*state_, dependency)) blocking.push_back(dependency);
  }
  return blocking;
}

bool ClusterState::has_dependents(JobId id) const { return state_->index.has_dependents(id); }

bool ClusterState::waits_for_gpu_job(JobId id) const {
  std::set<JobId> seen;
  std::vector<const JobRecord*> awaited = {find_job(id)};
  // Returns whether that job lacks a GPU. Otherwise, what it waits for is examined later.
  const auto awaits = [&](JobId other) {
    const JobRecord* job = find_job(other);
    if (other == id || job == nullptr || job->has_ended() || !seen.insert(other).second)
      return false;
    awaited.push_back(job);
    return job->description->requirement.gpus > 0 && is_placeable(place_of(*job)) &&
           placings_left(other) > 0;
  };
  const auto& children = state_->index.children;
  while (!awaited.empty()) {
    const JobRecord& job = *awaited.back();
    awaited.pop_back();
    for (const ServiceUse& use : *job.description->services)
      for (const JobRecord* service : active_versions(*this, use.name))
        if (awaits(service->id)) return true;
    if (job.id != id)
      for (const Dependency& dependency : job.description->after)
        if (awaits(dependency.job)) return true;
    for (auto child = children.lower_bound({job.id, JobId{}});
         child != children.end() && child->first == job.id; ++child)
      if (awaits(child->second)) return true;
  }
  return false;
}

const std::map<CallingTask, NestedCalls>& ClusterState::nested_calls() const {
  return state_->index.nested_calls;
}

std::uint64_t ClusterState::placings_left(JobId id) const {
  const JobRecord* job = find_job(id);
  if (job == nullptr) return 0;
  const auto limit = limit_of(*job->description);
  if (!limit) return std::numeric_limits<std::uint64_t>::max();
  return *limit - std::min(*limit, count_placings(*state_, id));
}

std::optional<Instant> ClusterState::next_begin_time() const {
  const auto& deferred = state_->index.deferred;
  return deferred.empty() ? std::nullopt : std::optional(deferred.begin()->first);
}

std::optional<Instant> ClusterState::ready_at(JobId id) const {
  const std::vector<Instant> moments = waiting_from(state_->waiting, id);
  if (moments.empty() || moments.front() == once_unblocked) return std::nullopt;
  return moments.front();
}

const std::set<std::pair<std::string, JobId>>& ClusterState::services() const {
  return state_->index.services;
}

const Accounts& ClusterState::accounts() const { return state_->accounts; }
const PersonalQueues& ClusterState::queues() const { return state_->index.queues; }
const std::set<AttemptId>& ClusterState::preemptible_assignments() const {
  return state_->index.preemptible;
}

std::vector<TaskRange> ClusterState::ready(JobId id, Instant now, std::size_t at_most) const {
  std::vector<TaskRange> ranges;
  std::vector<Instant> moments = waiting_from(state_->waiting, id);
  // What comes back goes before what never ran.
  if (!moments.empty() && moments.front() == Instant{})
    std::rotate(moments.begin(), moments.begin() + 1, moments.end());
  for (const Instant from : moments) {
    if (!is_due(from, now)) continue;
    for (const WaitingTasks* run = run_from(state_->waiting, id, TaskId{}, from);
         run != nullptr && run->job == id && run->from == from && ranges.size() < at_most;
         run = state_->waiting.after(key_of(*run)))
      ranges.push_back(run->tasks);
  }
  return ranges;
}

namespace {

template <class Run, class F>
void for_each_run(const PartedTable<Run>& table, JobId job, F&& f) {
  for (const Run* run = run_from(table, job, TaskId{}); run != nullptr && run->job == job;
       run = table.after(key_of(*run)))
    f(*run);
}

// Nothing while it has not begun, or for several, or without a time limit: how long staging takes
// is not known.
std::optional<Instant> ends_by(const State& state, AttemptId id) {
  const PlacedTasks& placed = *state.placed.find(id);
  const JobSpec& spec = state.jobs.find(placed.job)->description->spec;
  const auto& limit = spec.time_limit;
  const bool is_last = placed.tasks.size() == 1 && placed.tasks.front().count() == 1;
  if (!is_last || !placed.begun || !limit) return std::nullopt;
  constexpr std::int64_t latest = std::numeric_limits<std::int64_t>::max();
  const Instant from = placed.begun->at + requested_grace(spec);
  if (from.since_epoch_ms > latest - limit->count_ms) return std::nullopt;
  return from + *limit;
}

}  // namespace

std::vector<AttemptId> ClusterState::placed_of(JobId id) const {
  std::vector<AttemptId> placed;
  for_each_of(state_->index.by_job, id, [&](AttemptId one) { placed.push_back(one); });
  return placed;
}

std::vector<AttemptId> ClusterState::placed_with(const PlacedTasks& placed) const {
  return gpl::placed_with(*state_, placed);
}

bool ClusterState::is_news_that_ran(const Fence& fence) const {
  const FencedAttempt* found = state_->fenced.find({fence.attempt, fence.task});
  return found != nullptr && found->fence == fence && gpl::is_news_that_ran(*state_, *found);
}

bool ClusterState::is_news_that_outlived(const Fence& fence) const {
  const FencedAttempt* found = state_->fenced.find({fence.attempt, fence.task});
  return found != nullptr && found->fence == fence && gpl::is_news_that_outlived(*state_, *found);
}

std::vector<EndedTasks> ClusterState::ended(JobId id, std::optional<TaskRange> among) const {
  std::vector<EndedTasks> ranges;
  if (among && is_node_id(among->first)) {
    if (const EndedTasks* run = run_of(state_->ended, id, array_task_of(among->first)))
      ranges.emplace_back(*run).tasks = *among;
    return ranges;
  }
  for (const EndedTasks* run = run_from(state_->ended, id, among ? among->first : TaskId{});
       run != nullptr && run->job == id && (!among || run->tasks.first <= among->last);
       run = state_->ended.after(key_of(*run)))
    ranges.push_back(*run);
  return ranges;
}

std::vector<StoredTasks> ClusterState::stored_files(JobId id,
                                                    std::optional<TaskRange> among) const {
  return stored_tasks::with_files(*state_, id, among.value_or(all_task_ids));
}

std::vector<StoredTasks> ClusterState::stored(JobId id, std::optional<TaskRange> among) const {
  return stored_tasks::of_ended(*state_, id, among.value_or(all_task_ids));
}

std::optional<Outcome> ClusterState::outcome_of(JobId id, TaskId task) const {
  const EndedTasks* run = run_of(state_->ended, id, array_task_of(task));
  if (run == nullptr) return std::nullopt;
  return run->outcome;
}

std::uint32_t ClusterState::try_of(JobId id, TaskId task) const {
  if (const JobRecord* job = find_job(id); job != nullptr && job->gang) return job->gang->number;
  const RetriedTasks* run = run_of(state_->retried, id, array_task_of(task));
  return run == nullptr ? 1 : 1 + run->count + run->lost;
}

const PlacedTasks* ClusterState::find_placed(AttemptId id) const { return state_->placed.find(id); }

std::vector<AttemptId> ClusterState::placed_on(PeerId peer) const {
  std::vector<AttemptId> placed;
  for_each_of(state_->index.by_peer, peer, [&](AttemptId id) { placed.push_back(id); });
  return placed;
}

bool ClusterState::has_leases(PeerId peer) const {
  return std::ranges::any_of(placed_on(peer), [this](AttemptId id) {
    return find_job(find_placed(id)->job)->description->on_loss == OnLoss::retry;
  });
}

const PlacedTasks* ClusterState::find_under_way(const Fence& attempt) const {
  const PlacedTasks* placed = find_placing(*state_, attempt.placing());
  return placed != nullptr && has_task(placed->tasks, attempt.task) ? placed : nullptr;
}

const PlacedTasks& ClusterState::holder_of(const PlacedTasks& placed) const {
  return placed.slot.is_default() ? placed : *find_slot_holder(*state_, placed.slot_name());
}

std::size_t ClusterState::count_behind(const PlacedTasks& placed, std::size_t at_most) const {
  return count_in_slot_after(*state_, placed, at_most);
}

const PeerRecord* ClusterState::find_peer(PeerId id) const { return state_->peers.find(id); }

std::vector<PeerId> ClusterState::peers() const {
  std::vector<PeerId> ids;
  for (const PeerRecord* peer = state_->peers.first(); peer != nullptr;
       peer = state_->peers.after(peer->id))
    ids.push_back(peer->id);
  return ids;
}

const std::set<PeerId>& ClusterState::peers_with_rules() const {
  return state_->index.peers_with_rules;
}

std::int64_t ClusterState::free_cpus(PeerId id) const {
  const PeerRecord* peer = find_peer(id);
  assert(peer != nullptr);
  return std::max<std::int64_t>(peer->offer.host.cpus - state_->index.load_of(id).cpus -
                                    (peer->offer.others ? peer->offer.others->cpus : 0),
                                0);
}

namespace {

constexpr std::size_t most_loads_listed = 8;

int as_int(std::int64_t cpus) {
  return static_cast<int>(std::min<std::int64_t>(cpus, std::numeric_limits<int>::max()));
}

// Of a card that was cut into slices since, or is whole again, a share is in the way of all that is
// offered now.
bool is_as_offered(const DeviceClaim& claim, const PeerOffer& offer) {
  return std::none_of(
      offer.accelerators.begin(), offer.accelerators.end(), [&](const Accelerator& device) {
        return device.kind == claim.device.kind && device.index == claim.device.index &&
               device.partitions.empty() != claim.device.slice.empty();
      });
}

}  // namespace

PeerView ClusterState::view_of(PeerId id) const {
  const PeerRecord* peer = find_peer(id);
  assert(peer != nullptr);
  const PeerLoad& load = state_->index.load_of(id);
  PeerView view = gpl::view_of(peer->offer);
  view.id = hex(id.value);
  view.reported_at = peer->reported_at;
  view.unreachable_since = peer->down_at;
  view.rules = peer->rules;
  view.cpus_held = as_int(load.cpus);
  view.memory_held_bytes = load.memory_bytes;
  if (const Boxed<LoadHold>& others = peer->offer.others) {
    view.cpus_held = as_int(load.cpus + others->cpus);
    view.memory_held_bytes += others->memory_bytes;
    view.loads.push_back(*others);
  }
  for (const HeldClaim& held : load.claims) {
    const DeviceClaim& claim = held.claim;
    const auto share = is_as_offered(claim, peer->offer) ? claim.shared_memory_bytes : std::nullopt;
    view.holds.push_back({claim.device.kind, claim.device.index, claim.device.slice, share,
                          name_of_job(held.job), held.since, ends_by(*state_, held.slot)});
  }
  // Thousands may hold a processor each, and the scheduler asks for views often.
  for (const auto& [slot, share] : load.shares) {
    if (view.loads.size() == most_loads_listed) break;
    view.loads.push_back({as_int(share.cpus), share.memory_bytes, name_of_job(share.job),
                          share.since, ends_by(*state_, slot)});
  }
  return view;
}

bool ClusterState::is_past_cut() const { return state_->counters.feature_level == current_level; }

std::vector<const PoolRecord*> ClusterState::pools() const {
  std::vector<const PoolRecord*> pools = all_pools(*state_);
  std::ranges::sort(pools, {}, [](const PoolRecord* pool) { return pool->definition.name; });
  return pools;
}

const PoolRecord* ClusterState::find_pool(std::uint64_t id) const { return state_->pools.find(id); }

const Roster& ClusterState::roster() const { return *state_->roster; }

std::vector<AuditEvent> ClusterState::audit_trail() const {
  std::vector<AuditEvent> events;
  for (const AuditEvent* event = state_->audit_trail.first(); event != nullptr;
       event = state_->audit_trail.after(key_of(*event)))
    events.push_back(*event);
  return events;
}

const std::set<JobId>& ClusterState::queued_notifications() const {
  return state_->index.notifications;
}

std::uint64_t ClusterState::epoch() const { return state_->counters.epoch; }
JobId ClusterState::next_job() const { return state_->counters.next_job; }
AttemptId ClusterState::next_attempt() const { return state_->counters.next_attempt; }
std::uint64_t ClusterState::digest() const { return state_->counters.digest; }

FrozenState ClusterState::freeze() const {
  State& state = *state_;
  return FrozenState(std::make_shared<const FrozenTables>(FrozenTables{
      state.counters, state.jobs.freeze(), state.waiting.freeze(), state.ended.freeze(),
      state.retried.freeze(), state.placed.freeze(), state.fenced.freeze(), state.peers.freeze(),
      state.stored.freeze(), state.audit_trail.freeze(), state.roster, state.accounts.freeze(),
      state.pools.freeze()}));
}

FrozenState::FrozenState(std::shared_ptr<const FrozenTables> tables) : tables_(std::move(tables)) {}

std::size_t FrozenState::part_count() const {
  const FrozenTables& t = *tables_;
  return 1 + t.jobs.size() + t.waiting.size() + t.ended.size() + t.retried.size() +
         t.placed.size() + t.fenced.size() + t.peers.size() + t.stored.size() +
         t.audit_trail.size() + t.pools.size() + (t.roster->is_in_use() ? 1 : 0) +
         t.accounts.size();
}

namespace {

// True when the part is of this table; else what is left of the index beyond it.
template <class Made, class Frozen>
bool take_part(const Frozen& frozen, std::size_t& index, StatePart& part) {
  if (index >= frozen.size()) {
    index -= frozen.size();
    return false;
  }
  part = Made{frozen[index]->records};
  return true;
}

}  // namespace

StatePart FrozenState::part(std::size_t index) const {
  assert(index < part_count());
  const FrozenTables& t = *tables_;
  StatePart part = t.counters;
  if (index == 0) return part;
  if (const std::size_t first = part_count() - t.accounts.size(); index >= first)
    return t.accounts[index - first];
  if (t.roster->is_in_use() && index + 1 + t.accounts.size() == part_count())
    return RosterPart{*t.roster};
  --index;
  take_part<JobsPart>(t.jobs, index, part) || take_part<WaitingPart>(t.waiting, index, part) ||
      take_part<EndedPart>(t.ended, index, part) ||
      take_part<RetriedPart>(t.retried, index, part) ||
      take_part<PlacedPart>(t.placed, index, part) ||
      take_part<FencedPart>(t.fenced, index, part) || take_part<PeersPart>(t.peers, index, part) ||
      take_part<StoredPart>(t.stored, index, part) ||
      take_part<AuditPart>(t.audit_trail, index, part) ||
      take_part<PoolsPart>(t.pools, index, part);
  return part;
}

void FrozenState::for_each_job(const std::function<void(const JobRecord&)>& visit) const {
  for (const auto& part : tables_->jobs) std::ranges::for_each(part->records, visit);
}

Result<ClusterState> ClusterState::restore(std::vector<StatePart> parts, RulesOfLevel rules) {
  auto state = std::make_unique<State>();
  Restoring restoring(*state);
  for (StatePart& part : parts) {
    Status taken = std::visit([&](auto& one) { return restoring(std::move(one)); }, part);
    if (!taken.ok()) return taken.error();
  }
  if (!restoring.counted()) return damaged("it has no counters");
  if (rules != nullptr) use_rules(*state, rules);
  Status sound = audit(*state);
  if (!sound.ok()) return Error{sound.error().code, damaged(sound.error().message).message};
  build_index(*state);
  return ClusterState(std::move(state));
}

const GangTry* JobRecord::gang_at(TaskId task) const {
  const auto found = task_gangs->find(array_task_of(task));
  return found != task_gangs->end() ? &found->second : gang.get();
}

const command::Checkpoint* JobRecord::checkpoint_of(TaskId task) const {
  for (const command::Checkpoint& each : checkpoints)
    if (each.attempt.task == task && !*each.has_only_outputs) return &each;
  if (is_node_id(task)) return checkpoint_of(array_task_of(task));
  return gang && task != TaskId{} ? checkpoint_of({}) : nullptr;
}

std::vector<ContentId> JobRecord::checkpoint_trees() const {
  std::vector<ContentId> trees;
  for (const command::Checkpoint& saved : checkpoints) {
    trees.push_back(saved.tree);
    if (*saved.older) trees.push_back((*saved.older)->tree);
  }
  return trees;
}

const command::Checkpoint* JobRecord::latest_save_of(TaskId task) const {
  for (const command::Checkpoint& each : checkpoints)
    if (each.attempt.task == task) return &each;
  return checkpoint_of(task);
}

const ContentId& JobRecord::tree_of(TaskId task) const {
  const command::Checkpoint* latest = checkpoint_of(task);
  return latest != nullptr ? latest->tree : description->tree;
}

bool operator==(const JobRecord& a, const JobRecord& b) {
  const auto fields = [](const JobRecord& job) {
    return std::tie(job.id, job.request, job.submitter, job.submitted_at, job.held, job.cancelled,
                    job.waiting_count, job.under_way_count, job.ended_count, job.failed_count,
                    job.ended_at, job.overlaps, job.ran_on, job.started_at, job.batch,
                    job.refused_by, job.gang, job.checkpoints, job.end_number, job.is_abridged,
                    job.workers, job.failed_too_often, job.submitted_at_level, job.attempt_peers,
                    job.service, job.awaited_services, job.failure_history, job.earlier_attempts,
                    job.input_copies, job.full_peers, job.builds, job.setups, job.packages,
                    job.import_offset, job.is_awaited, job.is_deferred, job.task_gangs,
                    job.program_builds, job.oversight, job.rules, job.pruned, job.pruned_count);
  };
  if (fields(a) != fields(b)) return false;
  if (a.description == nullptr || b.description == nullptr) return a.description == b.description;
  return a.description == b.description || *a.description == *b.description;
}

const HistoryLimits& ClusterState::history_limits() const { return *state_->counters.history; }

std::string_view ClusterState::package_list(const Submitter& submitter,
                                            const std::string& digest) const {
  const auto users = state_->index.package_users.find({submitter, digest});
  if (users == state_->index.package_users.end()) return {};
  return (*find_job(*users->second.begin())->packages)->list;
}

RunRecord ClusterState::run_record(const JobRecord& job) const {
  RunRecord record;
  if (*job.packages) record.packages = package_list(job.submitter, (*job.packages)->digest);
  run_records::collect_setups(*state_, job, record);
  return record;
}

}  // namespace gpl

template class gpl::OneOf<gpl::StateParts>;
