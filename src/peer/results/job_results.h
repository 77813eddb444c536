#pragma once

#include "peer/base/local_peer.h"
#include "peer/cluster/cluster.h"
#include "peer/results/loose_files.h"
#include "peer/results/result_download.h"
#include "peer/results/result_reader.h"
#include "peer/results/result_search.h"
#include "peer/results/result_store.h"
#include "peer/storage/storage.h"

namespace gpl::peer {

/// Owns the output files on this peer, and the means to find and download those of other peers.
/// Used on the loop's thread. It must outlive Execution.
class JobResults {
 public:
  JobResults(const LocalPeer& local, Cluster& cluster, Storage& storage);
  JobResults(const JobResults&) = delete;
  JobResults& operator=(const JobResults&) = delete;

  /// Finds the files of earlier processes (blocking). Unreadable ones are only logged.
  void restore();

  ResultStore& store() { return store_; }
  ResultReader& reader() { return reader_; }
  const ResultSearch::Dependencies& search_dependencies() const { return search_dependencies_; }
  const ResultDownload::Dependencies& download_dependencies() const {
    return download_dependencies_;
  }
  const LooseFileSources& loose_file_sources() const { return loose_file_sources_; }

 private:
  const LocalPeer& local_;
  ResultStore store_;
  ResultReader reader_;
  SharedFetches fetches_;
  ResultSearch::Dependencies search_dependencies_;
  ResultDownload::Dependencies download_dependencies_;
  LooseFileSources loose_file_sources_;
};

}  // namespace gpl::peer
