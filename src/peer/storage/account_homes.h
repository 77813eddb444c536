#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "gpl/config/job_accounts.h"
#include "gpl/wire/client_message.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/replicated_state.h"

namespace gpl::peer {

/// Measures and clears the homes of the accounts that the system worker generates for jobs. Other
/// workers have none. Used on the loop's thread, from which the callbacks are called.
class AccountHomes {
 public:
  /// The response has one DiskUsage with only `homes` and `is_complete`, and any problems.
  using Done = std::function<void(wire::DataSets)>;

  AccountHomes(const LocalPeer& local, Pool& pool, ReplicatedState& replicated)
      : local_(local), pool_(pool), replicated_(replicated) {}
  ~AccountHomes() { *interrupted_ = true; }
  AccountHomes(const AccountHomes&) = delete;
  AccountHomes& operator=(const AccountHomes&) = delete;

  /// `deadline` is a time of posix::awake_clock.
  void measure(Instant deadline, const Done& done);
  /// Leaves a home alone while a job of its account is assigned to this machine.
  void clear(const wire::ClearHome& request, const Done& done);

 private:
  struct Home {
    config::ReservedHome place;
    std::string person;
  };
  /// Calls `done` itself after an error.
  void find(const Done& done, std::function<void(std::vector<Home>)> found);
  /// Returns a job of the home's account that is assigned here, or null.
  const JobRecord* find_user(const Home& home) const;

  const LocalPeer& local_;
  Pool& pool_;
  ReplicatedState& replicated_;
  std::shared_ptr<std::atomic<bool>> interrupted_ = std::make_shared<std::atomic<bool>>(false);
  Ticket ticket_;
};

}  // namespace gpl::peer
