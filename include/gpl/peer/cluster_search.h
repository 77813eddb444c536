#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "gpl/auth/key.h"
#include "gpl/net/address.h"
#include "gpl/posix/loop.h"

namespace gpl::peer {

/// A cluster that was found: by one of its peers.
struct FoundCluster {
  std::uint64_t cluster = 0;
  net::PeerAddress seed;  ///< who answered
  std::string name;       ///< of that machine
};

/// Dropping it ends the search.
using ClusterSearch = std::shared_ptr<const void>;

/// Looks for peers that hold this key, at the seeds and by mDNS: a mesh that has no cluster yet. It
/// goes on until one is `found`, which is told once and may drop the search. `note`: who answers
/// but is not it (another key), or does not answer; once each reason. Requires the cluster key, not
/// one that was derived from it. `refused` is called if the cluster has retired the key. `sighted`
/// is called when mDNS shows a peer with the key, before any connection to it.
ClusterSearch search_cluster(posix::Loop& loop, const auth::Key& key,
                             std::vector<net::PeerAddress> seeds, bool mdns,
                             std::function<void(FoundCluster)> found,
                             const std::function<void(const std::string&)>& note,
                             std::function<void(const Error&)> refused = {},
                             std::function<void(const net::PeerAddress&)> sighted = {});

}  // namespace gpl::peer
