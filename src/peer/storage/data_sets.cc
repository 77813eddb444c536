#include "peer/storage/data_sets.h"

#include <fcntl.h>

#include <algorithm>

#include "gpl/artifact/early_files.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/wire/codec.h"
#include "gpl/wire/frame.h"
#include "peer/storage/disk_usage.h"

namespace gpl::peer {
namespace {

constexpr artifact::StoreLimits store_limits{std::uint64_t{10} << 30U,
                                             seconds(std::int64_t{30} * 24 * 3600)};
constexpr std::size_t most_listed_sets = 256;
constexpr std::size_t most_unpacked = 4;  ///< of a form, but for those in use
/// The small files of an unpacked tree are a second copy of those in the store.
constexpr Duration max_unpacked_idle = seconds(std::int64_t{24} * 3600);
constexpr Duration use_is_saved_after = seconds(600);

/// Requires a tree of a valid job.
artifact::Digest id_of_tree(const ContentId& tree) {
  return artifact::Digest::from_bytes(tree).value_or(artifact::Digest());
}
artifact::Pin pin_by_hand(const ContentId& tree) { return {id_of_tree(tree), "data"}; }

bool has_same_name(const DataSet& one, const DataSet& other) {
  return one.kind == other.kind && one.name == other.name;
}

bool stays_while_there_is_room(const DataSet& set) {
  return set.kind == DataSet::Kind::data || is_environment(set);
}

}  // namespace

DataSets::DataSets(const Dependencies& deps)
    : deps_(deps), strand_(deps.pool), cache_strand_(deps.pool) {
  const Result<std::string> bytes = posix::read_file_at(
      AT_FDCWD, deps.local.state_folder + "/store/data", wire::frame_limit_bytes);
  if (!bytes.ok()) return;
  Result<wire::PeerMessage> list = wire::decode<wire::PeerMessage>(bytes.value());
  if (auto* sets = list.ok() ? std::get_if<wire::DataSets>(&list.value().body) : nullptr)
    held_ = std::move(sets->held);
}

void DataSets::save() {
  strand_.ask(
      [path = deps_.local.state_folder + "/store",
       bytes = wire::encode(wire::PeerMessage{0, wire::DataSets{held_, {}}})]() -> Status {
        const Result<posix::Fd> folder = posix::open_folder(path);
        if (!folder.ok()) return folder.error();
        return posix::replace_file_at(folder.value().get(), "data", bytes,
                                      posix::Durability::synced);
      },
      [this](const Status& saved) {
        if (!saved.ok()) deps_.local.note(saved.error().message);
      },
      Pool::Length::lengthy);
  changed.publish();
}

void DataSets::used(const DataSet& set) {
  if (set.kind == DataSet::Kind::arguments && set.size_bytes < artifact::chunk_size_bytes) return;
  wire::HeldData row{set, deps_.local.identity.name, posix::wall_clock(), false};
  const auto same =
      std::find_if(held_.begin(), held_.end(), [&](const auto& each) { return each.set == set; });
  if (same != held_.end()) {
    if (same->used_at <= row.used_at && row.used_at - same->used_at < use_is_saved_after) return;
    row.pinned = same->pinned;
    held_.erase(same);
  }
  std::erase_if(held_,
                [&](const auto& each) { return !each.pinned && has_same_name(each.set, set); });
  const auto oldest =
      std::find_if(held_.begin(), held_.end(), [](const auto& each) { return !each.pinned; });
  if (held_.size() >= most_listed_sets && oldest != held_.end()) held_.erase(oldest);
  held_.push_back(std::move(row));
  save();
}

std::vector<ContentId> DataSets::latest() const {
  std::set<ContentId> trees;
  for (auto each = held_.rbegin(); each != held_.rend() && trees.size() < most_data_sets; ++each)
    trees.insert(each->set.tree);
  return {trees.begin(), trees.end()};
}

void DataSets::answer(const wire::AskData& asked, std::function<void(wire::DataSets)> told) {
  using Action = wire::AskData::Action;
  if (asked.action == Action::list)
    return *asked.with_usage ? list_with_usage(std::move(told)) : told({held_, {}});
  if (asked.action == Action::remove && *asked.all_unused) return remove_unused(std::move(told));
  const auto found = std::find_if(held_.begin(), held_.end(),
                                  [&](const auto& each) { return each.set.tree == asked.tree; });
  if (found == held_.end()) return told({});
  wire::HeldData held = *found;
  if (asked.action == Action::remove) return remove(held, std::move(told));
  held.pinned = asked.action == Action::pin;
  strand_.ask(
      [&store = deps_.store, pin = pin_by_hand(asked.tree), pins = held.pinned] {
        return pins ? store.pin(pin, posix::Durability::synced) : store.unpin(pin);
      },
      [this, held, told = std::move(told)](const Status& done) {
        if (!done.ok()) return told({{}, {held.peer + ": " + done.error().message}});
        for (wire::HeldData& each : held_)
          if (each.set.tree == held.set.tree) each.pinned = held.pinned;
        save();
        strand_.submit([] {}, [held, told] { told({{held}, {}}); });
      });
}

void DataSets::list_with_usage(std::function<void(wire::DataSets)> told) {
  const Instant deadline = posix::awake_clock() + measuring_timeout;
  deps_.pool.ask(
      ticket_,
      // The homes get at least half of the time.
      [directory = deps_.local.state_folder, interrupted = interrupted_,
       deadline = posix::awake_clock() + (config::is_system_state(deps_.local.state_folder)
                                              ? milliseconds(measuring_timeout.count_ms / 2)
                                              : measuring_timeout)] {
        return measure_disk_usage(directory,
                                  [&] { return *interrupted || posix::awake_clock() > deadline; });
      },
      [this, deadline, told = std::move(told)](wire::DiskUsage own) {
        own.peer = deps_.local.identity.name;
        homes_.measure(deadline, [this, own, told](const wire::DataSets& measured) {
          wire::DiskUsage usage = own;
          for (const wire::DiskUsage& homes : *measured.usage) {
            usage.homes = homes.homes;
            usage.is_complete = usage.is_complete && homes.is_complete;
          }
          told({held_, measured.problems, std::vector{std::move(usage)}});
        });
      },
      Pool::Length::lengthy);
}

void DataSets::remove_unused(std::function<void(wire::DataSets)> told) {
  const auto unpin = [this](const JobRecord& job) {
    if (job.has_ended()) deps_.trees.unpin_ended(job);
  };
  deps_.replicated.walk_jobs(ticket_, unpin, [this, told = std::move(told)](bool saw_all) {
    if (!saw_all || !deps_.trees.is_restored() || !deps_.attempts.complete())
      return told({{}, {deps_.local.identity.name + " is still starting. Try again in a moment"}});
    trim_caches(attempt::CacheLimits::keep_nothing(), [this, told](const Status& trimmed) {
      wire::DataSets response;
      if (!trimmed.ok())
        response.problems = {deps_.local.identity.name + ": " + printable(trimmed.error().message)};
      collect(Need::room, [told, response] { told(response); });
    });
  });
}

void DataSets::trim_caches(const attempt::CacheLimits& limits,
                           std::function<void(const Status&)> done) {
  cache_strand_.ask(
      [directory = deps_.local.state_folder, limits, interrupted = interrupted_] {
        return attempt::trim_caches(directory, limits, [&] { return interrupted->load(); });
      },
      [this, done = std::move(done)](const Status& trimmed) {
        if (done) return done(trimmed);
        if (!trimmed.ok()) deps_.local.note(printable(trimmed.error().message));
      },
      Pool::Length::lengthy);
}

/// With its earlier versions, and the folders of the ended jobs that had it in them.
void DataSets::remove(const wire::HeldData& held, std::function<void(wire::DataSets)> told) {
  struct Users {
    std::optional<JobId> live;
    std::vector<JobId> ended;
    std::set<ContentId> trees;
  };
  const auto users = std::make_shared<Users>(Users{{}, {}, {held.set.tree}});
  const auto look = [users, held](const JobRecord& job) {
    bool has_it = false;
    for (const DataSet& set : job.description->requirement.data) {
      has_it = has_it || set.tree == held.set.tree || has_same_name(set, held.set);
      if (has_same_name(set, held.set)) users->trees.insert(set.tree);
    }
    if (has_it && job.has_ended()) users->ended.push_back(job.id);
    if (has_it && !job.has_ended()) users->live = job.id;
  };
  deps_.replicated.walk_jobs(
      ticket_, look, [this, users, held, told = std::move(told)](bool saw_all) {
        if (!saw_all || !deps_.trees.is_restored() || !deps_.attempts.complete())
          return told({{}, {held.peer + " is still starting. Try again in a moment"}});
        if (users->live)
          return told({{},
                       {name_of_job(*users->live) + " needs " + held.set.name +
                        ". Wait for the job to end, or cancel it"}});
        for (const JobId id : users->ended)
          if (const JobRecord* job = deps_.replicated.known_job(id)) deps_.trees.unpin_ended(*job);
        deps_.pins.unpin(pin_by_hand(held.set.tree));
        std::erase_if(held_, [&](const auto& each) { return each.set.tree == held.set.tree; });
        save();
        collect(Need::limits, [held, told] { told({{held}, {}}); },
                {users->trees.begin(), users->trees.end()});
      });
}

void DataSets::keep_prefetched(std::uint64_t pin, const ContentId& tree) {
  constexpr std::size_t max_recent_trees = 256;
  prefetched_.emplace(pin, tree);
  std::erase(recently_prefetched_, tree);
  if (recently_prefetched_.size() == max_recent_trees)
    recently_prefetched_.erase(recently_prefetched_.begin());
  recently_prefetched_.push_back(tree);
}

std::set<JobId> DataSets::jobs_here(const ClusterState& state) const {
  std::set<JobId> jobs;
  for (const AttemptId id : state.placed_on(deps_.local.identity.peer))
    jobs.insert(state.find_placed(id)->job);
  for (const Fence& fence : deps_.attempts.live()) jobs.insert(deps_.attempts.find(fence)->job);
  return jobs;
}

std::optional<artifact::UnpackedTrees::Usage> DataSets::usage() const {
  const ClusterState* state = deps_.replicated.known_state();
  if (state == nullptr || !deps_.trees.is_restored() || !deps_.attempts.complete())
    return std::nullopt;
  // The state does not record which checkpoint an attempt was staged from.
  for (const JobId id : jobs_here(*state))
    if (const JobRecord* job = state->find_job(id); job == nullptr || job->description->checkpoint)
      return std::nullopt;
  return artifact::UnpackedTrees::Usage{trees_in_use(*state, Need::tidy), posix::awake_clock()};
}

std::set<artifact::Digest> DataSets::trees_in_use(const ClusterState& state, Need need) const {
  std::set<artifact::Digest> trees;
  const auto jobs = jobs_here(state);
  for (const JobId id : jobs)
    if (const JobRecord* job = state.find_job(id))
      for (const ContentId& tree : trees_of(*job->description)) trees.insert(id_of_tree(tree));
  for (const JobId id : jobs)
    for (const ContentId& tree : deps_.input_pins.pinned_for(id)) trees.insert(id_of_tree(tree));
  if (need != Need::room)
    for (const auto& [pin, tree] : prefetched_) trees.insert(id_of_tree(tree));
  return trees;
}

void DataSets::collect(Need need, std::function<void()> done, std::vector<ContentId> unwanted) {
  if (!done) done = [] {};
  const ClusterState* state = deps_.replicated.known_state();
  if (state == nullptr || !deps_.trees.is_restored() || !deps_.attempts.complete())
    return deps_.local.loop.post(std::move(done));
  // Returns those that are not whole any more.
  auto work = [need, unwanted = std::move(unwanted), held = held_,
               in_use = trees_in_use(*state, need), since = posix::awake_clock(),
               &store = deps_.store, &unpacked = deps_.unpacked] {
    std::vector<artifact::Digest> ids;
    std::transform(unwanted.begin(), unwanted.end(), std::back_inserter(ids), id_of_tree);
    const auto is_gone = [&](const artifact::Digest& tree) {
      return (need > Need::unwanted || std::ranges::contains(ids, tree)) &&
             !store.is_whole(tree).value_or(true);
    };
    // This also keeps what has come of those that are not whole yet.
    std::set<artifact::Digest> kept = need == Need::tidy ? std::set<artifact::Digest>() : in_use;
    for (const wire::HeldData& each : held)
      if ((need == Need::erasure ||
           (need == Need::limits && stays_while_there_is_room(each.set))) &&
          !std::ranges::contains(unwanted, each.set.tree))
        kept.insert(id_of_tree(each.set.tree));
    for (const artifact::Digest& tree : kept)
      (void)store.pin({tree, "client-0"}, posix::Durability::none);
    if (need == Need::unwanted) (void)store.free(ids);
    if (need > Need::unwanted)
      (void)store.collect(need >= Need::erasure ? artifact::StoreLimits{} : store_limits,
                          posix::wall_clock(), ids);
    for (const artifact::Digest& tree : kept) (void)store.unpin({tree, "client-0"});
    store.early_files().sweep(need >= Need::erasure || (need == Need::limits && !ids.empty()));
    unpacked.sweep(since, [&](const artifact::Digest& tree, std::size_t newer, Duration idle) {
      return !in_use.contains(tree) &&
             (need == Need::room || newer >= most_unpacked || idle >= max_unpacked_idle ||
              std::ranges::count(ids, tree) > 0 || is_gone(tree));
    });
    std::set<ContentId> gone;
    for (const wire::HeldData& each : held)
      if (!each.pinned && is_gone(id_of_tree(each.set.tree))) gone.insert(each.set.tree);
    return gone;
  };
  deps_.pins.then([this, work = std::move(work), done = std::move(done)] {
    strand_.ask(
        work,
        [this, done](const std::set<ContentId>& gone) {
          if (std::erase_if(held_, [&](const auto& each) { return gone.contains(each.set.tree); }) >
              0)
            save();
          done();
        },
        Pool::Length::lengthy);
  });
}

}  // namespace gpl::peer
