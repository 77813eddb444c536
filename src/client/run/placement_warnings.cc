#include "client/run/placement_warnings.h"

#include <algorithm>

#include "gpl/core/text.h"

namespace gpl::client {

/// An unknown name is not an error, because that machine may have left or may join later.
static void warn_of_unknown_exclusions(Session& session, const Requirement& requirement,
                                       const Voice& voice) {
  std::vector<std::string> of_script;
  if (*requirement.hosts) of_script = (*requirement.hosts)->excluded;
  if (requirement.exclude->empty() && of_script.empty()) return;
  const auto cluster = session.ask_for<wire::ClusterStatus>(wire::AskCluster{});
  if (!cluster.ok()) return;  // the submission reports that
  const auto is_known = [&](const std::string& name) {
    return std::ranges::any_of(cluster.value().peers, [&](const wire::PeerSummary& peer) {
      return is_meant(name, peer.view);
    });
  };
  const auto warn = [&](const std::string& names) {
    voice.say("warning: --exclude: no peer is named " + names + ". See 'gpl peers'");
  };
  for (const std::string& name : *requirement.exclude)
    if (!is_known(name)) warn(in_quotes(name));
  std::erase_if(of_script, is_known);
  if (!of_script.empty())
    warn(in_quotes(of_script.front()) +
         (of_script.size() > 1 ? " (and " + std::to_string(of_script.size() - 1) + " more)" : ""));
}

void warn_of_placement(Session& session, const JobDescription& job, const Voice& voice) {
  warn_of_unknown_exclusions(session, job.requirement, voice);
}

}  // namespace gpl::client
