#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/core/result.h"
#include "gpl/net/connection.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/keeper_message.h"

namespace gpl::peer {

/// What clients have the keeper do within running attempts, and who is told about it: input, and
/// commands of `gpl exec`.
class KeeperCalls {
 public:
  using Send = std::function<void(const wire::PeerToKeeper&)>;
  struct ExecTold {
    std::function<void(const wire::from_keeper::ExecGrew&)> grew;
    std::function<void(const Outcome&)> ended;
    std::function<void(std::uint64_t offset)> input_taken = {};  ///< of one that reads
  };
  /// How much has been taken. Nothing: the attempt is over, and another one may want it anew.
  using InputTold = std::function<void(std::optional<std::uint64_t> offset)>;

  explicit KeeperCalls(Send send) : send_(std::move(send)) {}

  /// Returns the exec's number.
  std::uint64_t exec(const Fence& attempt, std::vector<std::string> command, ExecTold told,
                     std::optional<wire::ExecReading> reading = {});
  void exec_taken(std::uint64_t exec, std::uint64_t bytes);
  void signal_exec(std::uint64_t exec, std::int32_t number);
  /// Nobody is told any more; the command is ended.
  void drop_exec(std::uint64_t exec);

  /// Who gives an attempt its input: one at a time, the last one counts.
  void input(const wire::to_keeper::Input& input, InputTold told);

  // What the keeper tells.
  void take(const wire::from_keeper::ExecGrew& grew);
  void take(const wire::from_keeper::ExecEnded& ended);
  void take(const wire::from_keeper::InputTaken& taken);
  void take(const wire::from_keeper::Ended& ended);
  /// Ends the calls of the attempts for which `is_lost` holds.
  void keeper_lost(const std::function<bool(const Fence&)>& is_lost);

 private:
  struct Exec {
    Fence attempt;
    ExecTold told;
  };

  Send send_;
  std::map<std::uint64_t, Exec> execs_;
  std::map<Fence, InputTold> inputs_;
  std::uint64_t last_exec_ = 0;
};

/// The life of a keeper of this instance (command::PeerUp): the same while all that an earlier one
/// had on disk is there, synced or not.
inline std::string life_of(const std::string& instance) {
  return instance.substr(0, instance.rfind(' '));
}

/// This process may open as many files as the system allows: a link, a session and a copied output
/// take one or more. The keeper and its jobs get back what this process began with.
void raise_open_files();

/// The peer's connection to its keeper: finds the one that runs, or starts one, and does so again
/// whenever it is gone. Earlier keepers, which are of other versions, only finish their attempts.
/// The link presents them all as one keeper, which lists everything again when any of them exits.
/// See "Generations" in docs/internals/keeper.md.
class KeeperLink {
 public:
  struct Told {
    std::function<void(wire::KeeperToPeer)> message;  ///< hellos are not told
    std::function<void(bool connected)> changed;
    std::function<void(const std::string&)> note;
  };

  /// `program`: what to run as `program keeper STATE_FOLDER [GENERATION]` when no keeper answers.
  /// `wants_cgroups`: the worker enforces limits.
  KeeperLink(posix::Loop& loop, std::string state_folder, std::string program, Told told,
             bool wants_cgroups = false);
  ~KeeperLink();
  KeeperLink(const KeeperLink&) = delete;
  KeeperLink& operator=(const KeeperLink&) = delete;

  void start();
  /// Dropped while not connected: who asks has to ask again when `changed` tells.
  void send(const wire::PeerToKeeper& message);
  bool connected() const { return hello_.has_value(); }
  /// What the keeper of this version said of itself; nothing while not connected.
  const std::optional<wire::KeeperHello>& hello() const { return hello_; }
  /// The oldest of the earlier keepers that still run.
  std::optional<RetiringKeeper> outdated() const;
  /// During `changed(false)`: whether the connection to this attempt's keeper has ended.
  bool has_lost(const Fence& attempt) const;
  /// Starts no other one when it is gone.
  void retire();

 private:
  using Generation = std::uint32_t;
  struct Keeper {
    std::optional<net::Connection> connection;
    std::optional<wire::KeeperHello> hello;
    // Of an earlier keeper:
    std::set<Fence> attempts;
    std::map<Fence, bool> live;               ///< true if the attempt has started
    std::optional<std::vector<Fence>> marks;  ///< set once its listing is complete
    std::vector<wire::KeeperToPeer> news;     ///< held back until the link is connected

    void send(const wire::PeerToKeeper& message);
    void give_back_unstarted();
    bool is_working() const;
  };
  enum class Recovery { none, requested, outdated };

  void advance();
  Result<std::vector<Generation>> dial_all();
  Status dial(Generation generation);
  void start_own();
  void become_connected();
  void take(Generation generation, std::string_view payload);
  void take_hello(Generation generation, const wire::KeeperHello& hello);
  void take_own(wire::KeeperToPeer message);
  void take_earlier(Keeper& keeper, wire::KeeperToPeer message);
  bool would_overlap(const AttemptOrder& order) const;
  std::optional<Generation> owner_of(const Fence& attempt) const;
  void lost(Generation generation, const std::string& why);
  void try_again();

  posix::Loop& loop_;
  std::string state_folder_;
  std::string program_;
  Told told_;
  bool wants_cgroups_;
  std::map<Generation, Keeper> keepers_;  ///< those with a connection
  std::optional<Generation> own_;         ///< the one that gets new attempts
  bool has_used_own_ = false;             ///< the link was connected through it
  Recovery recovery_ = Recovery::none;
  std::optional<wire::KeeperHello> hello_;
  posix::Timer timer_;
  int failures_ = 0;                    ///< since it was connected
  std::optional<Generation> starting_;  ///< a keeper was started there, in vain so far
  Moment start_deadline_;               ///< of that start
  int starts_ = 0;                      ///< of keepers, since one was connected
  bool retiring_ = false;
  bool strange_ = false;  ///< of another protocol
};

}  // namespace gpl::peer
