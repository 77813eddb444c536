#include "peer/storage/job_trees.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "gpl/core/consumers.h"
#include "gpl/core/worker_role.h"
#include "peer/base/job_news.h"

namespace gpl::peer {
namespace {

constexpr Duration hold_at_most = seconds(3600);
/// Owns the pin that the jobs of a tree share. There is no job 0.
constexpr JobId shared_pin_owner{};

}  // namespace

JobTrees::JobTrees(Dependencies deps, ClusterEvents& events) : deps_(std::move(deps)) {
  events.command_applied.subscribe(ticket_, [this](const Command& command, const Applied& result) {
    if (std::holds_alternative<command::Submit>(command) && result.job)
      submitted(*deps_.replicated.known_job(*result.job));
  });
  events.job_forgotten.subscribe(ticket_, [this](JobId job) { forgotten(job); });
  events.state_restored.subscribe(ticket_, [this](const ClusterState& state) { restore(state); });
}

std::uint64_t JobTrees::bring(const JobRecord& job, const std::vector<ContentId>& trees, bool again,
                              std::function<void(Status)> done) {
  std::vector<ContentId> lacking;
  for (const ContentId& tree : trees)
    is_pinned(tree) && !again ? pin(job.id, tree) : lacking.push_back(tree);
  const std::uint64_t client = deps_.pins.next_client();
  const PeerId home = job.submitter.peer;
  const bool is_alone = !lacking.empty() && deps_.replicated.state()->peers().size() == 1;
  deps_.pulls.set_job(client, job.id);
  deps_.pulls.bring_all(
      lacking, home == deps_.local.identity.peer ? std::nullopt : std::optional(home), client,
      [this, id = job.id, lacking, client, done = std::move(done)](const Status& brought) {
        if (brought.ok())
          for (const ContentId& tree : lacking) pin(id, tree);
        deps_.pins.then([this, client, brought, done] {
          deps_.pulls.release(client);
          done(brought);
        });
      },
      is_alone);
  return client;
}

std::vector<PeerId> JobTrees::likely_holders(const ContentId& tree) const {
  // The second holder of a job that waits is the leader, mostly.
  std::vector<PeerId> peers = deps_.mesh.linked(deps_.replicated.consensus().facts().leader);
  const ClusterState* state = deps_.replicated.state();
  const auto is_among = [&](const std::vector<ContentId>& trees) {
    return std::find(trees.begin(), trees.end(), tree) != trees.end();
  };
  if (state == nullptr) return peers;
  const auto needs_it = [&](PeerId peer) {
    const std::vector<AttemptId> placed = state->placed_on(peer);
    return !placed.empty() &&
           is_among(
               trees_of(*state->find_job(state->find_placed(placed.back())->job)->description));
  };
  std::stable_partition(peers.begin(), peers.end(), [&](PeerId peer) {
    const PeerRecord* record = state->find_peer(peer);
    return record != nullptr && (is_among(record->offer.data) || needs_it(peer));
  });
  // This peer may have no link to the holders that the state names.
  const auto add = [&](const std::vector<PeerId>& holders) {
    for (const PeerId holder : holders)
      if (deps_.mesh.is_up(holder) && std::ranges::count(peers, holder) == 0)
        peers.push_back(holder);
  };
  for (const AttemptId id : state->placed_on(deps_.local.identity.peer)) {
    const JobRecord& job = *state->find_job(state->find_placed(id)->job);
    for (const command::Checkpoint& saved : job.checkpoints)
      if (saved.tree == tree) add(saved.holders);
    if (is_among(trees_of(*job.description))) add(*job.input_copies);
  }
  // The workers that need the tree form a ring, and each takes those at distances 1, 2, 4 and so
  // on. A part then reaches all of them in a logarithmic number of steps, over few links.
  std::vector<PeerId> ring = state->peers();
  std::erase_if(ring, [&](PeerId peer) { return !needs_it(peer); });
  const auto own =
      static_cast<std::size_t>(std::ranges::find(ring, deps_.local.identity.peer) - ring.begin());
  for (std::size_t distance = 1; own < ring.size() && distance < ring.size(); distance *= 2)
    add({ring[(own + distance) % ring.size()]});
  for (const PeerId peer : state->peers())
    if (is_among(state->find_peer(peer)->offer.data) && !state->roster().is_ephemeral(peer))
      add({peer});
  return peers;
}

bool JobTrees::needs_proof(PeerId peer, const ContentId& tree) const {
  if (!deps_.mesh.is_worker(peer) && !deps_.mesh.roster().is_worker(peer)) return false;
  const ClusterState* state = deps_.replicated.state();
  return state == nullptr ||
         !runs_job(*state, peer, [&](const JobRecord& job) { return uses_tree(job, tree); });
}

bool JobTrees::is_input_of(const ContentId& tree,
                           const std::function<bool(const JobRecord&)>& matches) const {
  const ClusterState* state = deps_.replicated.state();
  const auto jobs = pinned_.find(tree);
  return state != nullptr && jobs != pinned_.end() &&
         std::any_of(jobs->second.rbegin(), jobs->second.rend(), [&](JobId id) {
           const JobRecord* job = state->find_job(id);
           return job != nullptr && matches(*job) &&
                  std::ranges::count(trees_of(*job->description), tree) > 0;
         });
}

bool JobTrees::is_pinned_for(JobId job, const ContentId& tree) const {
  const auto trees = of_jobs_.find(job);
  return trees != of_jobs_.end() && trees->second.contains(tree);
}

void JobTrees::pin(JobId job, const ContentId& tree) {
  const ClusterState* state = deps_.replicated.state();
  if (tree.empty() || (state != nullptr && is_forgotten(*state, job))) return;
  if (!of_jobs_[job].insert(tree).second) return;
  const bool needs_pin = failed_pins_.erase(tree) > 0 || !is_pinned(tree);
  pinned_[tree].insert(job);
  if (const JobRecord* record = state != nullptr ? state->find_job(job) : nullptr)
    for (const DataSet& set : record->description->requirement.data)
      if (set.tree == tree) deps_.data_set_used(set);
  if (!needs_pin) return;
  deps_.pins.pin(job_pin(shared_pin_owner, tree), [this, tree](const Status& status) {
    if (status.ok()) return;
    failed_pins_.insert(tree);
    deps_.local.note(status.error().message);
  });
}

void JobTrees::unpin(JobId job, const ContentId& tree) {
  const auto its = of_jobs_.find(job);
  if (its == of_jobs_.end() || its->second.erase(tree) == 0) return;
  if (its->second.empty()) of_jobs_.erase(its);
  pinned_.at(tree).erase(job);
  // Saving a checkpoint creates a pin in the job's own name.
  deps_.pins.unpin(job_pin(job, tree));
  if (!pinned_.at(tree).empty()) return;
  pinned_.erase(tree);
  unused_.insert(tree);
  if (!is_incomplete_) unpin_unused();
}

void JobTrees::unpin_unused() {
  for (const ContentId& tree : std::exchange(unused_, {}))
    if (!is_pinned(tree)) deps_.pins.unpin(job_pin(shared_pin_owner, tree));
}

std::set<ContentId> JobTrees::pinned_for(JobId job) const {
  const auto its = of_jobs_.find(job);
  return its != of_jobs_.end() ? its->second : std::set<ContentId>();
}

void JobTrees::free(JobId job, std::vector<ContentId> trees, std::function<void()> done,
                    bool includes_cached) {
  std::erase_if(trees, [&](const ContentId& tree) {
    const bool was_pinned = is_pinned(tree);
    unpin(job, tree);
    return !(was_pinned || includes_cached) || is_pinned(tree);
  });
  trees.empty() ? done() : deps_.collect(std::move(trees), includes_cached, std::move(done));
}

void JobTrees::release_after_pins(std::uint64_t pin) {
  deps_.pins.then([this, pin] { deps_.pulls.release(pin); });
}

/// Of a job that another peer took in only a second holder has the tree already.
void JobTrees::submitted(const JobRecord& job) {
  const auto held = held_.find(job.request);
  for (const ContentId& tree : trees_of(*job.description)) {
    const bool is_held = held != held_.end() &&
                         std::count(held->second.trees.begin(), held->second.trees.end(), tree) > 0;
    if (job.submitter.peer == deps_.local.identity.peer || is_held || is_pinned(tree))
      pin(job.id, tree);
  }
  for (const ContentId& inherited : job.checkpoint_trees())
    if (is_pinned(inherited)) pin(job.id, inherited);
  if (held == held_.end()) return;
  release_after_pins(held->second.pin);
  held_.erase(held);
}

void JobTrees::restore(const ClusterState& restored_state) {
  std::map<ContentId, std::vector<JobId>> users;
  restored_state.for_each_job([&](const JobRecord& job) {
    for (const ContentId& tree : trees_of(*job.description)) users[tree].push_back(job.id);
    for (const ContentId& tree : job.checkpoint_trees()) users[tree].push_back(job.id);
  });
  TreePins::OfJobs trees;
  trees.reserve(users.size());
  for (const auto& [tree, jobs] : users) trees.emplace_back(shared_pin_owner, tree);
  pinned_.clear();
  of_jobs_.clear();
  const bool first = !std::exchange(asked_, true);
  restored_ = false;
  is_incomplete_ = true;
  restore_ticket_ = Ticket();
  restore_again_.cancel();
  auto restored = [this, users = std::move(users),
                   are_all = deps_.replicated.consensus().has_caught_up()](
                      const Result<TreePins::OfJobs>& whole) {
    if (!whole.ok()) {
      // A full disk may have no room for a shared pin yet.
      restore_again_ = deps_.local.loop.after(seconds(10), [this] {
        if (const ClusterState* state = deps_.replicated.known_state()) restore(*state);
      });
      return deps_.local.note(whole.error().message);
    }
    restored_ = are_all;
    const ClusterState* state = deps_.replicated.state();
    for (const auto& [owner, tree] : whole.value())
      for (const JobId job : users.at(tree)) {
        of_jobs_[job].insert(tree);
        pinned_[tree].insert(job);
        if (state != nullptr && is_forgotten(*state, job)) unpin(job, tree);
      }
    is_incomplete_ = false;
    unpin_unused();
  };
  deps_.pins.restore(std::move(trees), !first, restore_ticket_.guard(std::move(restored)));
}

void JobTrees::forgotten(JobId job) {
  for (const ContentId& tree : pinned_for(job)) unpin(job, tree);
}

std::set<ContentId> JobTrees::pinned_inputs(const JobRecord& job) const {
  if (const ClusterState* state = deps_.replicated.known_state();
      state != nullptr && has_source_consumer(*state, job.id))
    return {};
  std::set<ContentId> trees = pinned_for(job.id);
  for (const ContentId& tree : job.checkpoint_trees()) trees.erase(tree);
  return trees;
}

/// A checkpoint may be all that is left of its work.
void JobTrees::unpin_ended(const JobRecord& job) {
  for (const ContentId& tree : pinned_inputs(job)) unpin(job.id, tree);
}

void JobTrees::keep_copy(const wire::KeepCopy& asked, const std::function<void(Status)>& told) {
  if (const auto full = deps_.disk.shortage()) return told(*full);
  std::size_t secret_bytes = 0;
  for (const wire::Secret& secret : asked.secrets)
    secret_bytes += secret.name.size() + secret.value.size();
  if (secret_bytes > max_bytes_of(asked.secrets))
    return told(Error{Code::too_large, "the job's secrets are too large: the limit is " +
                                           std::to_string(max_bytes_of(asked.secrets) / 1024) +
                                           " KiB in total"});
  if (asked.secrets.empty()) return keep_trees(asked, told);
  deps_.pool.ask(
      ticket_,
      [secrets = deps_.secrets, asked] { return secrets.keep(asked.request, asked.secrets); },
      [this, asked, told](const Status& kept) {
        kept.ok() ? keep_trees(asked, told) : told(kept);
      });
}

void JobTrees::keep_trees(const wire::KeepCopy& asked, const std::function<void(Status)>& told) {
  std::vector<ContentId> lacking = asked.trees;
  std::erase_if(lacking, [&](const ContentId& tree) { return is_pinned(tree); });
  if (lacking.empty() || held_.contains(asked.request)) return told(success());
  const std::uint64_t pin = deps_.pins.next_client();
  deps_.pulls.bring_all(lacking, asked.home, pin, [this, asked, pin, told](const Status& brought) {
    if (brought.ok()) hold_until_submitted(asked, pin);
    if (!brought.ok()) deps_.pulls.release(pin);
    told(brought);
  });
}

/// The job's own pin takes over; its Submit may have been quicker than the tree.
void JobTrees::hold_until_submitted(const wire::KeepCopy& asked, std::uint64_t pin) {
  const ClusterState* state = deps_.replicated.state();
  const auto job = state != nullptr ? state->find_request(asked.request) : std::nullopt;
  if (job)
    for (const ContentId& tree : asked.trees) this->pin(*job, tree);
  // The later calls of a burst rely on the same request.
  const bool is_call = job && state->find_job(*job)->description->spec.calls;
  for (const JobRecord* later = is_call ? state->job_after(*job) : nullptr; later != nullptr;
       later = state->job_after(later->id))
    if (!later->has_ended() && trees_of(*later->description) == asked.trees)
      for (const ContentId& tree : asked.trees) this->pin(later->id, tree);
  const bool is_held =
      !job && held_.emplace(asked.request, Held{pin, deps_.local.loop.now(), asked.trees}).second;
  if (!is_held) release_after_pins(pin);
}

void JobTrees::let_go_of_old() {
  const Moment now = deps_.local.loop.now();
  std::erase_if(held_, [&](const auto& entry) {
    const bool is_old = now - entry.second.since >= hold_at_most;
    if (is_old) deps_.pulls.release(entry.second.pin);
    return is_old;
  });
}

}  // namespace gpl::peer
