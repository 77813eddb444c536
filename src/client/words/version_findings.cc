#include "gpl/client/version_findings.h"

#include <map>

#include "gpl/core/releases.h"
#include "gpl/core/short_list.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

Finding cluster_versions(const wire::ClusterStatus& cluster) {
  std::map<std::string, std::vector<std::string>> by_version;
  std::vector<std::string> limited;
  bool is_above_limit = false;
  for (const wire::PeerSummary& peer : cluster.peers) {
    by_version[*peer.version].push_back(peer.view.name);
    if (*peer.feature_level < level_of_release(*peer.version).value_or(newest_feature_level))
      limited.push_back(peer.view.name);
    if (*peer.feature_level < *cluster.feature_level) is_above_limit = true;
  }
  const std::string level = "feature level " + std::to_string(*cluster.feature_level);
  if (by_version.size() == 1) {
    std::string text = "gpl " + by_version.begin()->first + " on " +
                       counted(cluster.peers.size(), "peer") + ", " + level;
    if (!limited.empty())
      text += " (max_feature_level is set on " + short_list(limited) +
              (is_above_limit ? ", but cannot lower it)" : ")");
    return {Finding::Level::ok, "versions", text};
  }
  std::vector<std::string> groups;
  groups.reserve(by_version.size());
  for (const auto& [version, names] : by_version)
    groups.push_back((version.empty() ? "an unknown version" : "gpl " + version) + " on " +
                     short_list(names, "see gpl peers"));
  std::string text =
      "mixed cluster at " + level + ": " + joined(groups, "; ") +
      ". Install the newest version on each machine and run 'gpl worker restart' there";
  if (by_version.contains(""))
    text +=
        ". An unreachable machine holds the level back until it is upgraded, or removed with "
        "'gpl peers forget'";
  return {Finding::Level::warn, "versions", text};
}

}  // namespace

std::vector<Finding> version_findings(const std::string& installed, const std::string& worker,
                                      const wire::ClusterStatus& cluster) {
  std::vector<Finding> findings;
  if (installed != worker)
    findings.push_back({Finding::Level::warn, "worker",
                        "the worker runs gpl " + worker + ", but this command is gpl " + installed +
                            ". Run 'gpl worker restart' to switch the worker to it"});
  // A worker of gpl 0.1.0 reports neither the level nor the versions of its peers.
  if (!cluster.feature_level.is_default() && !cluster.peers.empty())
    findings.push_back(cluster_versions(cluster));
  return findings;
}

}  // namespace gpl::client
