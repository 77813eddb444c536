#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/core/cluster_state.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/keeper_message.h"
#include "peer/base/event.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/links/far_sessions.h"
#include "peer/results/mirror_folders.h"
#include "peer/results/mirror_syncs.h"
#include "peer/storage/local_attempts.h"

namespace gpl::peer {

/// Returns the peer that copies a job's output while it runs: the home peer, unless that is the
/// worker. In that case another peer does so only for a remote client. Returns nothing for an array
/// or a gang.
std::optional<PeerId> keeps_copy(const ClusterState& state, const JobRecord& job, PeerId worker);

/// Copies of the output of attempts on other peers, with the keeper's format and size limit. The
/// rest of the peer sees them as LocalAttempts, and sends them the keeper's Follow and Watch
/// messages.
///
/// A live copy starts when its attempt is placed, or, if that was assigned ahead, when it has
/// started or has ended without `take_record`. It is readable while it grows, and resumes after
/// a restart or a lost link. OutputCopies fetches the output of ended attempts, and adds it here
/// when it is complete. Used on the loop's thread.
class Mirrors {
 public:
  struct Around {
    posix::Loop& loop;
    Pool& pool;
    FarSessions& far;
    LocalAttempts& attempts;
    PeerId self;
    std::string state_folder;
    std::uint64_t cap_bytes = UINT64_MAX;  ///< of an attempt on disk; >= 64 KiB
    std::size_t most_questions = 200;      ///< at a time
    std::function<std::string(PeerId)> name_of;
    std::function<bool(PeerId)> is_up;  ///< linked
    std::function<bool(JobId)> is_attached;
    std::function<const ClusterState*()> state;  ///< null: there is none now
    std::function<void(const std::string&)> note;
    std::string boot_id = {};
  };
  enum class CopyState : std::uint8_t {
    absent,
    in_progress,
    whole,      ///< and durable
    truncated,  ///< the rest will not arrive
  };
  enum class Change : std::uint8_t {
    stored,   ///< the copy is now whole or truncated
    removed,  ///< it was discarded
    refused,  ///< the worker cannot provide the output
    no_room,  ///< a copy that `await_intact` waits for cannot be stored now
  };

  explicit Mirrors(Around around);
  /// Also follows the placements, reports and links of the cluster.
  Mirrors(Around around, ClusterEvents& events);
  ~Mirrors();
  Mirrors(const Mirrors&) = delete;
  Mirrors& operator=(const Mirrors&) = delete;

  /// What was kept before this process began (blocking). Told to the attempts.
  Status restore();

  /// It was placed: to be called for each that Applied::placed names, before the next command is
  /// applied, or one that ends at once is missed.
  void placed(AttemptId attempt);
  /// The state is there, or was replaced as a whole: attempts to copy may have come, jobs and peers
  /// may be gone.
  void look_all();
  /// The peer has a link again: what was broken off goes on.
  void peer_is_up(PeerId peer);
  /// Its worker has told how it ended: it has all of it, and is waited for.
  void reported(const Fence& attempt);
  /// The peer is out of reach, or gone, or has lost attempts. Of what has ended there without its
  /// word, and of all that was there once it is gone, nothing more is waited for.
  void peer_is_down(PeerId peer);

  /// Makes `packed` the whole copy of an attempt that is in progress on another peer and has left
  /// no files. It is empty if there was no output. Followers get it at once, and the outcome when
  /// the log has it. `changed` follows when it is durable. Returns false if the record is
  /// malformed, or if this peer has no live copy that can take it. The caller checks who the sender
  /// is.
  bool take_record(const Fence& attempt, const EndedAttempt& ended, std::string packed);

  /// Reserves an absent copy for a transfer by the caller, who writes to `folders` and `syncs`.
  void reserve(const Fence& attempt) { reserved_.insert(attempt); }
  /// Ends a reservation without a copy.
  void release(const Fence& attempt) { reserved_.erase(attempt); }
  /// Ends a reservation with a durable copy.
  void add_complete(const MirrorSubject& subject, wire::AttemptOver over,
                    MirrorFolders::Sizes bytes);
  const MirrorFolders& folders() const { return folders_; }
  MirrorSyncs& syncs() { return syncs_; }
  std::uint64_t cap_bytes() const { return around_.cap_bytes; }

  /// Completes a live copy without delay; `changed` follows. Does nothing if there is none.
  void await_intact(const Fence& attempt);
  /// Whether the copy is whole, and has lost nothing to a full disk.
  bool is_intact(const Fence& attempt) const;
  /// Returns the disk space that is still needed for a copy of `bytes` of output.
  std::uint64_t lacking_bytes(const Fence& attempt, std::uint64_t bytes) const;
  /// Estimates the disk space of a whole copy.
  std::uint64_t stored_bytes(const Fence& attempt) const;
  CopyState state_of(const Fence& attempt) const;
  /// Returns the copy with the next higher fence, or null. Fence{} starts at the oldest.
  const MirrorSubject* next_after(const Fence& attempt) const;

