#pragma once

#include <functional>
#include <memory>

#include "gpl/core/id.h"
#include "gpl/core/time.h"
#include "gpl/transfer/download.h"
#include "gpl/transfer/download_target.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/links/far_sessions.h"
#include "peer/cluster/peer_names.h"
#include "peer/results/result_reader.h"
#include "peer/results/shared_fetches.h"

namespace gpl::peer {

/// A transfer::Download into this peer, from other peers or from its own stored results. The object
/// lives on the loop's thread, and destroying it cancels the download. The pool may use the target
/// for a moment longer.
class ResultDownload {
 public:
  struct Dependencies {
    const LocalPeer& local;
    Pool& pool;
    FarSessions& bulk;
    PeerNames& names;
    ResultReader& reader;
    SharedFetches& fetches;
    const artifact::ChunkStore& store;
  };

  /// Starts at once. `done` is called once, later, and may destroy the download.
  ResultDownload(const Dependencies& dependencies, JobId job, transfer::Files files,
                 std::shared_ptr<transfer::DownloadTarget> target, Duration holder_timeout,
                 std::function<void(transfer::Failures)> done, bool is_source = false);

 private:
  void request(wire::FetchChunks fetch, transfer::Download::Response respond);

  Dependencies deps_;
  bool is_source_;  ///< the files are those that the job was submitted with
  Ticket ticket_;
  transfer::Download download_;
};

}  // namespace gpl::peer
