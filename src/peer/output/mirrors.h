#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "gpl/core/attempt.h"
#include "gpl/core/cluster_state.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/keeper_message.h"
#include "peer/links/far_sessions.h"
#include "peer/output/mirror_folders.h"
#include "peer/pool.h"
#include "peer/work/local_attempts.h"

namespace gpl::peer {

/// Which peer keeps a copy of the output of attempts that run elsewhere: the one that took the
/// submit; where that is the worker itself, or none, and the job is of a client without a peer of
/// its own, the leader's choice: the first other peer that is up, by id. Nothing: none is to. What
/// tasks of an array write stays with their workers: there may be millions of them.
std::optional<PeerId> keeps_copy(const ClusterState& state, const JobRecord& job, PeerId worker);

/// Copies of the output of attempts on other peers:
/// STATE/mirrors/EPOCH.NUMBER.TASK/{stdout,stderr}, with the keeper's cap, head and tail. They grow
/// as the worker tells, survive this process, and go on where they were. To the rest of the peer
/// they are LocalAttempts like those of the keeper, and what the keeper is told of who looks at
/// them (Follow, Watch) is told to them.
///
/// Of those that nobody looks at some hundred are asked for at a time; the others wait. What comes
/// is put away at the end of the turn, with all that came in it.
class Mirrors {
 public:
  struct Around {
    posix::Loop& loop;
    Pool& pool;
    FarSessions& far;
    LocalAttempts& attempts;
    PeerId self;
    std::string state_folder;
    std::uint64_t cap_bytes = std::uint64_t{1} << 30U;  ///< of an attempt on disk; >= 64 KiB
    std::size_t most_questions = 200;                   ///< at a time
    std::function<std::string(PeerId)> name_of;
    std::function<bool(PeerId)> is_up;  ///< linked
    std::function<bool(JobId)> is_attached;
    std::function<const ClusterState*()> state;  ///< null: there is none now
    std::function<void(const std::string&)> note;
  };
  explicit Mirrors(Around around);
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

  bool has(const Fence& attempt) const;
  /// Also of one that there is not.
  std::string folder_of(const Fence& attempt) const;
  /// As a keeper takes them.
  void follow(const wire::to_keeper::Follow& follow);
  void watch(const wire::to_keeper::Watch& watch);
  /// Removes the copy, here and from the attempts.
  void discard(const Fence& attempt);

 private:
  enum class Stage {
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
    std::deque<wire::Output> backlog;             ///< what the worker has told, not yet put away
    std::uint64_t taken_bytes = 0;                ///< put away, and not yet said to the worker
    std::optional<FarSessions::Number> question;
    std::optional<wire::AttemptOver> over;
    bool followed = false;  ///< by an attached client: nothing may be dropped
    bool watched = false;
    bool noted = false;
    bool reported = false;  ///< its end, by its worker: what is missing will come
    bool syncing = false;
    Duration patience;  ///< until it is asked for again
    posix::Timer again;
  };

  // Which there are.
  void add(const MirrorSubject& subject);
  void take_found(MirrorFolders::Found found);
  bool is_under_way(const Fence& fence) const;
  bool has_told_its_end(const ClusterState& state, const Copy& copy) const;
  void give_up(Copy& copy);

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
  void refused(Copy& copy);
  void break_off(Copy& copy, Duration patience);
  bool open(Copy& copy);
  bool put_away(Copy& copy);
  void tell_end(Copy& copy);
  void sync(Copy& copy);

  Around around_;
  MirrorFolders folders_;
  std::map<Fence, Copy> copies_;
  std::set<Fence> incomplete_;
  std::set<Fence> waiting_;
  std::size_t questions_ = 0;
  std::set<Fence> touched_;  ///< to be looked after at the end of the turn
  bool end_of_turn_due_ = false;
  Ticket ticket_;
};

}  // namespace gpl::peer
