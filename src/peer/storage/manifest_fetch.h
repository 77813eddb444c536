#pragma once

#include <functional>
#include <string>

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
  };
  /// Receives the encoded manifest. Code::busy: the peer is unreachable or silent. Code::not_found:
  /// it refused, or sent something else. It is called once, from the loop, and may destroy this.
  using Done = std::function<void(Result<std::string>)>;

  /// `timeout` applies to each piece.
  ManifestFetch(Dependencies deps, PeerId peer, ContentId tree, Duration timeout, Done done);
  ~ManifestFetch() { deps_.far.forget(request_); }
  ManifestFetch(const ManifestFetch&) = delete;
  ManifestFetch& operator=(const ManifestFetch&) = delete;

 private:
  void request_piece();
  void receive(const Result<wire::Answer>& response);
  void finish(Result<std::string> manifest);

  Dependencies deps_;
  PeerId peer_;
  ContentId tree_;
  Duration timeout_;
  Done done_;
  std::string received_;
  FarSessions::Number request_ = 0;
  posix::Timer timer_;
  Ticket ticket_;
};

}  // namespace gpl::peer
