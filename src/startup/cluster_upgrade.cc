#include "startup/cluster_upgrade.h"

#include <map>
#include <optional>

#include "gpl/cli/output.h"
#include "gpl/client/cluster.h"
#include "gpl/core/short_list.h"
#include "gpl/wire/status_fields.h"

namespace gpl::startup {
namespace {

struct HostUpgrade {
  SetupHost* host = nullptr;
  std::optional<std::string> binary;  ///< nothing if only the peer is older than the host's gpl
};

/// Runs a command on the file that marks the host's peer as older than its binary. The versions
/// cannot show that for two builds of one release.
bool on_restart_mark(const RemoteInstallation& remote, const std::string& command) {
  return remote.host
      .run(std::string(R"sh(r="$HOME/)sh") + copy_records_directory + R"sh("; )sh" + command +
           R"sh( "$r/restart-$(uname -n)")sh")
      .ok();
}

/// A restart can cost the cluster voters for a moment. With a machine down they do not return.
Status await_rejoin(const SetupHost& host, std::uint32_t voters, const config::Folders& folders,
                    const client::Voice& voice) {
  const auto connected = client::need_cluster({false, host.url()}, folders, voice);
  if (!connected.ok()) return connected.error();
  client::Session& session = *connected.value();
  Result<wire::ClusterStatus> status = await_leader(session, host, voice);
  const posix::Timer deadline = session.loop().after(seconds(10), [] {});
  while (status.ok() && status.value().voters < voters && deadline.pending()) {
    session.loop().run_one(milliseconds(100));
    status = await_leader(session, host, voice);
  }
  return status.ok() ? success() : Status(status.error());
}

Status upgrade_host(const HostUpgrade& upgrade, std::uint32_t voters,
                    const config::Folders& folders, const client::Voice& voice) {
  RemoteInstallation& remote = upgrade.host->remote;
  if (upgrade.binary)
    if (Status copied = replace_program(remote, *upgrade.binary, voice); !copied.ok())
      return copied;
  if (const auto restarted = remote.run("worker restart"); !restarted.ok())
    return restarted.error();
  (void)on_restart_mark(remote, "rm -f");  // A mark that stays costs one more restart.
  if (Status rejoined = await_rejoin(*upgrade.host, voters, folders, voice); !rejoined.ok())
    return rejoined;
  voice.say("upgraded " + remote.host_name + " to gpl " + remote.version);
  return success();
}

}  // namespace

std::string format_older_peers(const wire::ClusterStatus& status) {
  std::map<std::string, std::vector<std::string>> by_version;
  for (const wire::PeerSummary& peer : status.peers)
    if (!*peer.is_ephemeral && is_reachable(peer) && is_older_version(*peer.version, GPL_VERSION))
      by_version[peer.version->empty() ? "0.1.0" : *peer.version].push_back(peer.view.name);
  std::vector<std::string> parts;
  parts.reserve(by_version.size());
  for (const auto& [version, names] : by_version)
    parts.push_back(short_list(names, "see gpl peers") +
                    (names.size() == 1 ? " runs gpl " : " run gpl ") + version);
  return printable(joined(parts, ", and "));
}

Status upgrade_hosts(std::vector<SetupHost>& hosts, const wire::ClusterStatus& status,
                     const std::vector<std::string>& binaries, const config::Folders& folders,
                     const client::Voice& voice) {
  // All hosts are examined first, because they may share one binary.
  std::vector<HostUpgrade> upgrades;
  for (SetupHost* host : in_order_of_maintenance(hosts, status)) {
    const RemoteInstallation& remote = host->remote;
    const auto binary = find_replacement(remote, binaries);
    if (!binary.ok() && binary.error().code != Code::unsupported) return binary.error();
    const wire::PeerSummary* peer = find_peer_in(status, host->own_peer);
    if (!binary.ok()) {
      cli::complain(binary.error().message);
    } else if (binary.value() || on_restart_mark(remote, "test -e") ||
               (peer != nullptr && is_older_version(*peer->version, remote.version))) {
      if (!on_restart_mark(remote, R"sh(mkdir -p "$r" && touch)sh"))
        return Error{Code::io, "nothing was upgraded, because ~/" +
                                   std::string(copy_records_directory) + " on " + remote.host_name +
                                   " is not writable"};
      upgrades.push_back({host, binary.value()});
    } else {
      voice.say(remote.host_name + " already runs gpl " + remote.version);
    }
  }
  if (const std::vector<std::string> others = peers_without_host(status, hosts); !others.empty())
    voice.complain("not upgrading " + short_list(others, "see 'gpl peers'") +
                   ": this command reaches no worker of your account there. If you have one, name "
                   "that host too");
  for (const HostUpgrade& upgrade : upgrades)
    if (const Status done = upgrade_host(upgrade, status.voters, folders, voice); !done.ok())
      return Error{Code::io, done.error().message + "\nthe upgrade has stopped at " +
                                 upgrade.host->remote.host_name +
                                 ". Running jobs continue. Correct the cause, and repeat this "
                                 "command"};
  return success();
}

}  // namespace gpl::startup
