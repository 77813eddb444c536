#include "client/run/placement_warnings.h"

#include <algorithm>

#include "gpl/core/text.h"

namespace gpl::client {

/// An unknown name is not an error, because that machine may have left or may join later.
void warn_of_placement(Session& session, const JobDescription& job, const Voice& voice) {
  if (job.requirement.exclude->empty()) return;
  const auto cluster = session.ask_for<wire::ClusterStatus>(wire::AskCluster{});
  if (!cluster.ok()) return;  // the submission reports that
  for (const std::string& name : *job.requirement.exclude)
    if (std::ranges::none_of(cluster.value().peers, [&](const wire::PeerSummary& peer) {
          return is_meant(name, peer.view);
        }))
      voice.complain("warning: --exclude: no peer is named " + in_quotes(name) +
                     ". See 'gpl peers'");
}

}  // namespace gpl::client
