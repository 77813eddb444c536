#pragma once

#include <deque>
#include <functional>
#include <string>

#include "gpl/artifact/chunk_store.h"
#include "gpl/core/requirement.h"
#include "gpl/posix/loop.h"
#include "peer/base/pool.h"
#include "peer/cluster/links/far_sessions.h"

namespace gpl::peer {

/// Fetches the manifest of a tree from one peer, and checks it against the tree's hash. The log has
/// only hashes, so a manifest also proves that the peer knows the tree. Used on the loop's thread.
/// Destroying it cancels the fetch.
class ManifestFetch {
 public:
  struct Dependencies {
    posix::Loop& loop;
    Pool& pool;
    FarSessions& far;
    /// If set, the pages that this store lacks are fetched too. A proof needs only the root.
    const artifact::ChunkStore* store = nullptr;
  };
  /// Receives the encoded manifest. Code::busy: the peer is unreachable or silent. Code::not_found:
  /// it refused, or sent something else. It is called once, from the loop, and may destroy this.
  using Done = std::function<void(Result<artifact::EncodedTree>)>;

  /// `timeout` applies to each piece.
  ManifestFetch(Dependencies deps, PeerId peer, ContentId tree, Duration timeout, Done done);
  ~ManifestFetch() { deps_.far.forget(request_); }
  ManifestFetch(const ManifestFetch&) = delete;
  ManifestFetch& operator=(const ManifestFetch&) = delete;

 private:
  void request(wire::Question question, void (ManifestFetch::*receive)(wire::Answer&));
  void receive_root(wire::Answer& response);
  void request_pages();
  void receive_pages(wire::Answer& response);
  void finish(Result<artifact::EncodedTree> manifest);

  Dependencies deps_;
  PeerId peer_;
  ContentId tree_;
  Duration timeout_;
  Done done_;
  artifact::EncodedTree received_;
  std::deque<artifact::PageRef> lacking_;
  FarSessions::Number request_ = 0;
  posix::Timer timer_;
  Ticket ticket_;
};

}  // namespace gpl::peer
