#include "peer/cluster/cluster.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <filesystem>
#include <string>

#include "mesh_scene.h"
#include "temporary_folder.h"

namespace gpl::peer {

TEST_SUITE("cluster") {

TEST_CASE("a peer that cannot record the epoch that two others announce stops with an error") {
  mesh_scene::Scene scene;
  const TemporaryFolder directory;
  MeshOptions options = scene.member(1).options;
  options.state_folder = directory.path();
  // A directory in place of the file makes the write fail, as a full disk does.
  std::filesystem::create_directories(options.state_folder + "/peer/joined-epoch");
  const LocalPeer local{*scene.loop, options.identity, options.state_folder};
  const auto opened = Cluster::open(local, options);
  REQUIRE(opened.ok());
  Cluster& cluster = *opened.value();
  REQUIRE(cluster.open_log([](const ClusterState&, Instant) { return Placements{}; }, 0).ok());

  // The handshakes advance in step, so both hellos arrive in one turn.
  for (const std::uint64_t id : {2U, 3U}) {
    mesh_scene::Member& recovered = scene.member(id);
    recovered.options.epoch = 1;
    recovered.start({mesh_scene::at_port(cluster.mesh().port())});
  }
  const posix::Timer limit =
      scene.loop->after(mesh_scene::give_up_after, [&] { scene.loop->stop(); });
  scene.loop->run();

  CHECK(cluster.failure().value_or(Error{}).message.find("joined-epoch") != std::string::npos);
}

}  // TEST_SUITE("cluster")

}  // namespace gpl::peer
