#include "gpl/client/version_findings.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

namespace gpl::client::versions {

TEST_SUITE("version findings") {

namespace {

wire::PeerSummary peer_at(const char* name, const char* version, FeatureLevel level) {
  wire::PeerSummary peer;
  peer.view.name = name;
  peer.version = version;
  peer.feature_level = level;
  return peer;
}

}  // namespace

TEST_CASE("a mixed cluster is a warning that names the machines of each version") {
  wire::ClusterStatus cluster;
  cluster.feature_level = 1;
  cluster.peers = {peer_at("lab1", "0.2.0", 3), peer_at("lab2", "0.1.0", 1),
                   peer_at("lab3", "0.1.0", 1), peer_at("away", "", 1)};
  const std::vector<Finding> found = version_findings("0.2.0", "0.2.0", cluster);
  REQUIRE(found.size() == 1);
  CHECK(found[0].level == Finding::Level::warn);
  CHECK(found[0].text.starts_with(
      "mixed cluster at feature level 1: an unknown version on away; gpl 0.1.0 on lab2 and lab3; "
      "gpl 0.2.0 on lab1. "));
  CHECK(found[0].text.ends_with("'gpl peers forget'"));
}

TEST_CASE("a peer counts as limited only below the level of its own release") {
  const auto text_at = [](FeatureLevel cluster_level, FeatureLevel offered) {
    wire::ClusterStatus cluster;
    cluster.feature_level = cluster_level;
    cluster.peers = {peer_at("lab1", "0.2.0", offered)};
    return version_findings("0.3.0", "0.2.0", cluster).back().text;
  };
  CHECK(text_at(3, 3) == "gpl 0.2.0 on 1 peer, feature level 3");
  CHECK(text_at(1, 1).ends_with("(max_feature_level is set on lab1)"));
  CHECK(text_at(3, 1).ends_with("(max_feature_level is set on lab1, but cannot lower it)"));
}

TEST_CASE("a worker of another version than the command is a warning") {
  const std::vector<Finding> found = version_findings("0.2.0", "0.1.0", {});
  REQUIRE(found.size() == 1);
  CHECK(found[0].level == Finding::Level::warn);
  CHECK(found[0].text.find("gpl worker restart") != std::string::npos);
}

}  // TEST_SUITE("version findings")

}  // namespace gpl::client::versions
