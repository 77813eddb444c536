#pragma once

#include <functional>

#include "peer/base/pool.h"
#include "peer/results/copy_store.h"
#include "peer/results/mirrors.h"
#include "peer/storage/local_attempts.h"

namespace gpl::peer {

/// Copies of standard output and standard error, which Mirrors transfers and stores.
class OutputCopies : public CopyStore {
 public:
  struct Dependencies {
    PeerId self;
    Mirrors& mirrors;
    const LocalAttempts& attempts;
    std::function<bool(const Fence&)> is_watched;
    std::function<bool()> has_room;
  };

  explicit OutputCopies(Dependencies dependencies);

  Holding holding(const CopyItem& item, TaskId task) const override;
  bool is_saturated() const override;
  void fetch(const CopyItem& item, TaskId task, PeerId source) override;
  void cancel(JobId job) override { deps_.mirrors.cancel_background(job); }

 private:
  void mirror_changed(const MirrorSubject& subject, Mirrors::Change change);

  Dependencies deps_;
  Ticket ticket_;
};

}  // namespace gpl::peer
