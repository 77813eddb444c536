#pragma once

#include <functional>
#include <string>
#include <vector>

#include "gpl/core/job.h"
#include "peer/base/pool.h"

namespace gpl::peer {

/// Remembers who has uploaded which tree, so that a submission can be repeated on a new connection,
/// also after a restart of this peer. The record is STATE/peer/uploads, a hash table of fixed size
/// in which a new entry replaces an old one. It is never synced: a lost entry costs a refusal,
/// after which the client uploads again. Used on the loop's thread; the pool must outlive it.
class RecentUploads {
 public:
  RecentUploads(Pool& pool, const std::string& state_folder)
      : path_(state_folder + "/peer/uploads"), strand_(pool) {}

  void add(const Submitter& uploader, const ContentId& tree);
  void has_all(const Submitter& uploader, const std::vector<ContentId>& trees,
               std::function<void(bool)> done);

 private:
  std::string path_;
  Strand strand_;
};

}  // namespace gpl::peer
