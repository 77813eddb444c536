#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "gpl/core/attempt.h"
#include "gpl/core/result.h"
#include "gpl/net/connection.h"
#include "gpl/net/dialer.h"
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
  void keeper_lost();

 private:
  Send send_;
  std::map<std::uint64_t, ExecTold> execs_;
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
/// whenever it is gone. A keeper of another release is used until it is idle, and then replaced.
class KeeperLink {
 public:
  struct Told {
    std::function<void(wire::KeeperToPeer)> message;  ///< hellos are not told
    std::function<void(bool connected)> changed;
    std::function<void(const std::string&)> note;
  };

  /// `program`: what to run as `program keeper STATE_FOLDER` when no keeper answers.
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
  /// What the keeper said of itself; nothing while not connected.
  const std::optional<wire::KeeperHello>& hello() const { return hello_; }
  /// The feature level agreed with the keeper that was connected last.
  FeatureLevel level() const { return level_; }
  /// The connected keeper, if it is of another release and will be replaced.
  std::optional<RetiringKeeper> outdated() const;
  /// Whether the keeper that was connected last can run jobs under other accounts.
  /// One of level 3 needs capabilities for that, and later ones ask the root helper.
  bool can_isolate() const { return level_ >= 4 || (is_privileged_ && level_ >= 3); }
  /// Starts no other one when it is gone.
  void retire();

 private:
  void dial();
  void dialled(Result<posix::Fd> socket);
  void adopt(posix::Fd socket);
  void take(std::string_view payload);
  void take_hello(const wire::KeeperHello& hello);
  void retire_if_idle(const wire::KeeperToPeer& news);
  void lost(const std::string& why);
  void try_again();

  posix::Loop& loop_;
  std::string state_folder_;
  std::string program_;
  Told told_;
  bool wants_cgroups_;
  std::optional<net::Dialer> dialer_;
  std::optional<net::Connection> connection_;
  std::optional<wire::KeeperHello> hello_;
  FeatureLevel level_ = first_feature_level;
  bool is_privileged_ = false;
  bool replacing_ = false;  ///< the keeper is of another release, or has capabilities
  /// While `replacing_`:
  struct Activity {
    std::set<Fence> running;
    bool listed = false;  ///< `running` is complete
    bool retired = false;
  } activity_;
  posix::Timer timer_;
  int failures_ = 0;                  ///< since it was connected
  std::optional<Moment> started_at_;  ///< when a keeper was last started, in vain so far
  Duration start_timeout_;            ///< of that start
  int starts_ = 0;                    ///< of keepers, since one was connected
  bool retiring_ = false;
  bool strange_ = false;  ///< of another protocol
};

}  // namespace gpl::peer