  bool has(const Fence& attempt) const;
  /// Also of one that there is not.
  std::string folder_of(const Fence& attempt) const;
  /// As a keeper takes them.
  void follow(const wire::to_keeper::Follow& follow);
  void watch(const wire::to_keeper::Watch& watch);
  /// Removes the copy, here and from the attempts.
  void discard(const Fence& attempt);

  /// Subscribers must not change this object.
  Event<const MirrorSubject&, Change> changed;

 private:
  enum class Stage {
    deferred,  ///< assigned ahead: its record may arrive without a request
    waits,     ///< to be asked for
    asked,     ///< its worker tells
    broken,    ///< is asked for again after a while
    told,      ///< its worker has told all, which is not yet all put away, or not on disk
    complete,  ///< and that is on disk
  };
  struct Copy {
    MirrorSubject subject;
    Stage stage = Stage::waits;
    std::shared_ptr<attempt::KeptOutput> output;  ///< while something may be put into it
    std::array<std::uint64_t, 2> bytes{};         ///< of its files
    std::array<std::uint64_t, 2> given{};         ///< to who follows it
    std::vector<wire::Output> backlog;            ///< what the worker has told, not yet put away
    std::uint64_t taken_bytes = 0;                ///< put away, and not yet said to the worker
    std::optional<FarSessions::Number> question;
    std::optional<wire::AttemptOver> over;
    /// The sizes of files that may be damaged. They are served only if the worker cannot replace
    /// them, and then as a truncated copy.
    std::optional<MirrorFolders::Sizes> doubtful;
    std::shared_ptr<StoredRecord> record;  ///< it replaces the files
    bool has_directory = false;
    bool made_nothing = false;
    bool followed = false;  ///< by an attached client: nothing may be dropped
    bool watched = false;
    bool is_awaited = false;     ///< by `await_intact`
    bool may_have_gaps = false;  ///< because a write failed
    bool noted = false;
    bool reported = false;  ///< its end, by its worker: what is missing will come
    bool syncing = false;
    Duration patience;  ///< until it is asked for again
    posix::Timer again;
  };
  /// A copy's files and its backlog, while the pool has them.
  struct Batch {
    std::shared_ptr<attempt::KeptOutput> output;
    std::vector<wire::Output> pieces;  ///< afterwards: those for which there was no room
    std::uint64_t put_bytes = 0;
    std::optional<Error> error = {};  ///< the files cannot be opened

    void put(Moment now);
  };
  /// The events that a copy has had while its Batch was away.
  struct Meanwhile {
    bool was_touched = false;
    bool was_discarded = false;
  };

  // Which there are.
  void applied(const Command& command, const Applied& result);
  void add(const MirrorSubject& subject, bool is_deferred);
  void start_deferred(Copy& copy);
  void check_deferred(const Fence& fence);
  void check_deferred(JobId job);
  void take_found(MirrorFolders::Found found);
  bool is_under_way(const Fence& fence) const;
  bool has_told_its_end(const ClusterState& state, const Copy& copy) const;
  void give_up(Copy& copy);
  void handed_over(Copy& copy, const TaskResults& results, const Outcome& outcome);
  void publish_attempt(const MirrorSubject& subject);

  // What is asked, and what comes.
  Copy* find(const Fence& fence);
  void touch(const Fence& fence);
  void at_end_of_turn();
  void look_after(Copy& copy);
  bool has_place(const Copy& copy) const;
  void ask(Copy& copy);
  void end_question(Copy& copy);
  void ask_waiting();
  void take(const Fence& fence, Result<wire::Answer> answer);
  bool finish_with_record(Copy& copy, wire::AttemptRecord received);
  void refused(Copy& copy);
  void break_off(Copy& copy, Duration patience);
  void fail_adoption(Copy& copy);
  void put_away(Copy& copy);
  void written(const Fence& fence, Batch batch);
  void report(Copy& copy, bool has_grown);
  void tell_end(Copy& copy);

  // Syncing.
  void queue_sync(Copy& copy);
  void synced(const MirrorSubject& subject, const Result<MirrorFolders::Sizes>& sizes);

  Around around_;
  MirrorFolders folders_;
  MirrorSyncs syncs_;
  std::map<Fence, Copy> copies_;
  std::set<Fence> reserved_;
  std::map<Fence, Meanwhile> writing_;
  std::set<Fence> incomplete_;  ///< live copies
  std::set<Fence> waiting_;
  std::size_t questions_ = 0;
  std::set<Fence> touched_;  ///< to be looked after at the end of the turn
  bool end_of_turn_due_ = false;
  Ticket ticket_;
};

}  // namespace gpl::peer
