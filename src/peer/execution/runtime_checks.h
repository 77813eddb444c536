#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "gpl/config/runtime_choice.h"
#include "gpl/posix/loop.h"
#include "gpl/probe/runtime_check.h"
#include "peer/base/pool.h"

namespace gpl::peer {

/// Tests this machine's container runtimes on the pool, so that the worker starts without waiting
/// for them. One that has failed is tested again at growing intervals. Used on the loop's thread.
class RuntimeChecks {
 public:
  RuntimeChecks(posix::Loop& loop, Pool& pool, std::function<void()> changed)
      : loop_(loop), pool_(pool), changed_(std::move(changed)) {}
  RuntimeChecks(const RuntimeChecks&) = delete;
  RuntimeChecks& operator=(const RuntimeChecks&) = delete;
  ~RuntimeChecks() { *given_up_ = true; }

  /// Returns false if the choice is the same as before.
  bool set_choice(config::RuntimeChoice choice);

  /// Sets the host's runtimes. An untested one is included, so that jobs for it are not refused.
  void describe(HostFacts& host) const;
  bool is_tested(ContainerRuntime runtime) const { return results_.contains(runtime); }
  std::vector<Finding> findings() const;

 private:
  void check(ContainerRuntime runtime);

  posix::Loop& loop_;
  Pool& pool_;
  std::function<void()> changed_;
  config::RuntimeChoice choice_;
  std::map<ContainerRuntime, probe::RuntimeCheck> results_;
  struct Retry {
    Duration delay = seconds(5);
    posix::Timer timer;
  };
  std::map<ContainerRuntime, Retry> retries_;  ///< has every runtime whose test has started
  std::shared_ptr<std::atomic<bool>> given_up_ = std::make_shared<std::atomic<bool>>(false);
  Ticket ticket_;
};

}  // namespace gpl::peer
