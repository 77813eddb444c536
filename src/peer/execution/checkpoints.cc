#include "peer/execution/checkpoints.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "gpl/attempt/attempt_folder.h"
#include "gpl/core/session_edits.h"
#include "gpl/core/worker_role.h"
#include "gpl/posix/clock.h"
#include "peer/base/disk_space.h"
#include "peer/execution/checkpoint_snapshot.h"
#include "peer/execution/handover/handover.h"
#include "peer/storage/checkpoint_tree.h"

namespace gpl::peer {
namespace {

constexpr Duration save_again_after = seconds(1);
constexpr int most_quick_saves = 120;
/// A job whose checkpoint is torn fails within this time.
constexpr Duration max_load_time = seconds(600);

/// A session with very many files spends about 5% of the time on finding its edits.
Duration pause_between_saves(const JobRecord& job, Duration last_save) {
  const Boxed<CheckpointWish>& wish = job.description->checkpoint;
  if (!saves_edits(job)) return wish->every;
  const Duration pause = std::clamp(milliseconds(20 * last_save.count_ms), seconds(3), seconds(60));
  return wish ? std::min(pause, wish->every) : pause;
}

bool follows_first_node(const JobRecord& job, TaskId task) {
  const command::Checkpoint* latest = job.checkpoint_of(task);
  return task != first_node_of(*job.description, task) &&
         (latest == nullptr || latest->attempt.task != task);
}

/// Whether the attempt has been signalled to stop, so that it may be saving for the last time.
bool is_stopping(const JobDescription& job, const PlacedTasks& placed) {
  if (*placed.is_preempted || !placed.cancelled.empty()) return true;
  const Duration lead = *job.spec.stop ? (*job.spec.stop)->lead : Duration{};
  return placed.begun && job.spec.time_limit &&
         posix::wall_clock() + lead >= placed.begun->at + *job.spec.time_limit;
}

}  // namespace

Checkpoints::Checkpoints(Dependencies deps, ClusterEvents& events) : deps_(std::move(deps)) {
  events.command_applied.subscribe(ticket_, [this](const Command& command, const Applied&) {
    if (const auto* saved = std::get_if<command::Checkpoint>(&command)) applied(*saved);
  });
  events.tick.subscribe(ticket_, [this] { look(); });
}

void Checkpoints::look() {
  const ClusterState* state = deps_.replicated.known_state();
  if (state == nullptr) return;
  for (const AttemptId id : state->placed_on(deps_.local.identity.peer)) {
    const PlacedTasks& placed = *state->find_placed(id);
    const JobRecord& job = *state->find_job(placed.job);
    const Boxed<CheckpointWish>& wish = job.description->checkpoint;
    if (!takes_checkpoints(job) || !placed.begun) continue;
    const Fence attempt = placed.attempt_at(placed.begun->task);
    // A job that takes its checkpoint from this one must find it even if this attempt is lost.
    const bool is_urgent = wish && *wish->is_given && job.checkpoint_of(attempt.task) == nullptr;
    const auto [saving, is_new] = saving_.try_emplace(attempt, Saving{placed.job, {}});
    if (!is_new && !has_room_for_older(saving->second)) free_older(attempt);
    if (!is_new) continue;
    // The previous attempt's output had ended when its last save failed.
    if (wish && troubles_.contains(job.id) && !is_spread(*job.description))
      deps_.keeper.send(wire::to_keeper::Warn{
          attempt,
          "the last checkpoint of an earlier attempt was not saved: " + troubles_.at(job.id)});
    if (wish && !is_urgent) saving->second.directory_due = deps_.local.loop.now() + wish->every;
    save_after(attempt, is_urgent ? Duration{} : pause_between_saves(job, {}));
  }
}

/// The job's next save and its copy must both fit.
bool Checkpoints::has_room_for_older(const Saving& saving) const {
  if (saving.save_bytes == 0) return true;
  const DiskSpace disk = DiskSpace::of(deps_.local.state_folder);
  return disk.total_bytes == 0 || disk.free_bytes / 3 >= saving.save_bytes;
}

/// Frees this machine's copy of the previous generation. Returns whether there was one.
bool Checkpoints::free_older(const Fence& attempt) {
  const JobRecord* job = deps_.replicated.known_job(saving_.at(attempt).job);
  const command::Checkpoint* latest = job != nullptr ? job->latest_save_of(attempt.task) : nullptr;
  if (latest == nullptr || !*latest->older) return false;
  const ContentId& tree = (*latest->older)->tree;
  if (!deps_.trees.is_pinned_for(job->id, tree) ||
      std::ranges::count(job->checkpoint_trees(), tree) > 1)
    return false;
  deps_.trees.free(job->id, {tree}, [] {});
  return true;
}

/// Deleting its files waits for the disk.
void Checkpoints::drop_intake(Saving& saving) {
  if (saving.intake && *saving.intake)
    deps_.pool.submit([intake = std::move(saving.intake)] { intake->reset(); });
  saving.intake = std::make_shared<std::optional<artifact::Intake>>();
  saving.intake_bytes = std::make_shared<std::uint64_t>();
}

void Checkpoints::save_last(const Fence& attempt) {
  Saving& saving = saving_[attempt];
  saving.job = deps_.replicated.known_state()->find_under_way(attempt)->job;
  saving.has_ended = true;
  if (!saving.is_under_way) save_after(attempt, {});
}

void Checkpoints::save_after(const Fence& attempt, Duration pause) {
  saving_.at(attempt).due =
      deps_.local.loop.after(pause, [this, attempt] { take(Fence(attempt)); });
}

void Checkpoints::take(const Fence& attempt) {
  const ClusterState* state = deps_.replicated.known_state();
  if (state == nullptr) return save_after(attempt, save_again_after);
  Saving& saving = saving_.at(attempt);
  if (state->find_under_way(attempt) == nullptr) {
    drop_intake(saving);
    return static_cast<void>(saving_.erase(attempt));
  }
  if (!saving.intake) drop_intake(saving);
  // Whether its last save is whole is known only once the attempt has ended.
  if (!saving.has_ended &&
      (is_shutting_down_ ||
       is_stopping(*state->find_job(saving.job)->description, *state->find_under_way(attempt))))
    return save_after(attempt, save_again_after);
  saving.is_under_way = true;
  if (saving.disturbed == 0) {
    if (saving.written && !saving.skips_directory) {
      saving.long_open.clear();
      for (const auto& [path, calls] : *saving.written)
        if (calls >= most_quick_saves / 2) saving.long_open.insert(path);
    }
    saving.written = std::make_shared<std::map<std::string, int>>();
    saving.rewritten = std::make_shared<RewrittenFiles>();
    saving.first_sizes = std::make_shared<std::map<std::string, std::uint64_t>>();
  }
  saving.is_last = saving.has_ended;
  const JobRecord& job = *state->find_job(saving.job);
  const bool has_edits = saves_edits(job);
  saving.started_at = deps_.local.loop.now();
  if (!saving.generation_at) saving.generation_at = saving.started_at;
  // A pattern may match the edits.
  saving.skips_directory =
      has_edits && (!job.description->checkpoint ||
                    (!*job.description->checkpoint->is_pattern && !saving.has_ended &&
                     saving.started_at < saving.directory_due));
  // A copy of edits is of use only on another machine.
  if (saving.skips_directory && deps_.mesh.trusted({}).empty()) return finish(attempt, success());
  const command::Checkpoint* latest = job.latest_save_of(attempt.task);
  const bool is_follower = follows_first_node(job, attempt.task);
  const CheckpointOrder order{
      .job = saving.job,
      .description = job.description,
      .attempt = attempt,
      .attempt_folder = attempt::AttemptFolder::path_of(deps_.local.attempts_folder(), attempt),
      .previous = latest != nullptr && latest->attempt.task == attempt.task ? latest->tree : "",
      .written = saving.written,
      .rewritten = saving.rewritten,
      .disturbances = saving.disturbed,
      .follows_first_node = is_follower,
      .has_ended = saving.has_ended,
      .saves_outputs = has_edits || saves_unnamed_outputs(*job.description) ||
                       (!is_service(*job.description) && !job.description->spec.outputs.empty()),
      .has_resume_point = latest != nullptr && !has_only_edits(job, *latest),
      .saves_edits = has_edits,
      .skips_directory = saving.skips_directory,
      .long_open = saving.long_open,
      .older = latest != nullptr && *latest->older &&
                       saving.started_at < *saving.generation_at + max_load_time
                   ? (*latest->older)->tree
                   : "",
      .first_sizes = saving.first_sizes,
      .intake = saving.intake,
      .intake_bytes = saving.intake_bytes};
  deps_.pool.ask(
      ticket_,
      [order, interrupted = interrupted_, &store = deps_.store] {
        return store_checkpoint(store, order, *interrupted);
      },
      [this, attempt,
       is_frequent = saving.skips_directory || *job.description->checkpoint->is_pattern](
          const Result<StoredCheckpoint>& stored) {
        Saving& current = saving_.at(attempt);
        if (stored.ok() && stored.value().is_new_generation)
          current.generation_at = current.started_at;
        if (stored.ok())
          current.save_bytes = std::max(current.save_bytes, stored.value().changed_bytes);
        current.scan_time = is_frequent ? deps_.local.loop.now() - current.started_at : Duration{};
        stored.ok() ? copy(attempt, stored.value()) : finish(attempt, stored.error());
      },
      Pool::Length::lengthy);
}

command::Checkpoint::Keeps Checkpoints::choose_older(const Fence& attempt, const JobRecord& job,
                                                     const StoredCheckpoint& stored) const {
  using Keeps = command::Checkpoint::Keeps;

  const command::Checkpoint* before = job.latest_save_of(attempt.task);
  const LocalAttempt* own = deps_.attempts.find(attempt);
  const bool is_last = saving_.at(attempt).is_last;
  if (before == nullptr || *before->has_only_outputs ||
      (!is_last && !has_room_for_older(saving_.at(attempt))) ||
      (is_last && !stored.is_doubtful && own != nullptr && own->outcome == Outcome{Exited{0}}))
    return Keeps::nothing;
  // An attempt that fails soon after it has resumed may have done so because of that checkpoint.
  const bool is_suspect = is_last && before->attempt != attempt && own != nullptr &&
                          own->started_at && posix::wall_clock() - *own->started_at < max_load_time;
  return !stored.is_new_generation || (is_suspect && *before->older) ? Keeps::older
                                                                     : Keeps::replaced;
}

/// To who has the one before, and so most of this one; else to the leader: it stays.
void Checkpoints::copy(const Fence& attempt, const StoredCheckpoint& stored) {
  const ContentId& tree = stored.tree;
  const JobRecord* job = deps_.replicated.known_job(saving_.at(attempt).job);
  if (job == nullptr) return finish(attempt, Error{Code::busy, "the write-ahead log is not open"});
  const command::Checkpoint* before = job->latest_save_of(attempt.task);
  const ContentId& replaced = before != nullptr ? before->tree : job->description->tree;
  const auto is_there = [&](PeerId peer) {
    const PeerRecord* record = deps_.replicated.known_state()->find_peer(peer);
    return record != nullptr && !record->down_at;
  };
  const bool lacks_holder = before != nullptr && before->attempt.task == attempt.task &&
                            std::ranges::count_if(before->holders, is_there) < 2 &&
                            !deps_.mesh.trusted({}).empty();
  if (tree.empty() || (tree == replaced && !lacks_holder)) return finish(attempt, success());
  deps_.trees.pin(job->id, tree);
  const PeerId self = deps_.local.identity.peer;
  const bool was_safe =
      before != nullptr &&
      std::any_of(before->holders.begin(), before->holders.end(), [&](PeerId peer) {
        return peer != self && deps_.replicated.known_state()->find_peer(peer) != nullptr;
      });
  std::optional<PeerId> preferred;
  if (deps_.local.is_ephemeral) preferred = job->submitter.peer;
  if (before != nullptr) preferred = before->holders.back();
  // Users see this as the age of the checkpoint directory.
  const bool keeps_time = saving_.at(attempt).skips_directory && !stored.has_only_outputs;
  const Instant saved_at = keeps_time && before != nullptr ? before->at : posix::wall_clock();
  const ContentId older = before != nullptr && *before->older ? (*before->older)->tree : "";
  deps_.copies.make_first_copy(
      {job->request, self, {tree}, {}}, preferred,
      ticket_.guard([this, was_safe,
                     made = command::Checkpoint{attempt,
                                                tree,
                                                replaced,
                                                {self},
                                                saved_at,
                                                {},
                                                {},
                                                stored.has_only_outputs,
                                                stored.has_outputs,
                                                choose_older(attempt, *job, stored),
                                                older}](const Result<PeerId>& kept) mutable {
        const Saving& saving = saving_.at(made.attempt);
        if (kept.ok()) made.holders.push_back(kept.value());
        // While the job runs this machine has the newest anyway: the old copy elsewhere is
        // worth more.
        const bool suffices_here = !deps_.local.is_ephemeral && !saving.skips_directory &&
                                   (!was_safe || (saving.is_last && made.tree != made.was));
        kept.ok() || suffices_here ? record(made) : copy_failed(made, kept.error());
      }));
}

/// The last checkpoint on an ephemeral worker holds up the outcome until a permanent peer has it.
void Checkpoints::copy_failed(const command::Checkpoint& checkpoint, const Error& error) {
  const Fence& attempt = checkpoint.attempt;
  Saving& saving = saving_.at(attempt);
  const ClusterState* state = deps_.replicated.known_state();
  if (!deps_.local.is_ephemeral || !saving.is_last ||
      (state != nullptr && may_skip_handover(*state, attempt))) {
    free_unless_needed(saving.job, checkpoint.tree);
    return finish(attempt, Error{Code::io, "cannot copy it to a second peer: " + error.message});
  }
  if (!std::exchange(saving.awaits_holder, true))
    deps_.local.note("cannot hand over the checkpoint of " + name_of_job(saving.job) +
                     ", so its outcome waits: " + error.message);
  troubles_[saving.job] = error.message;
  save_after(attempt, save_again_after);
}

/// A machine with the role worker has a trusted peer propose the checkpoint first. Its own proposal
/// then changes nothing, and completes when its own state has the checkpoint.
void Checkpoints::record(const command::Checkpoint& checkpoint) {
  const ClusterState* state = deps_.replicated.known_state();
  if (state == nullptr || !state->roster().is_worker(deps_.local.identity.peer))
    return propose(checkpoint);
  const std::vector<PeerId> peers = deps_.mesh.trusted(deps_.replicated.consensus().facts().leader);
  if (peers.empty()) return record_later(checkpoint);
  static_cast<void>(deps_.far.ask(
      peers[saving_.at(checkpoint.attempt).record_requests % peers.size()],
      wire::RecordCheckpoint{checkpoint},
      ticket_.guard([this, checkpoint](const Result<wire::Answer>& response) {
        if (!response.ok()) {
          ++saving_.at(checkpoint.attempt).record_requests;
          return record_later(checkpoint);
        }
        if (std::holds_alternative<wire::Done>(response.value())) return propose(checkpoint);
        free_unless_needed(saving_.at(checkpoint.attempt).job, checkpoint.tree);
        finish(checkpoint.attempt, Error{Code::busy, FarSessions::why_not(response).message});
      })));
}

void Checkpoints::record_later(const command::Checkpoint& checkpoint) {
  saving_.at(checkpoint.attempt).due =
      deps_.local.loop.after(save_again_after, [this, checkpoint] { record(checkpoint); });
}

/// What was not seen to be applied may be so later: it is said until that is known.
void Checkpoints::propose(const command::Checkpoint& checkpoint) {
  deps_.replicated.propose(
      checkpoint, ticket_.guard([this, checkpoint](const Result<Applied>& applied) {
        if (!applied.ok()) return record_later(checkpoint);
        const std::optional<Error>& refused = applied.value().refused;
        if (refused) free_unless_needed(saving_.at(checkpoint.attempt).job, checkpoint.tree);
        finish(checkpoint.attempt, refused ? Status(*refused) : success());
      }));
}

void Checkpoints::report_to_job(const Fence& attempt, const Status& how) {
  Saving& saving = saving_.at(attempt);
  const std::string failure = how.ok() ? "" : how.error().message;
  if (saving.skips_directory || std::exchange(saving.reported, failure) == failure || how.ok())
    return;
  deps_.keeper.send(wire::to_keeper::Warn{
      attempt, "cannot save the checkpoint, so a restart would lose the work since the last one: " +
                   failure});
}

void Checkpoints::finish(const Fence& attempt, const Status& how) {
  Saving& saving = saving_.at(attempt);
  saving.is_under_way = false;
  if (saving.has_ended && !saving.is_last) return save_after(attempt, {});
  if (!how.ok() && how.error().code == Code::busy && ++saving.disturbed < most_quick_saves)
    return save_after(attempt, save_again_after);
  if (!how.ok() && how.error().code == Code::too_large && free_older(attempt))
    return save_after(attempt, save_again_after);
  saving.disturbed = 0;
  drop_intake(saving);
  report_to_job(attempt, how);
  const bool is_repeated = saving.skips_directory && troubles_.contains(saving.job);
  std::erase_if(troubles_, [&](const auto& each) {
    return each.first == saving.job || deps_.replicated.known_job(each.first) == nullptr;
  });
  if (!how.ok()) troubles_[saving.job] = how.error().message;
  if (!how.ok() && !is_repeated)
    deps_.local.note((saving.skips_directory ? "cannot save a copy of the edits of "
                                             : "cannot save the checkpoint of ") +
                     name_of_job(saving.job) +
                     " (the previous one is kept): " + how.error().message);
  const JobRecord* job = deps_.replicated.known_job(saving.job);
  if (job != nullptr && !saving.skips_directory)
    saving.directory_due = deps_.local.loop.now() + job->description->checkpoint->every;
  if (!saving.is_last)
    return save_after(
        attempt, job != nullptr ? pause_between_saves(*job, saving.scan_time) : save_again_after);
  saving_.erase(attempt);
  deps_.last_saved(attempt);
}

std::string Checkpoints::trouble_of(JobId job) const {
  const auto found = troubles_.find(job);
  return found != troubles_.end() ? found->second : "";
}

void Checkpoints::applied(const command::Checkpoint& checkpoint) {
  const PlacedTasks* placed = deps_.replicated.known_state()->find_under_way(checkpoint.attempt);
  if (placed == nullptr) return;
  if (std::ranges::count(checkpoint.holders, deps_.local.identity.peer) > 0)
    deps_.trees.pin(placed->job, checkpoint.tree);
  // The attempt's staged tree would keep the restored checkpoint on the disk. That of a pattern is
  // needed for each save.
  const JobRecord& job = *deps_.replicated.known_job(placed->job);
  if (const Boxed<CheckpointWish>& wish = job.description->checkpoint;
      wish && !*wish->is_pattern && *wish->generation != Generation::unsaved &&
      !*checkpoint.has_only_outputs && checkpoint.was != job.description->tree)
    deps_.input_pins.unpin(checkpoint.attempt);
  free_unless_needed(placed->job, checkpoint.was);
  if (!checkpoint.older_was->empty()) free_unless_needed(placed->job, *checkpoint.older_was);
  // The nodes that resume from this checkpoint will not write their earlier output files again.
  if (job.description->spec.outputs.empty() && !saves_unnamed_outputs(*job.description)) return;
  for (const auto& [attempt, saving] : saving_)
    if (saving.job == job.id && !saving.is_under_way && follows_first_node(job, attempt.task) &&
        first_node_of(*job.description, attempt.task) == checkpoint.attempt.task)
      save_after(attempt, {});
}

void Checkpoints::free_unless_needed(JobId id, const ContentId& tree) {
  const JobRecord* job = deps_.replicated.known_job(id);
  if (job != nullptr && std::ranges::count(trees_of(*job->description), tree) == 0 &&
      std::ranges::count(job->checkpoint_trees(), tree) == 0)
    deps_.trees.free(id, {tree}, [] {});
}

}  // namespace gpl::peer
