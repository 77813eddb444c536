#include "gpl/client/version_findings.h"

#include <map>

#include "gpl/core/short_list.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

Finding cluster_versions(const wire::ClusterStatus& cluster) {
  std::map<std::string, std::vector<std::string>> by_version;
  for (const wire::PeerSummary& peer : cluster.peers)
    by_version[*peer.version].push_back(peer.view.name);
  if (by_version.size() == 1)
    return {Finding::Level::ok, "versions",
            "gpl " + by_version.begin()->first + " on " + counted(cluster.peers.size(), "peer")};
  std::vector<std::string> groups;
  groups.reserve(by_version.size());
  for (const auto& [version, names] : by_version)
    groups.push_back((version.empty() ? "an unknown version" : "gpl " + version) + " on " +
                     short_list(names, "see gpl peers"));
  return {Finding::Level::warn, "versions",
          joined(groups, "; ") +
              ". Install the newest version on each machine and run 'gpl worker restart' there"};
}

}  // namespace

std::vector<Finding> version_findings(const std::string& installed, const std::string& worker,
                                      const wire::ClusterStatus& cluster) {
  std::vector<Finding> findings;
  if (installed != worker)
    findings.push_back({Finding::Level::warn, "worker",
                        "the worker runs gpl " + worker + ", but this command is gpl " + installed +
                            ". Run 'gpl worker restart' to switch the worker to it"});
  if (!cluster.peers.empty()) findings.push_back(cluster_versions(cluster));
  return findings;
}

}  // namespace gpl::client
