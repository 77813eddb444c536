#include "gpl/startup/cluster_removal.h"

#include <algorithm>

#include "gpl/cli/output.h"
#include "gpl/cli/session.h"
#include "gpl/core/short_list.h"
#include "startup/cluster_hosts.h"
#include "startup/default_cluster.h"
#include "startup/link_removal.h"

namespace gpl::startup {
namespace {

/// Whether any machine has a peer's state in the account's home directory.
Result<bool> home_has_peer(const client::SshHost& host) {
  const Result<std::string> found = host.run(
      R"sh(for f in "${XDG_STATE_HOME:-$HOME/.local/state}"/gpl/*/peer/identity; )sh"
      R"sh(do if [ -e "${f%identity}private" ]; then :; elif [ -e "$f" ]; then echo found; fi; done)sh");
  return found.ok() ? Result(!found.value().empty()) : found.error();
}

Error refusal_to_remove(const std::string& reason) {
  return {Code::busy, "nothing was removed, because " + reason};
}

bool runs_job_on(const wire::ClusterStatus& status, const std::string& peer) {
  return std::ranges::any_of(status.active, [&](const wire::JobSummary& job) {
    return job.running > 0 && std::ranges::any_of(job.where, [&](const std::string& place) {
             return place == peer || place.starts_with(peer + " ");
           });
  });
}

class ClusterRemoval {
 public:
  ClusterRemoval(bool force, const config::Folders& folders, const client::Voice& voice)
      : force_(force), folders_(folders), voice_(voice) {}

  Status run(const std::vector<client::SshAddress>& addresses) {
    for (const client::SshAddress& address : addresses)
      if (Status found = inspect(address); !found.ok()) return found;
    Status left = remove_peers();
    if (!left.ok() && removed_.empty()) return left;
    if (left.ok()) {
      for (const client::SshHost& host : without_peer_) remove_without_peer(host);
      std::ranges::copy(unreachable_, std::back_inserter(removed_));
    }
    if (Status unlisted = remove_from_default_cluster(removed_, folders_, voice_); !unlisted.ok())
      return unlisted;
    if (!removed_.empty()) prune_configured_hosts(folders_, voice_);
    if (!left.ok() || incomplete_.empty()) return left;
    return Error{Code::busy,
                 "gpl remains on " + short_list(incomplete_) + ", for the reason above"};
  }

 private:
  Status inspect(const client::SshAddress& address) {
    const Result<client::SshHost> ssh = client::SshHost::configure(address, folders_.state);
    if (!ssh.ok()) return ssh.error();
    const Result<RemoteInstallation> remote = find_installed(ssh.value());
    if (!remote.ok() && !force_)
      return Error{remote.error().code,
                   remote.error().message + "\nnothing was removed. If " + address.host +
                       " is permanently lost, remove it with 'gpl peers forget', and then with "
                       "'gpl init --remove --force " +
                       address.url() + "'"};
    if (!remote.ok()) {
      report_incomplete(address.host, remote.error().message);
      unreachable_.push_back(address);
      return success();
    }
    Result<SetupHost> host =
        remote.value().program.empty() ? SetupHost{remote.value()} : inspect_host(remote.value());
    if (!host.ok()) return host.error();
    if (host.value().own_peer == PeerId{})  // A system worker stays.
      without_peer_.push_back(ssh.value());
    else if (!remote.value().has_our_protocol())
      return refusal_to_remove(remote.value().version_error().message);
    else
      hosts_.push_back(std::move(host).value());
    return success();
  }

  Status remove_peers() {
    if (hosts_.empty()) return success();
    if (Status started = start_stopped_peers(hosts_, true, voice_); !started.ok()) return started;
    Result<HostsCluster> cluster = connect_to_cluster(hosts_, folders_, voice_);
    if (!cluster.ok()) return cluster.error();
    cluster.value().session.reset();
    if (Status ready = check(cluster.value().status, cluster.value().roster); !ready.ok())
      return ready;
    if (Status linked =
            force_ ? success() : check_links_remain(hosts_, cluster.value().status, folders_);
        !linked.ok())
      return refusal_to_remove(linked.error().message);
    for (const SetupHost* host : in_order_of_maintenance(hosts_, cluster.value().status))
      if (Status left = remove_peer(*host); !left.ok()) return left;
    return success();
  }

