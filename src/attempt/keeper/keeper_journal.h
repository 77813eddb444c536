#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "attempt/keeper/journal_file.h"
#include "attempt/keeper/sync_process.h"
#include "gpl/attempt/output_record.h"
#include "gpl/core/attempt.h"
#include "gpl/core/held_attempts.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"

namespace gpl::attempt {

/// How attempts ended, in the file STATE/attempts/exits (see `journal_name`). It is written ahead
/// of its use, so that an exit is on disk after one write and one fdatasync, also when the disk is
/// full.
///
///   "gplexit1"  8 bytes
///   seed        8 bytes, little endian: of the first frame; drawn at random
///   frames      payload: one byte, and
///     'E'  job, task (8 bytes each, little endian), wire::encode of an EndedAttempt
///     'N'  the same of one that has left nothing
///     'F'  a boot ID, a NUL and an 'E' payload: an exit whose output may not be synced yet. It
///          counts only during that boot
///     'R'  the sizes of stdout and stderr (8 bytes each) and an 'E' or 'N' payload: an exit whose
///          output is a record
///     'O'  epoch, attempt, task (8 bytes each) and the packed record of an 'R' that follows, until
///          the peer has stored it. It is ignored before any other exit
///     'A'  epoch, attempt, task (8 bytes each): the leader has taken the outcome
///     'D'  epoch, attempt, task: the attempt is discarded
///     'M'  epoch, attempt, task: the mark of a placing (HeldAttempts)
///     'U'  nothing: no mark before it counts
///   zeros
///
/// A commit makes exits and marks durable. The journal writes, and its owner performs the syncs
/// that `pending_sync` names. The other frames outlive the keeper but not a power
/// failure: then an outcome is told again, and acknowledged again. Frames that were not synced may
/// be lost from any point on; what comes after the first one that is not whole is nothing. When
/// there is no room left, the file is written anew (exits.part) without what was discarded, synced
/// and renamed, and with it the names in the folder. Marks of all but the latest 1024 placings are
/// left out then: without one, any task may have begun. So it is in a file that goes on behind its
/// last whole frame, or is cut short: a higher mark may be what is missing.
class KeeperJournal {
 public:
  struct Exit {
    JobId job;
    TaskId task;
    EndedAttempt ended;
    bool left_nothing = false;  ///< at most a record: it needs no folder
    bool acknowledged = false;
    std::string output = {};                   ///< packed; empty if its files are synced
    bool is_revocation = false;                ///< of a job that was assigned ahead; not stored
    std::optional<StreamSizes> recorded = {};  ///< set if its output is a record
    friend bool operator==(const Exit&, const Exit&) = default;
  };
  struct Content {
    std::map<Fence, Exit> exits;
    std::set<Fence> discarded;  ///< whose folders may be there still; as far as it is remembered
    friend bool operator==(const Content&, const Content&) = default;
  };

  /// In the open folder `attempts`, which outlives this. What cannot be read is as if it was not
  /// there. Code::io when there is no file, and none can be made.
  static Result<KeeperJournal> open(int attempts, std::uint32_t generation = 0);
  /// What it began with.
  Content take_content();
  /// Adds the marks and exits of another generation in memory, and returns its content. Exits for
  /// which `is_known` holds are left out.
  Result<Content> adopt(std::uint32_t generation,
                        const std::function<bool(const Fence&)>& is_known);
  /// Rewrites the file, syncing in the calling thread, and then deletes the adopted journals.
  /// Requires that no sync is pending.
  Status remove_adopted(const std::vector<std::uint32_t>& generations);

  /// Room for the exits of so many attempts is kept from now on. Code::io when there is no space.
  Status reserve(std::size_t attempts);
  /// Whether the next commit can take this much output without the room that is reserved for exits.
  bool make_room_for_output(std::size_t bytes);
  /// The packed output that is in the journal, and its total size.
  const std::map<Fence, std::string>& outputs() const { return outputs_; }
  std::size_t output_bytes() const { return output_bytes_; }
  /// The peer has stored the record, so the next rewrite leaves its output out.
  void drop_output(const Fence& attempt);
  /// Starts a rewrite if the file still has dropped output. Requires that no sync is pending.
  Status erase_dropped_output();
  /// Starts a commit, which is complete once no sync is pending. Requires that none is. After an
  /// error the next commit rewrites the file. No mark goes down.
  Status commit(const std::vector<Exit>& exits, const std::vector<Fence>& marks);
  /// `reserve` and `tidy` can start a commit too.
  std::optional<SyncRequest> pending_sync() const;
  /// Takes the result of the pending sync. An error ends the commit.
  Status synced(Status result);
  /// A whole commit that syncs in the calling thread.
  Status keep(const std::vector<Exit>& exits, const std::vector<Fence>& marks = {});
  /// What is on disk is no higher.
  const std::map<PlacingName, TaskId>& marks() const { return marks_; }
  /// It will be kept in a moment: outlives the keeper already now, but not a power failure.
  /// False: not even that.
  bool foresee(const Exit& exit);
  void acknowledged(const Fence& attempt);
  void discarded(const Fence& attempt);
  /// Starts a rewrite if one will be due soon: for a moment when nobody waits.
  void tidy();

 private:
  struct Kept {
    std::string payload;
    bool acknowledged = false;
    bool is_foreseen = false;  ///< its output is in the file already
  };
  enum class Phase { idle, appended, drafted, renamed };

  KeeperJournal(int attempts, std::uint32_t generation);
  void add(const Content& content);
  Status finish_commit(Status status);
  void load(std::string_view bytes);
  void keep_output(const Fence& attempt, const std::string& output);
  bool note(const std::vector<std::string_view>& payloads);
  Status write_draft();
  Status install_draft();

  int attempts_;
  std::string name_;
  std::string draft_name_;
  std::string boot_;
  JournalFile file_;
  std::optional<JournalFile> draft_;  ///< exits.part; it gets the same notes until it is renamed
  Phase phase_ = Phase::idle;
  std::map<Fence, Kept> kept_;
  std::map<Fence, std::string> outputs_;
  std::size_t output_bytes_ = 0;
  std::map<PlacingName, TaskId> marks_;
  Content content_;
  std::size_t reserved_ = 0;
  std::size_t tidied_at_ = 0;
  bool has_dropped_output_ = true;  ///< in the file, possibly
  bool has_grown_ = false;          ///< in place of a rewrite, which the next commit makes up for
  bool has_lost_marks_ = false;     ///< this journal or an adopted one was damaged
  bool behind_ = false;             ///< something was not noted, for want of room
  bool stale_ = true;               ///< the file is out of date, and is rewritten before any append
};

}  // namespace gpl::attempt
