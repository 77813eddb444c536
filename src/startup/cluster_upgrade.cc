#include "startup/cluster_upgrade.h"

#include <algorithm>
#include <format>
#include <future>
#include <map>
#include <optional>

#include "gpl/client/cluster.h"
#include "gpl/core/short_list.h"

namespace gpl::startup {
namespace {

struct HostUpgrade {
  SetupHost host;
  std::optional<RemoteInstallation> staged = {};  ///< nothing if the host's binary stays
  bool changes_protocol = false;                  ///< of its running peer
  bool restarts = false;
};

/// Runs a command on the file that marks the host's peer as older than its binary. The versions
/// cannot show that for two builds of one release.
Result<std::string> on_restart_mark(const RemoteInstallation& remote, const std::string& command) {
  return remote.host.run(std::string(R"sh(r="$HOME/)sh") + copy_records_directory + R"sh("; )sh" +
                         command + R"sh( "$r/restart-$(uname -n)")sh");
}

class ClusterUpgrade {
 public:
  ClusterUpgrade(const std::vector<std::string>& binaries, const config::Folders& folders,
                 const client::Voice& voice)
      : binaries_(binaries), folders_(folders), voice_(voice) {}

  Status run(const std::vector<client::SshAddress>& addresses) {
    std::vector<std::string> obstacles;
    for (const client::SshAddress& address : addresses)
      if (const Status ready = check(address); !ready.ok())
        obstacles.push_back(ready.error().message);
    if (obstacles.empty())
      if (const Status whole = check_other_peers(); !whole.ok())
        obstacles.push_back(whole.error().message);
    if (!obstacles.empty()) {
      for (const HostUpgrade& each : upgrades_)
        if (each.staged) discard_staged(*each.staged);
      return Error{Code::busy, joined(obstacles, "\n") + "\nnothing was upgraded"};
    }
    Status done = install();
    if (done.ok()) done = restart();
    if (done.ok()) return check_system_workers();
    return Error{Code::io, done.error().message +
                               "\nthe upgrade is incomplete. Running jobs continue. Correct the "
                               "cause, and repeat this command"};
  }

 private:
  Status check(const client::SshAddress& address) {
    const Result<client::SshHost> ssh = client::SshHost::configure(address, folders_.state);
    const auto remote = ssh.ok() ? find_installed(ssh.value()) : ssh.error();
    if (!remote.ok())
      return Error{remote.error().code,
                   remote.error().message + "\nto upgrade without " + address.host +
                       ", name the other hosts. It cannot rejoin until it is upgraded too"};
    if (remote.value().program.empty()) return success();
    Result<SetupHost> host = inspect_host(remote.value());
    if (!host.ok()) return host.error();
    // Two addresses may name one machine.
    if (host.value().own_peer != PeerId{} && has_host_of(host.value().own_peer)) return success();
    const auto binary = find_replacement(remote.value(), binaries_);
    // A host without a peer can still get a second gpl when it joins.
    if (!binary.ok()) return host.value().has_peer ? binary.error() : success();
    HostUpgrade& upgrade = upgrades_.emplace_back(std::move(host).value());
    if (binary.value()) {
      Result<RemoteInstallation> staged = stage_program(remote.value(), *binary.value(), voice_);
      if (!staged.ok()) return staged.error();
      upgrade.staged = std::move(staged).value();
    }
    return upgrade.host.has_peer ? check_peer(upgrade) : success();
  }

  Status check_peer(HostUpgrade& upgrade) {
    const RemoteInstallation& remote = upgrade.host.remote;
    if (remote.run("ssh-relay").ok()) {
      const client::Voice quiet(true);
      const auto session = client::need_cluster({false, upgrade.host.url()}, folders_, quiet);
      upgrade.changes_protocol = !session.ok() && session.error().code == Code::unsupported;
      upgrade.restarts = upgrade.host.own_peer != PeerId{} &&
                         (upgrade.staged || !session.ok() ||
                          is_older_version(session.value()->peer_version(), remote.version) ||
                          on_restart_mark(remote, "test -e").ok());
    }
    if (upgrade.host.own_peer == PeerId{}) return success();
    const Result<std::string> report = upgrade.staged.value_or(remote).run(
        "__service check-upgrade " +
        (upgrade.changes_protocol ? shell_words({remote.program}) : ""));
    if (!report.ok()) return report.error();
    for (const std::string_view line : split(report.value(), '\n'))
      if (const auto fields = split(line, ' '); fields.size() >= 3 && fields[0] == "peer")
        old_peers_[PeerId{number_in<std::uint64_t>(fields[1], 16).value_or(0)}] = fields[2];
    return success();
  }

  bool has_host_of(PeerId peer) const {
    return std::ranges::any_of(upgrades_,
                               [&](const auto& each) { return each.host.own_peer == peer; });
  }

  Status check_other_peers() const {
    std::vector<std::string> others;
    for (const auto& [id, name] : old_peers_)
      if (!has_host_of(id) && std::ranges::none_of(upgrades_, [&](const HostUpgrade& each) {
            return each.host.own_peer == PeerId{} && each.host.has_peer &&
                   each.host.remote.host_name == name;
          }))
        others.push_back(printable(name));
    if (others.empty()) return success();
    return Error{Code::busy,
                 short_list(others) +
                     " would lose contact with the cluster. Name each host that has a worker of "
                     "your account. Stop other workers first. For those of a pool, run 'gpl pool "
                     "pause' with the cluster's version of gpl, and wait until they have left"};
  }

  /// All marks come first, because hosts may share one binary.
  Status install() {
    for (const HostUpgrade& each : upgrades_)
      if (each.restarts)
        if (const auto marked = on_restart_mark(each.host.remote, R"sh(mkdir -p "$r" && touch)sh");
            !marked.ok())
          return Error{Code::io, each.host.remote.attributed(marked.error().message)};
    for (HostUpgrade& each : upgrades_) {
      if (!each.staged) continue;
      Result<RemoteInstallation> installed = install_staged(*each.staged);
      if (!installed.ok()) return installed.error();
      each.host.remote = std::move(installed).value();
    }
    return success();
  }

  /// The restarts overlap, because a replica is replaced after 20 seconds without contact.
  Status restart() const {
    std::vector<std::pair<const RemoteInstallation*, std::future<Result<std::string>>>> restarts;
    for (const HostUpgrade& each : upgrades_) {
      const RemoteInstallation* remote = &each.host.remote;
      if (each.restarts)
        restarts.emplace_back(remote, std::async(std::launch::async, [remote] {
                                return remote->run("worker restart");
                              }));
      else if (each.host.has_peer && !each.staged && !each.changes_protocol)
        voice_.say(remote->host_name + " already runs gpl " + remote->version);
    }
    std::vector<std::string> failures;
    for (auto& [remote, restarted] : restarts) {
      if (const Result<std::string> output = restarted.get(); !output.ok()) {
        failures.push_back(output.error().message);
        continue;
      }
      (void)on_restart_mark(*remote, "rm -f");  // A mark that stays costs one more restart.
      voice_.say("upgraded " + remote->host_name + " to gpl " + remote->version);
    }
    return failures.empty() ? success() : Error{Code::io, joined(failures, "\n")};
  }

  Status check_system_workers() const {
    std::vector<std::string> names;
    for (const HostUpgrade& each : upgrades_)
      if (each.changes_protocol && !each.restarts) names.push_back(each.host.remote.host_name);
    if (names.empty()) return success();
    return Error{Code::busy,
                 std::format("the upgrade is incomplete, because only root can restart a system "
                             "worker. Run 'sudo systemctl restart gpl-worker' on {} now, together",
                             in_words(names))};
  }

  const std::vector<std::string>& binaries_;
  const config::Folders& folders_;
  const client::Voice& voice_;
  std::vector<HostUpgrade> upgrades_;
  std::map<PeerId, std::string> old_peers_;  ///< the reachable ones with another protocol
};

}  // namespace

std::string format_older_peers(const wire::ClusterStatus& status) {
  std::map<std::string, std::vector<std::string>> by_version;
  for (const wire::PeerSummary& peer : status.peers)
    if (!*peer.is_ephemeral && is_reachable(peer) && is_older_version(*peer.version, GPL_VERSION))
      by_version[*peer.version].push_back(peer.view.name);
  std::vector<std::string> parts;
  parts.reserve(by_version.size());
  for (const auto& [version, names] : by_version)
    parts.push_back(short_list(names, "see gpl peers") +
                    (names.size() == 1 ? " runs gpl " : " run gpl ") + version);
  return printable(joined(parts, ", and "));
}

Status upgrade_hosts(const std::vector<client::SshAddress>& addresses,
                     const std::vector<std::string>& binaries, const config::Folders& folders,
                     const client::Voice& voice) {
  if (Status usable = check_binaries(binaries); !usable.ok()) return usable;
  return ClusterUpgrade(binaries, folders, voice).run(addresses);
}

}  // namespace gpl::startup
