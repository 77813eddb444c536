#include "gpl/peer/cluster_search.h"

#include <utility>

#include "gpl/auth/handshake.h"
#include "gpl/probe/machine.h"
#include "peer/cluster/links/mesh.h"

namespace gpl::peer {

ClusterSearch search_cluster(posix::Loop& loop, const auth::Key& key,
                             std::vector<net::PeerAddress> seeds, bool mdns,
                             std::function<void(FoundCluster)> found,
                             const std::function<void(const std::string&)>& note,
                             std::function<void(const Error&)> refused,
                             std::function<void(const net::PeerAddress&)> sighted) {
  MeshOptions options{{}, key, auth::draw_key_pair(), "", {}, std::move(seeds), mdns};
  options.identity.name = probe::host_name();
  Mesh::Told told;
  told.cluster = std::move(found);
  told.note = note;
  told.twin = std::move(refused);
  told.sighted = std::move(sighted);
  auto mesh = Mesh::open(loop, std::move(options), std::move(told));
  if (mesh.ok()) return std::move(mesh).value();
  note(mesh.error().message);
  return nullptr;
}

}  // namespace gpl::peer
