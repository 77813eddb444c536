#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "gpl/net/splice.h"
#include "peer/cluster/links/mesh_base.h"
#include "peer/cluster/links/mesh_link.h"

namespace gpl::peer {

/// Joins the connections of two linked peers that cannot connect to each other, and copies their
/// encrypted bytes. Used on the loop's thread. The arguments must outlive it.
class RelayServer {
 public:
  static constexpr std::size_t max_passages = 1024;
  static constexpr std::size_t max_passages_per_peer = 256;

  RelayServer(MeshBase& mesh, const LinksByPeer& links) : mesh_(mesh), links_(links) {}

  /// Takes a connection with auth::Purpose::passage.
  void accept(net::SecureSocket socket);
  /// Responds to RelayStep::Kind::ask.
  void offer(MeshLink& asker, PeerId target) const;
  bool serves(PeerId peer) const;
  /// Closes the peer's passages, so that they never outlast its membership.
  void link_down(PeerId peer);
  void close() { passages_.clear(); }

 private:
  /// One connection until it is joined with another, and then both.
  struct Passage {
    PeerId from;
    PeerId to;  ///< PeerId{} until the header is complete
    posix::Fd socket;
    std::string header;
    posix::Watch readable;
    posix::Timer deadline;
    std::optional<net::Splice> splice;
  };

  MeshLink* direct_link(PeerId peer) const;
  void read_header(std::uint64_t number);
  void join(std::uint64_t responder, PeerId caller);

  MeshBase& mesh_;
  const LinksByPeer& links_;
  std::map<std::uint64_t, Passage> passages_;
  std::uint64_t last_number_ = 0;
};

}  // namespace gpl::peer
