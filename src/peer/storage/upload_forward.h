#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "gpl/artifact/chunk.h"
#include "peer/base/pool.h"
#include "peer/cluster/links/far_sessions.h"

namespace gpl::peer {

/// Uploads chunks to another peer while a client uploads them to this one. It skips those for
/// which the target is too slow, and stops at the first error, because the target's TreePull
/// fetches whatever is missing. It commits no tree, so the target pins nothing. Its connection
/// closes with it. For the loop's thread.
class UploadForward {
 public:
  /// The target takes chunks only while it has `tree_bytes` to spare. `is_worker`: it will probably
  /// run the job.
  UploadForward(posix::Loop& loop, Pool& pool, FarSessions::Connect connect, PeerId target,
                std::uint64_t tree_bytes, bool is_worker)
      : pool_(pool),
        target_(target),
        tree_bytes_(tree_bytes),
        is_worker_(is_worker),
        far_(loop, std::move(connect), seconds(60)) {}

  /// One bundle, which is not empty.
  struct Item {
    std::shared_ptr<const std::vector<artifact::Chunk>> chunks;
    std::optional<artifact::FilePosition> position;
  };
  void add(Item item);
  /// Only the chunks that are on their way are still sent.
  void stop();

 private:
  void fill();
  void query(std::vector<ContentId> ids,
             std::function<void(const std::vector<ContentId>&)> missing);
  void send(const Item& item, const std::vector<ContentId>& missing);
  void finish_item();

  Pool& pool_;
  PeerId target_;
  std::uint64_t tree_bytes_;
  bool is_worker_;
  FarSessions far_;
  std::deque<Item> waiting_;
  std::size_t in_flight_ = 0;
  /// The pull may fetch the chunks in flight again, so a slow link gets few of them.
  std::size_t window_ = 1;
  bool is_stopped_ = false;
  Ticket ticket_;
};

}  // namespace gpl::peer
