#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "attempt/attempt_mounts.h"
#include "attempt/keeper/kept_ends.h"
#include "attempt/keeper/recovered_files.h"
#include "attempt/keeper/surviving_processes.h"
#include "attempt/mount_point.h"
#include "gpl/attempt/keeper_files.h"
#include "gpl/attempt/lent_work.h"
#include "gpl/attempt/loss_reason.h"
#include "gpl/attempt/temp_folder.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/machine_info.h"
#include "gpl/posix/process_info.h"
#include "gpl/posix/random.h"

namespace gpl::attempt {
namespace {

constexpr Duration keep_again_after = seconds(1);
constexpr Duration keep_ends_within = milliseconds(20);
constexpr std::size_t most_ends_together = 64;
/// In a slot, each sync is followed by that of a report and of the next assignment.
constexpr Duration keep_slot_ends_within = milliseconds(100);
constexpr std::size_t most_slot_ends_together = 48;

// A guard without its keeper has killed long before; what is left then the kernel does not let go.
constexpr Duration inherited_patience = seconds(30);
constexpr Duration look_at_inherited_after = milliseconds(50);
constexpr Duration late_guard_patience = seconds(1);

Clocks clocks_now() { return {Moment{posix::boot_clock().since_epoch_ms}, posix::wall_clock()}; }

/// A guard of the previous keeper can start the command for as long as it has the directory locked.
/// If it neither starts it nor releases the lock in time, the attempt counts as started.
AttemptTrace read_settled_trace(const AttemptFolder& folder, Moment deadline) {
  constexpr unsigned poll_interval_us = 2000;
  const auto is_unlocked = [&] {
    const Result<AttemptFolder> probe = AttemptFolder::open(folder.path());
    return probe.ok() && probe.value().try_lock();
  };
  while (true) {
    const bool is_free = is_unlocked();
    AttemptTrace trace = folder.read_trace();
    if (is_free || trace.started_at) return trace;
    if (clocks_now().now >= deadline) return {trace.temp_folder, posix::wall_clock()};
    ::usleep(poll_interval_us);
  }
}

}  // namespace

Status KeptEnds::take_over() {
  // The keeper is still small, and a job may later use up the limit on processes.
  (void)syncs_.start();
  const std::vector<std::uint32_t> others = other_generations();
  const bool is_alone = std::ranges::none_of(others, [&](std::uint32_t generation) {
    return is_generation_locked(keeper_.site.options.state_folder, generation);
  });
  if (is_alone) remove_leftovers(false);
  const Status restored = restore_exits(keeper_.beginning.journal.take_content());
  return restored.ok() && is_alone ? recover_attempts({others, {}}) : restored;
}

Status KeptEnds::recover(const wire::to_keeper::Recover& request) {
  began_at_ = keeper_.beginning.loop->now();
  if (other_generations() == request.generations) remove_leftovers(true);
  return recover_attempts(request);
}

Status KeptEnds::recover_attempts(const wire::to_keeper::Recover& request) {
  KeeperJournal& journal = keeper_.beginning.journal;
  const std::set<Fence> foreign(request.foreign.begin(), request.foreign.end());
  const auto is_known = [&](const Fence& fence) {
    return foreign.contains(fence) || find(fence) != nullptr || has(fence);
  };
  std::vector<posix::Fd> locks;
  for (const std::uint32_t generation : request.generations) {
    Result<posix::Fd> lock =
        lock_generation(keeper_.site.options.state_folder, generation, seconds(1));
    if (!lock.ok()) return lock.error();
    locks.push_back(std::move(lock).value());
    Result<KeeperJournal::Content> content = journal.adopt(generation, is_known);
    if (!content.ok()) return content.error();
    if (Status restored = restore_exits(std::move(content).value()); !restored.ok())
      return restored;
  }
  if (Status restored = restore_directories(is_known); !restored.ok()) return restored;
  if (locks.empty()) return success();
  // On a full disk the adopted journals stay, and are adopted again later.
  if (const Status removed = journal.remove_adopted(request.generations); !removed.ok())
    keeper_.tell(wire::from_keeper::KeeperNote{removed.error().message});
  return success();
}

std::vector<std::uint32_t> KeptEnds::other_generations() const {
  std::vector<std::uint32_t> generations = list_generations(keeper_.site.options.state_folder);
  std::erase(generations, keeper_.site.options.generation);
  return generations;
}

bool KeptEnds::step() {
  for (const Fence& fence : std::exchange(foreseen_, {})) {
    if (find(fence) != nullptr) take_folder_back(*keeper_.attempts.at(fence));
    take_out(fence);
  }
  step_inherited();
  const bool awaits_mark = !keeper_.held.awaiting_marks().empty();
  has_finished_batch_ = has_settled_ends_ = false;
  take_sync_result();
  sync_journal();
  if (!syncs_.is_busy()) start_batch();
  if (!syncs_.is_busy() && std::exchange(must_erase_output_, false)) {
    if (const Status erased = keeper_.beginning.journal.erase_dropped_output(); !erased.ok())
      keeper_.tell(wire::from_keeper::KeeperNote{erased.error().message});
    sync_journal();
  }
  return awaits_mark && has_finished_batch_;
}

std::optional<Moment> KeptEnds::wake_at(Moment now) const {
  std::optional<Moment> wake;
  if (!inherited_.empty()) wake = now + look_at_inherited_after;
  if (syncs_.is_busy()) return wake;
  for (const std::optional<Moment>& at : {keep_again_at_, keep_ends_at_})
    if (at) wake = std::min(wake.value_or(*at), *at);
  return wake;
}

Status KeptEnds::restore_exits(KeeperJournal::Content content) {
  discarded_.merge(content.discarded);
  SyncRequest unsynced{SyncRequest::Kind::attempts, {}};
  for (const auto& [fence, exit] : content.exits) {
    if (Status found = restore_ended(exit); !found.ok()) return found;
    // Its exit may have been written ahead of its output.
    if (!exit.acknowledged && !exit.left_nothing && !exit.recorded && !keeper_.beginning.restarted)
      unsynced.paths.push_back(AttemptFolder::name_of(fence));
  }
  if (!unsynced.paths.empty()) (void)perform_sync(keeper_.beginning.folders.descriptor(), unsynced);
  return success();
}

Status KeptEnds::restore_directories(const std::function<bool(const Fence&)>& is_known) {
  const Result<std::vector<Fence>> fences = keeper_.beginning.folders.list();
  if (!fences.ok()) return fences.error();
  const Moment guards_deadline = clocks_now().now + late_guard_patience;
  for (const Fence& fence : fences.value()) {
    if (is_known(fence)) continue;
    if (discarded_.contains(fence)) {
      // An attempt that left nothing keeps its directory and its TMPDIR for reuse, even after it is
      // discarded.
      if (const auto folder = keeper_.beginning.folders.open_existing(fence); folder.ok())
        keeper_.removal.remove_temp_folder(folder.value().read_trace().temp_folder);
      discard(fence);
    } else if (Status found = restore(fence, guards_deadline); !found.ok()) {
      return found;
    }
  }
  discarded_.clear();
  return success();
}

/// A power failure may have taken its folder, or the word that it was discarded.
Status KeptEnds::restore_ended(const KeeperJournal::Exit& exit) {
  const Fence& fence = exit.ended.fence;
  Result<AttemptFolder> folder = keeper_.beginning.folders.open_existing(fence);
  if (!folder.ok() && folder.error().code != Code::not_found) return std::move(folder).error();
  if (!folder.ok() && !exit.left_nothing) {
    if (exit.acknowledged && !exit.recorded) {
      keeper_.beginning.journal.discarded(fence);
      return success();
    }
    folder = keeper_.beginning.folders.make(fence);
  }
  StreamSizes sizes{};
  if (exit.recorded)
    sizes = *exit.recorded;
  else if (folder.ok() && !exit.left_nothing)
    sizes = {folder.value().output_bytes("stdout"), folder.value().output_bytes("stderr")};
  Kept& kept = kept_[fence] = {exit, sizes[0], sizes[1]};
  std::string().swap(kept.exit.output);
  if (!folder.ok()) return success();
  keeper_.removal.remove_temp_folder(folder.value().read_trace().temp_folder);
  kept.has_spare_folder = exit.left_nothing && exit.recorded && !exit.acknowledged;
  if (exit.left_nothing && !kept.has_spare_folder) remove_folder(fence);
  return success();
}

Status KeptEnds::restore(const Fence& fence, Moment guards_deadline) {
  Result<AttemptFolder> folder = keeper_.beginning.folders.open_existing(fence);
  if (!folder.ok() && folder.error().code == Code::not_found) return success();
  if (!folder.ok()) return std::move(folder).error();
  Result<AttemptOrder> order = folder.value().read_order();
  if (order.ok() && order.value().fence != fence)
    order = Error{Code::not_found,
                  "the launch spec belongs to an earlier attempt that used this directory"};
  const auto failed_as = [&](Code code) { return !order.ok() && order.error().code == code; };
  if (failed_as(Code::io) || failed_as(Code::denied)) return order.error();
  AttemptTrace trace = read_settled_trace(folder.value(), guards_deadline);
  if (!order.ok()) trace.started_at.reset();
  // Nothing of it can have run, and it is ordered again. After a power failure what says that it
  // has may be what is missing, but not the mark.
  const auto& marks = keeper_.beginning.journal.marks();
  const AttemptId slot = order.ok() ? *order.value().slot : AttemptId{};
  const auto mark =
      marks.find(slot != AttemptId{} ? PlacingName{fence.epoch, slot} : fence.placing());
  const TaskId position = slot != AttemptId{} ? TaskId{fence.attempt.value} : fence.task;
  const bool is_past_mark = mark != marks.end() && position >= mark->second;
  const bool seems_unstarted = failed_as(Code::not_found) || (is_past_mark && !trace.started_at) ||
                               (!keeper_.beginning.restarted && (!order.ok() || !trace.started_at));
  // The launch spec is never synced, so a power cut can take it and leave files that the job
  // synced.
  if (seems_unstarted && (is_past_mark || !has_job_files(folder.value()))) {
    keeper_.removal.remove_temp_folder(trace.temp_folder);
    discard(fence);
    return success();
  }
  if (!order.ok()) order = AttemptOrder{};
  keeper_.held.inherit(fence, order.value().description, trace.started_at, slot);
  inherited_.emplace(
      fence, Inherited{std::move(folder).value(), order.value().job, order.value().fence.task,
                       trace.started_at, order.value().description.on_loss == OnLoss::restart});
  return success();
}

/// Those of tasks that others follow are written down together.
void KeptEnds::has_ended(JobId job, const Fence& fence, Outcome outcome, bool others_follow) {
  const Clocks clocks = clocks_now();
  if (const KeptAttempt* run = find(fence))
    if (const auto usage = run->final_usage()) usage_[fence] = *usage;
  const bool is_ahead = keeper_.held.is_assigned_ahead(fence);
  const std::optional<Fence> gated = keeper_.held.successor_awaiting_grant(fence);
  ended_.push_back(exit_of(job, keeper_.held.ended(clocks, fence, std::move(outcome))));
  ended_.back().is_revocation =
      is_ahead && std::holds_alternative<Cancelled>(ended_.back().ended.outcome);
  if (!keep_ends_at_)
    keep_ends_at_ = clocks.now + (is_ahead ? keep_slot_ends_within : keep_ends_within);
  if (!others_follow || ended_.size() >= (is_ahead ? most_slot_ends_together : most_ends_together))
    keep_ends_at_ = clocks.now;
  // A record takes its room in the journal at once, because it may exist nowhere else.
  const KeeperJournal::Exit& exit = ended_.back();
  if ((others_follow || exit.recorded) && keeper_.beginning.journal.foresee(exit) &&
      others_follow && exit.left_nothing && (find(fence) == nullptr || !find(fence)->has_written()))
    foreseen_.push_back(fence);
  if (!gated) return;
  if (!exit.left_nothing || !exit.recorded) return hurry();
  keeper_.tell(wire::AskGrant{exit.ended, exit.output, *gated});
}

void KeptEnds::hurry() {
  if (keep_ends_at_) keep_ends_at_ = clocks_now().now;
}

void KeptEnds::drop_records(const wire::to_keeper::DropRecords& request) {
  for (const Fence& fence : request.attempts) keeper_.beginning.journal.drop_output(fence);
  must_erase_output_ = must_erase_output_ || request.erases;
}

void KeptEnds::revoke_unknown(JobId job, const Fence& fence) {
  has_ended(job, fence, Cancelled{}, true);
  ended_.back().is_revocation = true;
}

void KeptEnds::start_batch() {
  const Moment now = clocks_now().now;
  const bool is_retry = keep_again_at_ && *keep_again_at_ <= now;
  const bool needs_marks = !keep_again_at_ && !keeper_.held.awaiting_marks().empty();
  const bool takes_ends = is_retry || (keep_ends_at_ && *keep_ends_at_ <= now);
  if (!takes_ends && !needs_marks) return;
  batch_ = Batch{{}, is_retry};
  // A task that waits for its mark does not also wait for the output of earlier ones.
  if (takes_ends) {
    keep_ends_at_.reset();
    batch_->exits = std::exchange(ended_, {});
  }
  if (is_retry) {
    keep_again_at_.reset();
    for (auto& [fence, exit] : std::exchange(unkept_, {})) batch_->exits.push_back(std::move(exit));
  }
  for (const KeeperJournal::Exit& exit : batch_->exits) {
    const Fence& fence = exit.ended.fence;
    const KeptAttempt* run = find(fence);
    if (!exit.recorded && (run != nullptr ? run->has_written() : inherited_.contains(fence)))
      batch_->unsynced.push_back(AttemptFolder::name_of(fence));
  }
  continue_batch();
}

/// Requires that no sync is in progress.
void KeptEnds::continue_batch() {
  KeeperJournal& journal = keeper_.beginning.journal;
  if (journal.pending_sync()) return sync_journal();
  if (!batch_) return;
  if (std::vector<std::string>& unsynced = batch_->unsynced; !unsynced.empty()) {
    const auto first =
        unsynced.end() - std::min<std::ptrdiff_t>(std::ssize(unsynced), SyncRequest::max_paths);
    syncs_.request({SyncRequest::Kind::attempts, {first, unsynced.end()}});
    unsynced.erase(first, unsynced.end());
    return;
  }
  if (batch_->written_at) return finish_batch(success());
  batch_->written_at = clocks_now().now;
  batch_->marks = keeper_.held.next_marks();
  const Status written = journal.commit(batch_->exits, batch_->marks);
  written.ok() ? sync_journal() : finish_batch(written);
}

void KeptEnds::sync_journal() {
  if (syncs_.is_busy()) return;
  const std::optional<SyncRequest> request = keeper_.beginning.journal.pending_sync();
  is_syncing_journal_ = request.has_value();
  if (request) syncs_.request(*request);
}

void KeptEnds::take_sync_result() {
  std::optional<SyncResult> result = syncs_.take_result();
  if (!result) return;
  if (!result->warning.empty()) keeper_.tell(wire::from_keeper::KeeperNote{result->warning});
  const Status status = std::exchange(is_syncing_journal_, false)
                            ? keeper_.beginning.journal.synced(result->status)
                            : result->status;
  if (!status.ok() && batch_) return finish_batch(status);
  continue_batch();
}

/// An end that is not on disk is not reported, unless the attempt never ran. Nor is a revocation,
/// because it lets the job start elsewhere.
void KeptEnds::finish_batch(const Status& status) {
  const Batch batch = *std::exchange(batch_, std::nullopt);
  has_finished_batch_ = true;
  has_settled_ends_ = !batch.exits.empty();
  if (status.ok()) {
    keeper_.held.marked(batch.marks, clocks_now().now - *batch.written_at);
  } else {
    keep_again_at_ = keep_again_at_.value_or(clocks_now().now + keep_again_after);
    if (!batch.is_retry) keeper_.tell(wire::from_keeper::KeeperNote{status.error().message});
  }
  for (const KeeperJournal::Exit& exit : batch.exits) {
    if (status.ok() || (!exit.ended.started_at && !exit.is_revocation)) {
      settle(exit);
      tell_ended(exit.ended.fence);
    } else {
      unkept_.insert_or_assign(exit.ended.fence, exit);
    }
  }
  if (status.ok() || !batch.is_retry) return;
  // A task that cannot start here for want of a mark may start elsewhere.
  for (const Fence& fence : keeper_.held.awaiting_marks())
    if (KeptAttempt* run = find(fence)) run->end_as(failure_of(status.error()), {});
}

KeeperJournal::Exit KeptEnds::exit_of(JobId job, EndedAttempt ended) {
  KeeperJournal::Exit exit;
  exit.ended = std::move(ended);
  exit.task = exit.ended.fence.task;
  exit.job = job;
  if (KeptAttempt* run = find(exit.ended.fence)) {
    exit.ended.program_build = run->program_build();
    const bool has_tree = !run->order().description.tree.empty();
    const bool is_as_new = has_tree ? keeper_.copies.pass_on(keeper_.beginning.loop->now(), *run)
                                    : run->folder().has_untouched_work();
    exit.left_nothing = is_as_new && !run->has_written();
    if (const OutputRecord* record = run->final_record()) {
      exit.output = record->pack();
      exit.recorded = record->sizes;
      // An isolated interpreter keeps its mounts of the directory, so no other job may get that.
      exit.left_nothing = is_as_new && !(run->order().description.spec.calls &&
                                         run->mounts().isolation() != nullptr);
    }
  } else {
    exit.left_nothing = !inherited_.contains(exit.ended.fence);  // it never had a folder
  }
  return exit;
}

void KeptEnds::settle(const KeeperJournal::Exit& exit) {
  const Fence& fence = exit.ended.fence;
  Kept kept{{exit.job, exit.task, exit.ended, exit.left_nothing, exit.acknowledged}, 0, 0};
  if (KeptAttempt* run = find(fence)) {
    kept.out_bytes = run->output().bytes(wire::OutputStream::out);
    kept.err_bytes = run->output().bytes(wire::OutputStream::err);
    kept.is_own = true;
    kept.has_spare_folder = exit.left_nothing && run->has_written();
    if (!exit.left_nothing)
      keeper_.sync.add(fence);
    else if (!kept.has_spare_folder)
      emptied_.push_back(std::move(keeper_.attempts.at(fence)));
  }
  if (exit.recorded) {
    kept.exit.recorded = exit.recorded;
    kept.out_bytes = (*exit.recorded)[0];
    kept.err_bytes = (*exit.recorded)[1];
  }
  if (const auto found = inherited_.find(fence); found != inherited_.end()) {
    const AttemptFolder& folder = found->second.folder;
    kept.out_bytes = folder.output_bytes("stdout");
    kept.err_bytes = folder.output_bytes("stderr");
    keeper_.removal.remove_temp_folder(folder.read_trace().temp_folder);
    // The peer reports a failure, when it tries again to collect the files.
    (void)reclaim_work(folder.path());
    remove_mount_points_later(keeper_.removal.family(),
                              AttemptFolder::project_path_in(folder.path()));
    inherited_.erase(found);
    if (inherited_.empty())
      retire_interpreters(former_interpreters_, keeper_.beginning.folders, keeper_.removal);
  }
  kept_.insert_or_assign(fence, std::move(kept));
  take_out(fence);
}

void KeptEnds::take_out(const Fence& fence) {
  keeper_.attempts.erase(fence);
  keeper_.copies.forget(fence);
  keeper_.taken_out(fence);
}

void KeptEnds::take_folder_back(KeptAttempt& run) {
  std::string temp = run.take_temp_folder();
  AttemptFolder folder = run.take_folder();
  folder.give_temp_folder(std::move(temp));
  keeper_.beginning.folders.take_back(std::move(folder));
}

void KeptEnds::tidy_journal() {
  if (syncs_.is_busy()) return;
  keeper_.beginning.journal.tidy();
  sync_journal();
}

void KeptEnds::tidy() {
  sync_journal();  // admitting an attempt may have started a rewrite
  for (const std::unique_ptr<KeptAttempt>& run : std::exchange(emptied_, {}))
    take_folder_back(*run);
  // Until its end is told a folder may keep its name: most are taken by then, for one rename.
  if ((batch_ || !ended_.empty()) && !has_settled_ends_) return;
  for (AttemptFolder& folder : keeper_.beginning.folders.put_aside()) {
    keeper_.removal.remove_temp_folder(folder.take_temp_folder());
    remove_folder(*AttemptFolder::fence_of(folder.name()));
  }
}

void KeptEnds::discard(const Fence& fence) {
  keeper_.beginning.journal.discarded(fence);
  remove_folder(fence);
}

void KeptEnds::remove_folder(const Fence& fence) {
  Result<std::string> moved = keeper_.beginning.folders.discard(fence);
  if (!moved.ok()) return keeper_.tell(wire::from_keeper::KeeperNote{moved.error().message});
  if (moved.value().empty()) return;
  // Its order is all that tells the next keeper of its temporary folder.
  if (!keeper_.removal.remove_empty_temp_folders() ||
      !keeper_.beginning.folders.use_again(moved.value()))
    keeper_.removal.remove_tree(keeper_.beginning.folders.descriptor(), std::move(moved).value());
}

wire::from_keeper::Ended KeptEnds::message_of(const KeeperJournal::Exit& exit) const {
  wire::from_keeper::Ended ended{exit.job, exit.task, exit.ended, exit.acknowledged,
                                 exit.left_nothing};
  if (!exit.recorded) return ended;
  const std::map<Fence, std::string>& outputs = keeper_.beginning.journal.outputs();
  const auto packed = outputs.find(exit.ended.fence);
  *ended.record = wire::from_keeper::RecordedOutput{(*exit.recorded)[0], (*exit.recorded)[1],
                                                    packed != outputs.end() ? packed->second : ""};
  return ended;
}

void KeptEnds::tell_ended(const Fence& fence) {
  const Kept& kept = kept_.at(fence);
  const KeeperJournal::Exit& exit = kept.exit;
  wire::from_keeper::Ended ended = message_of(exit);
  if (const auto usage = usage_.extract(fence)) *ended.usage = usage.mapped();
  keeper_.tell(std::move(ended));
  if (exit.left_nothing) return;
  // Unasked: who follows a short attempt comes to watch it when it is over.
  keeper_.tell(wire::from_keeper::Grew{fence, kept.out_bytes, kept.err_bytes, true});
}

/// A guard that outlives its keeper ends its attempt, and has the folder locked until then.
void KeptEnds::step_inherited() {
  const Moment now{posix::boot_clock().since_epoch_ms};
  const bool patient = now - began_at_ < inherited_patience;
  const char* why = keeper_.beginning.restarted ? lost_in_reboot : "its keeper was killed";
  for (const auto& [fence, inherited] : inherited_) {
    if (is_pending(fence)) continue;
    if (inherited.folder.try_lock()) {
      // macOS hides the environment of its system programs, so only a reboot is proof there.
      const bool is_gone =
          inherited.restarts &&
          (posix::is_macos() || !posix::inspectable_processes()
               ? keeper_.beginning.restarted
               : !may_have_survivors(inherited.folder, inherited.job, inherited.task));
      has_ended(inherited.job, fence, Lost{why, is_gone}, false);
    } else if (!patient) {
      has_ended(inherited.job, fence,
                Lost{std::string(why) +
                     ", and some of its processes are stuck in the kernel and cannot be killed"},
                false);
    }
  }
}

/// The keeper before may have been killed between an attempt's end and the removal of its TMPDIR.
/// Requires that no other keeper runs. With `spares_locked`, this one's own directories stay.
void KeptEnds::remove_leftovers(bool spares_locked) {
  const AttemptFolders& folders = keeper_.beginning.folders;
  const auto is_own = [&](const std::string& path) {
    const auto folder = AttemptFolder::open(path);
    return spares_locked && folder.ok() && !folder.value().try_lock();
  };
  for (const std::string& name : folders.leftovers()) {
    if (is_own(folders.path_of(name))) continue;
    const auto folder = AttemptFolder::open(folders.path_of(name));
    if (folder.ok()) keeper_.removal.remove_temp_folder(folder.value().read_trace().temp_folder);
    // An earlier removal may still free the name, for a spare directory that must not be deleted.
    const std::string unique = name + "-" + std::to_string(posix::some_number() % 1'000'000);
    const bool is_renamed = spares_locked && ::renameat(folders.descriptor(), name.c_str(),
                                                        folders.descriptor(), unique.c_str()) == 0;
    if (is_renamed || !spares_locked)
      keeper_.removal.remove_tree(folders.descriptor(), is_renamed ? unique : name);
  }
  former_interpreters_ = list_interpreters(folders);
  std::erase_if(former_interpreters_, is_own);
  retire_interpreters(former_interpreters_, folders, keeper_.removal);
}

void KeptEnds::tell_all() const {
  // Their guards end them: what they came to is told then.
  for (const auto& [fence, inherited] : inherited_) {
    keeper_.tell(
        wire::from_keeper::Running{fence, inherited.job, inherited.task, inherited.started_at});
  }
  // What is not on disk yet is not told yet, and must not be ordered anew.
  const auto tell_running = [&](const KeeperJournal::Exit& exit) {
    const Fence& fence = exit.ended.fence;
    if (find(fence) == nullptr && !inherited_.contains(fence))
      keeper_.tell(wire::from_keeper::Running{fence, exit.job, exit.task, exit.ended.started_at});
  };
  if (batch_)
    for (const KeeperJournal::Exit& exit : batch_->exits) tell_running(exit);
  for (const KeeperJournal::Exit& exit : ended_) tell_running(exit);
  for (const auto& [fence, exit] : unkept_) tell_running(exit);
  for (const auto& [fence, kept] : kept_) {
    const KeeperJournal::Exit& exit = kept.exit;
    keeper_.tell(message_of(exit));
    // By which the peer knows that it need not be kept.
    if (!exit.left_nothing && kept.out_bytes + kept.err_bytes == 0)
      keeper_.tell(wire::from_keeper::Grew{fence, 0, 0, true});
  }
}

void KeptEnds::acknowledged(const Fence& fence) {
  const auto kept = kept_.find(fence);
  if (kept == kept_.end() || std::exchange(kept->second.exit.acknowledged, true)) return;
  keeper_.beginning.journal.acknowledged(fence);
  if (std::exchange(kept->second.has_spare_folder, false)) remove_folder(fence);
  keeper_.sync.remove(fence);
}

bool KeptEnds::discard_ended(const Fence& fence) {
  const auto kept = kept_.extract(fence);
  if (kept.empty()) return false;
  keeper_.sync.remove(fence);
  keeper_.beginning.journal.discarded(fence);
  if (!kept.mapped().exit.left_nothing || kept.mapped().has_spare_folder) remove_folder(fence);
  return true;
}

bool KeptEnds::has(const Fence& fence) const {
  return inherited_.contains(fence) || kept_.contains(fence) || is_pending(fence);
}

/// Whether the attempt has an end that is not on disk yet.
bool KeptEnds::is_pending(const Fence& fence) const {
  const auto is_it = [&](const KeeperJournal::Exit& exit) { return exit.ended.fence == fence; };
  return unkept_.contains(fence) || std::ranges::any_of(ended_, is_it) ||
         (batch_ && std::ranges::any_of(batch_->exits, is_it));
}

std::optional<wire::from_keeper::Grew> KeptEnds::output_of(const Fence& fence) const {
  const auto kept = kept_.find(fence);
  if (kept == kept_.end()) return std::nullopt;
  return wire::from_keeper::Grew{fence, kept->second.out_bytes, kept->second.err_bytes, true};
}

KeptAttempt* KeptEnds::find(const Fence& fence) const {
  const auto found = keeper_.attempts.find(fence);
  return found != keeper_.attempts.end() ? found->second.get() : nullptr;
}

}  // namespace gpl::attempt
