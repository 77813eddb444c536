#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gpl/posix/loop.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/links/far_sessions.h"
#include "peer/results/copy_store.h"
#include "peer/results/mirrors.h"
#include "peer/storage/local_attempts.h"

namespace gpl::peer {

/// Fetches the standard output and standard error of ended attempts. A copy goes to Mirrors once it
/// is complete and durable, and is abandoned on any failure.
class OutputCopies : public CopyStore {
 public:
  struct Dependencies {
    PeerId self;
    posix::Loop& loop;
    FarSessions& far;
    Mirrors& mirrors;
    const LocalAttempts& attempts;
    std::function<bool(PeerId)> is_linked;
    std::function<bool(const Fence&)> is_watched;
    /// Whether this many more bytes may be stored. Only the disk's reserve limits adopted copies.
    std::function<bool(std::uint64_t bytes, bool is_adopted)> has_room;
    std::function<void(const std::string&)> note;
  };

  OutputCopies(Dependencies dependencies, ClusterEvents& events);
  ~OutputCopies() override;

  Holding holding(const CopyItem& item, TaskId task) const override;
  bool is_saturated() const override;
  void fetch(const CopyItem& item, TaskId task, PeerId source) override;
  void cancel(JobId job) override;

  /// Returns true if the output of an ephemeral worker's attempt is here, and intact. Otherwise
  /// fetches or completes it without delay, and `adopted` follows. `bytes` is its size.
  bool adopt(const MirrorSubject& subject, std::uint64_t bytes);
  /// A copy has become intact, or has failed to. Subscribers must not call this object.
  Event<const MirrorSubject&, const Status&> adopted;

 private:
  struct Transfer;
  /// Transfers that share a limit on requests. Second copies have one queue together, and each
  /// ephemeral worker has its own, so that a slow one delays no other's outcomes.
  struct Queue {
    std::set<Fence> waiting;
    std::size_t load = 0;  ///< of the open requests
  };

  /// The transfers from one source that may be records. The others then move to their Queue.
  struct RecordQueue {
    std::set<Fence> waiting;
    std::set<Fence> requested;
    std::optional<FarSessions::Number> request;
  };

  Transfer& enqueue(const MirrorSubject& subject, PeerId source);
  Queue& queue_of(const Transfer& transfer);
  void schedule_step();
  void step();
  void request_records(PeerId source, RecordQueue& queue);
  void receive_records(PeerId source, Result<wire::Answer> answer);
  void request(Transfer& transfer);
  void end_request(Transfer& transfer);
  void receive(const Fence& attempt, Result<wire::Answer> answer);
  /// Returns false if the transfer has failed, and is gone.
  bool write_buffered(Transfer& transfer);
  void sync(Transfer& transfer);
  void synced(const MirrorSubject& subject, const Result<MirrorFolders::Sizes>& sizes);
  /// Without a failure, the transfer counts as cancelled.
  void abandon(Fence attempt, std::optional<CopyFailure> failure);
  void abandon_jobs(const std::function<bool(const MirrorSubject&)>& is_unwanted);
  void mirror_changed(const MirrorSubject& subject, Mirrors::Change change);

  Dependencies deps_;
  std::map<Fence, std::unique_ptr<Transfer>> transfers_;
  std::map<PeerId, Queue> queues_;
  std::map<PeerId, RecordQueue> record_queues_;
  std::set<Fence> received_;  ///< since the last step
  bool is_step_due_ = false;
  Ticket ticket_;
};

}  // namespace gpl::peer
