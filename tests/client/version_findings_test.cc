#include "gpl/client/version_findings.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

namespace gpl::client::versions {

TEST_SUITE("version findings") {

namespace {

wire::PeerSummary peer_at(const char* name, const char* version) {
  wire::PeerSummary peer;
  peer.view.name = name;
  peer.version = version;
  return peer;
}

}  // namespace

TEST_CASE("a mixed cluster is a warning that names the machines of each version") {
  wire::ClusterStatus cluster;
  cluster.peers = {peer_at("lab1", "0.5.1"), peer_at("lab2", "0.5.0"), peer_at("lab3", "0.5.0"),
                   peer_at("away", "")};
  const std::vector<Finding> found = version_findings("0.5.1", "0.5.1", cluster);
  REQUIRE(found.size() == 1);
  CHECK(found[0].level == Finding::Level::warn);
  CHECK(found[0].text.starts_with(
      "an unknown version on away; gpl 0.5.0 on lab2 and lab3; gpl 0.5.1 on lab1. "));
}

TEST_CASE("a worker of another version than the command is a warning") {
  const std::vector<Finding> found = version_findings("0.5.1", "0.5.0", {});
  REQUIRE(found.size() == 1);
  CHECK(found[0].level == Finding::Level::warn);
  CHECK(found[0].text.find("gpl worker restart") != std::string::npos);
}

}  // TEST_SUITE("version findings")

}  // namespace gpl::client::versions