  /// Finds the obstacles that would otherwise appear after some hosts have left.
  Status check(const wire::ClusterStatus& status, const Roster& roster) const {
    bool keeps_trusted_peer = false;
    for (const wire::PeerSummary& peer : status.peers) {
      const auto host = std::ranges::find(hosts_, peer.id, &SetupHost::own_peer);
      if (host == hosts_.end())
        keeps_trusted_peer |= !*peer.is_ephemeral && !roster.is_worker(peer.id);
      else if (!force_ && runs_job_on(status, peer.view.name))
        return refusal_to_remove(
            "jobs are running on " + printable(peer.view.name) +
            ". Wait for them, or cancel them. 'gpl peers drain' keeps new ones "
            "from starting");
    }
    if (keeps_trusted_peer) return success();
    if (const std::vector<std::string> rest = peers_without_host(status, hosts_); !rest.empty())
      return refusal_to_remove(
          "only machines with the role worker would remain: " + short_list(rest) +
          ". Remove them first, as in 'gpl init --remove ssh://" + rest.front() + "'");
    if (force_ || status.active.empty()) return success();
    return refusal_to_remove("the cluster has " +
                             counted(status.active.size() + status.more_active, "unfinished job") +
                             ". See 'gpl status', and wait for them or cancel them");
  }

  Status remove_peer(const SetupHost& host) {
    voice_.say("removing " + host.remote.host_name + " from the cluster");
    Result<std::string> left = host.remote.run("__service prepare-removal");
    if (left.ok())
      left = host.remote.run(force_ ? "leave --quiet --end-jobs --force" : "leave --quiet");
    if (!left.ok())
      return Error{Code::io, left.error().message + "\nthe removal has stopped at " +
                                 host.remote.host_name + ". Correct the cause, and repeat it"};
    for (const SetupHost& each : hosts_)
      if (each.own_peer == host.own_peer) removed_.push_back(each.remote.host.address());
    if (!left.value().empty()) cli::complain(host.remote.attributed(left.value()));
    remove_files(host.remote);
    return success();
  }

  /// The host is examined again, because it may have shared its binary with a removed one.
  void remove_without_peer(const client::SshHost& host) {
    const Result<RemoteInstallation> found = find_installed(host);
    const Result<bool> has_peer = found.ok() ? home_has_peer(host) : found.error();
    if (!has_peer.ok()) return report_incomplete(host.address().host, has_peer.error().message);
    const RemoteInstallation& remote = found.value();
    if (has_peer.value() && (remote.program.empty() || is_configured(host.address())))
      return report_incomplete(
          remote.host_name, remote.host_name +
                                ": your home directory has the state of a peer, but that runs on "
                                "another machine or without a usable gpl. Run 'gpl leave' there");
    removed_.push_back(host.address());
    if (remote.program.empty())
      voice_.say(remote.host_name + " has no gpl");
    else
      remove_files(remote);
  }

  bool is_configured(const client::SshAddress& address) const {
    const Result<config::Configuration> settings = cli::own_configuration(folders_);
    return settings.ok() &&
           std::ranges::count(settings.value().meeting.ssh_peers, address.url()) > 0;
  }

  void remove_files(const RemoteInstallation& remote) {
    const Result<std::string> report =
        remote.run(force_ ? "__service remove force" : "__service remove");
    report.ok() ? voice_.say(remote.attributed(report.value()))
                : report_incomplete(remote.host_name, report.error().message);
  }

  void report_incomplete(const std::string& host, const std::string& message) {
    cli::complain(message);
    incomplete_.push_back(host);
  }

  bool force_;
  const config::Folders& folders_;
  const client::Voice& voice_;
  std::vector<SetupHost> hosts_;  ///< those with a peer of the account
  std::vector<client::SshHost> without_peer_;
  std::vector<client::SshAddress> unreachable_;
  std::vector<client::SshAddress> removed_;  ///< these no longer lead to the cluster
  std::vector<std::string> incomplete_;      ///< the hosts that keep files of gpl
};

}  // namespace

Status remove_from_hosts(const std::vector<client::SshAddress>& addresses, bool force,
                         const config::Folders& folders, const client::Voice& voice) {
  return ClusterRemoval(force, folders, voice).run(addresses);
}

}  // namespace gpl::startup
