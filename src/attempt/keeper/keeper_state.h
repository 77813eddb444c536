#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "attempt/attempt_folders.h"
#include "attempt/keeper/admission.h"
#include "attempt/keeper/background_sync.h"
#include "attempt/keeper/hiding_check.h"
#include "attempt/keeper/interpreters.h"
#include "attempt/keeper/keeper_journal.h"
#include "attempt/keeper/keeper_link.h"
#include "attempt/keeper/kept_attempt.h"
#include "attempt/keeper/kept_ends.h"
#include "attempt/keeper/private_copies.h"
#include "attempt/keeper/spare_room.h"
#include "gpl/attempt/guard_runner.h"
#include "gpl/attempt/keeper.h"
#include "gpl/attempt/temp_folder.h"
#include "gpl/core/held_attempts.h"
#include "gpl/net/listener.h"
#include "gpl/posix/loop.h"
#include "gpl/posix/signals.h"

namespace gpl::attempt {

/// Runs what its peer wants run, and tells it what becomes of that: in steps, one at the end of
/// each turn of the loop in which something happened.
class Keeper {
 public:
  Keeper(const KeeperOptions& options, KeeperBeginning beginning);
  Keeper(const Keeper&) = delete;
  ~Keeper();

  /// What the one before has left. An Error when that cannot be told: it would be run twice.
  Status take_over() { return ends_.take_over(); }
  /// Until nobody needs it: no attempt has begun, and it has no peer or one that retires it.
  /// Code::io when it cannot be reached.
  Status run();

 private:
  /// What the peer knows of an attempt's output.
  struct Watched {
    std::uint64_t out_bytes = 0;
    std::uint64_t err_bytes = 0;
  };

  // The steps.
  void stir();
  void step();
  void set_wake(Moment now);
  void step_attempts();
  void tell_growth();
  void tidy();
  Moment wake_at(Moment now) const;
  bool is_over(Moment now) const;
  void leave();

  void give_up_all();
  void give_up(KeptAttempt& run);

  // The peer.
  void accept(posix::Fd socket);
  wire::KeeperHello hello() const;
  void recover(const wire::to_keeper::Recover& request);
  void step_links();
  void tell_all();
  void tell(const wire::KeeperToPeer& message);
  void hang_up();
  void obey(const wire::PeerToKeeper& message);
  void take_copy_back(const wire::to_keeper::TakeCopy& taken);
  void end_attempt(const wire::to_keeper::End& end);
  void watch_output(const wire::to_keeper::Watch& watch);
  void follow_output(const wire::to_keeper::Follow& follow);
  void put_input(const wire::to_keeper::Input& input);
  void start_exec(const wire::to_keeper::Exec& exec);
  void signal_exec(const wire::to_keeper::ExecSignal& signal);
  KeptAttempt* find(const Fence& fence);
  AttemptExec* find_exec(std::uint64_t number);

  KeeperOptions options_;
  KeeperBeginning beginning_;
  posix::Loop& loop_;  ///< of the beginning
  std::optional<posix::Signals> signals_;
  std::optional<net::Listener> listener_;
  bool stirred_ = false;
  posix::Timer wake_;
  posix::Timer goes_on_;
  std::optional<Moment> wakes_at_;
  GuardFamily family_;
  BackgroundRemoval removal_;
  WriteSignals write_signals_{loop_};
  AttemptSite site_;
  BackgroundSync sync_{site_, beginning_.folders.descriptor()};
  Interpreters interpreters_{site_, beginning_.folders};
  HidingCheck hiding_check_{site_};
  PrivateCopies::Attempts attempts_;
  PrivateCopies copies_;
  std::optional<Moment> guards_end_at_;  ///< that have nothing to do
  HeldAttempts held_;
  KeptEnds ends_;
  Admission admission_;
  SpareRoom spare_room_{beginning_.folders.descriptor()};

  std::unique_ptr<KeeperLink> peer_;
  std::unique_ptr<KeeperLink> newcomer_;              ///< has yet to say hello
  Moment peer_expected_until_;                        ///< while there is none
  std::optional<wire::to_keeper::Recover> recovery_;  ///< waits for the journal to be idle
  std::map<Fence, Watched> watched_;
  std::map<Fence, std::uint64_t> input_told_;
  bool retiring_ = false;
  bool ending_ = false;
  bool shuts_down_with_peer_ = false;  ///< the peer still collects outcomes and recalls tasks
};

}  // namespace gpl::attempt
