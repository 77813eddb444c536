#pragma once

#include <cstdint>

#include "gpl/core/attempt.h"
#include "gpl/core/copies.h"
#include "gpl/core/id.h"
#include "peer/base/event.h"

namespace gpl::peer {

/// One task's part of an item, and the peer from which it is fetched.
struct CopyFetch {
  JobId job;
  CopyKind kind = CopyKind::output;
  Fence attempt;
  PeerId source;
  friend auto operator<=>(const CopyFetch&, const CopyFetch&) = default;
};

enum class CopyFailure : std::uint8_t {
  refused,      ///< the source cannot provide it
  interrupted,  ///< the source became unreachable, or is busy
  no_room,
};

/// Stores the copies of some kinds of items for the Replicator. Used on the loop's thread.
class CopyStore {
 public:
  CopyStore() = default;
  CopyStore(const CopyStore&) = delete;
  CopyStore& operator=(const CopyStore&) = delete;
  virtual ~CopyStore() = default;

  virtual Holding holding(const CopyItem& item, TaskId task) const = 0;
  /// Whether further fetches should wait until one of the events has been published.
  virtual bool is_saturated() const = 0;
  /// One of the events follows, unless the job is cancelled. It may be published within the call.
  virtual void fetch(const CopyItem& item, TaskId task, PeerId source) = 0;
  /// Abandons the job's fetches.
  virtual void cancel(JobId job) = 0;

  /// What this peer holds of these tasks has changed. Subscribers must not call the store.
  Event<JobId, TaskRange> changed;
  Event<const CopyFetch&, CopyFailure> failed;
};

}  // namespace gpl::peer
