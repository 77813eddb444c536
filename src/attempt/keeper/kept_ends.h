#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "attempt/attempt_folders.h"
#include "attempt/keeper/background_sync.h"
#include "attempt/keeper/keeper_journal.h"
#include "attempt/keeper/private_copies.h"
#include "attempt/keeper/sync_process.h"
#include "gpl/attempt/temp_folder.h"
#include "gpl/core/held_attempts.h"

namespace gpl::attempt {

/// What a keeper that begins finds and is.
struct KeeperBeginning {
  AttemptFolders folders;
  KeeperJournal journal;  ///< in them
  std::unique_ptr<posix::Loop> loop;
  std::string instance;    ///< boot id, pid namespace, a number
  bool restarted = false;  ///< the machine, since the keeper before
};

/// How a keeper's attempts have ended, those of the keeper before too: written to the journal, then
/// told, and kept until the peer discards them. The marks of placings go with the same sync,
/// or with one of their own if a task waits for them.
/// One batch is synced at a time, by a SyncProcess. Ends that arrive meanwhile form the next.
class KeptEnds {
 public:
  /// The keeper's; all of it outlives this.
  struct Around {
    KeeperBeginning& beginning;
    PrivateCopies::Attempts& attempts;  ///< one whose end is kept is taken out
    PrivateCopies& copies;
    HeldAttempts& held;
    BackgroundRemoval& removal;
    BackgroundSync& sync;
    AttemptSite& site;
    std::function<void(const wire::KeeperToPeer&)> tell;
    std::function<void(const Fence&)> taken_out;
  };
  explicit KeptEnds(Around keeper)
      : keeper_(std::move(keeper)),
        began_at_(keeper_.beginning.loop->now()),
        syncs_(keeper_.site, keeper_.beginning.folders.descriptor()) {}

  /// Restores this generation's outcomes. If no other keeper runs, it also recovers all else that
  /// earlier keepers have left. Otherwise that waits for `recover`.
  Status take_over();
  /// Syncs in the calling thread, and requires `can_recover`. It may be repeated after an error.
  Status recover(const wire::to_keeper::Recover& request);
  bool can_recover() const {
    return !syncs_.is_busy() && !batch_ && !keeper_.beginning.journal.pending_sync();
  }
  void has_ended(JobId job, const Fence& fence, Outcome outcome, bool others_follow);
  /// Syncs the outcomes that wait for their batch.
  void hurry();
  /// Records that a job which was assigned ahead, and never reached this keeper, will not start.
  void revoke_unknown(JobId job, const Fence& fence);
  void drop_records(const wire::to_keeper::DropRecords& request);
  /// Writes and tells what is due. True: a task that waits for its mark is to be looked at again.
  bool step();
  /// After that has gone out: folders in which nothing was left become spare ones.
  void tidy();
  /// Compacts the journal if that will be due soon. Call it while no attempt waits.
  void tidy_journal();
  std::optional<Moment> wake_at(Moment now) const;
  /// Not all ends are on disk yet.
  bool is_busy() const {
    return !inherited_.empty() || !ended_.empty() || !unkept_.empty() || syncs_.is_busy();
  }
  /// Outcomes are on their way to the disk. Those that it has refused do not count.
  bool is_syncing() const { return !ended_.empty() || (batch_ && !batch_->is_retry); }
  bool is_inherited(const Fence& fence) const { return inherited_.contains(fence); }
  /// It is inherited, or has ended.
  bool has(const Fence& fence) const;
  /// Its end is kept, and it ran under this keeper.
  bool is_own(const Fence& fence) const { return kept_.contains(fence) && kept_.at(fence).is_own; }
  /// Nothing unless its end is kept.
  std::optional<wire::from_keeper::Grew> output_of(const Fence& fence) const;
  /// To a peer that has just come.
  void tell_all() const;
  /// The cluster has its outcome.
  void acknowledged(const Fence& fence);
  /// False: its end is not kept.
  bool discard_ended(const Fence& fence);
  /// Of one that has not begun, too.
  void discard(const Fence& fence);

 private:
  /// An attempt that ended, until it is discarded.
  struct Kept {
    KeeperJournal::Exit exit;
    std::uint64_t out_bytes = 0;
    std::uint64_t err_bytes = 0;
    bool is_own = false;
    /// It left only a record, but the peer may read the output files until it has heard of that.
    bool has_spare_folder = false;
  };
  /// An attempt of an earlier keeper, while its guard may still be at it.
  struct Inherited {
    AttemptFolder folder;
    JobId job;
    TaskId task;
    std::optional<Instant> started_at;
    bool restarts = false;  ///< its job has OnLoss::restart
  };

  /// Ends and marks on their way to the disk: first the attempts' output, then the journal.
  struct Batch {
    std::vector<KeeperJournal::Exit> exits;
    bool is_retry = false;
    std::vector<std::string> unsynced = {};  ///< attempt directories
    std::optional<Moment> written_at = {};   ///< to the journal
    std::vector<Fence> marks = {};
  };

  Status restore(const Fence& fence, Moment guards_deadline);
  Status restore_ended(const KeeperJournal::Exit& exit);
  Status recover_attempts(const wire::to_keeper::Recover& request);
  Status restore_exits(KeeperJournal::Content content);
  Status restore_directories(const std::function<bool(const Fence&)>& is_known);
  std::vector<std::uint32_t> other_generations() const;
  void start_batch();
  void continue_batch();
  void finish_batch(const Status& status);
  void take_sync_result();
  void sync_journal();
  bool is_pending(const Fence& fence) const;
  KeeperJournal::Exit exit_of(JobId job, EndedAttempt ended);
  void settle(const KeeperJournal::Exit& exit);
  void take_out(const Fence& fence);
  void take_folder_back(KeptAttempt& run);
  void remove_folder(const Fence& fence);
  wire::from_keeper::Ended message_of(const KeeperJournal::Exit& exit) const;
  void tell_ended(const Fence& fence);
  void step_inherited();
  void remove_leftovers(bool spares_locked);
  KeptAttempt* find(const Fence& fence) const;

  Around keeper_;
  Moment began_at_;
  SyncProcess syncs_;
  bool must_erase_output_ = false;
  bool is_syncing_journal_ = false;
  std::optional<Batch> batch_;
  bool has_finished_batch_ = false;  ///< in the last step
  bool has_settled_ends_ = false;    ///< that batch had any
  std::map<Fence, Inherited> inherited_;
  std::set<Fence> discarded_;  ///< by earlier keepers; until their directories are restored
  std::set<std::string> former_interpreters_;  ///< the directories of earlier keepers' ones
  std::map<Fence, Kept> kept_;
  std::map<Fence, wire::from_keeper::FinalUsage> usage_;  ///< until the end is first reported
  std::vector<KeeperJournal::Exit> ended_;                ///< to be kept
  std::vector<Fence> foreseen_;  ///< of these, in the journal already: their folders are free
  std::vector<std::unique_ptr<KeptAttempt>> emptied_;  ///< until `tidy`
  std::optional<Moment> keep_ends_at_;
  std::map<Fence, KeeperJournal::Exit> unkept_;  ///< whose exit could not be written yet
  std::optional<Moment> keep_again_at_;
};

}  // namespace gpl::attempt
