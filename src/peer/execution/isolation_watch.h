#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "gpl/attempt/isolation.h"
#include "gpl/core/finding.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"

namespace gpl::peer {

/// Keeps checking that a system worker can run jobs under their owners' accounts. While it cannot,
/// its offer is closed, so that queued jobs wait instead of failing. Used on the loop's thread.
class IsolationWatch {
 public:
  /// `changed` is called after the first check, and whenever `problem` changes.
  IsolationWatch(const LocalPeer& local, Pool& pool, std::function<void()> changed)
      : local_(local), pool_(pool), changed_(std::move(changed)) {}

  /// Checks on the pool, unless a check is running. Call it every few seconds.
  void look();
  bool is_checked() const { return result_.has_value(); }
  /// Why no job can start, or "".
  std::string problem() const;
  /// For `gpl doctor`.
  Finding finding() const;

 private:
  const LocalPeer& local_;
  Pool& pool_;
  std::function<void()> changed_;
  std::optional<Result<attempt::IsolationSupport>> result_;
  Moment next_trial_;  ///< until then, only the account table is read
  bool is_checking_ = false;
  Ticket ticket_;
};

}  // namespace gpl::peer
