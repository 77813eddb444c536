#include "startup/cluster_hosts.h"

#include <algorithm>
#include <utility>

#include "gpl/client/cluster.h"
#include "gpl/client/status_table.h"
#include "gpl/config/system_worker.h"

namespace gpl::startup {

Result<wire::ClusterStatus> await_leader(client::Session& session, const SetupHost& host,
                                         const client::Voice& voice) {
  const posix::Timer deadline = session.loop().after(seconds(30), [] {});
  std::string advice;
  const posix::Timer notice = session.loop().after(seconds(4), [&] {
    voice.say("waiting for a leader" + (advice.empty() ? "" : ". " + advice));
  });
  while (deadline.pending()) {
    Result<wire::ClusterStatus> status = session.ask_for<wire::ClusterStatus>(wire::AskCluster{});
    if (!status.ok() || (!status.value().leader.empty() && !status.value().peers.empty()))
      return status;
    advice = client::lost_leader_advice(status.value());
    session.loop().run_one(milliseconds(100));
  }
  return Error{Code::not_found,
               "the cluster of " + host.remote.host_name + " has no leader" +
                   (advice.empty() ? ". Name its other machines too, or see 'gpl status --peers " +
                                         host.url() + "'"
                                   : ", because " + advice)};
}

Result<SetupHost> inspect_host(RemoteInstallation remote) {
  const Result<std::string> id = remote.run("ssh-relay --peer-id");
  if (!id.ok()) return id.error();
  SetupHost host{std::move(remote), PeerId{number_in<std::uint64_t>(id.value(), 16).value_or(0)}};
  host.has_peer = host.own_peer != PeerId{};
  if (host.has_peer) return host;
  const Result<std::string> access = host.remote.host.run(
      std::string("d=") + config::system_runtime_directory +
      "; if [ -x $d ]; then echo granted; elif [ -e $d ]; then echo denied; fi");
  if (!access.ok()) return access.error();
  host.has_peer = access.value() == "granted";
  host.lacks_system_access = access.value() == "denied";
  return host;
}

Status start_peer(const RemoteInstallation& remote, const client::Voice& voice) {
  if (remote.start_service(voice)) return success();
  const Result<std::string> started = remote.run("worker --detach");
  return started.ok() ? success() : Status(started.error());
}

Status start_stopped_peers(const std::vector<SetupHost>& hosts, bool is_for_removal,
                           const client::Voice& voice) {
  for (const SetupHost& host : hosts) {
    const RemoteInstallation& remote = host.remote;
    if (host.own_peer == PeerId{} || remote.run("ssh-relay").ok()) continue;
    voice.say("starting the worker on " + remote.host_name);
    const Result<std::string> resumed = remote.run("__service resume");
    // A coordinator offers nothing, so it cannot exceed the last options.
    if (!resumed.ok() && !(is_for_removal && remote.run("coordinator --detach").ok()))
      return Error{resumed.error().code,
                   resumed.error().message + "\nthe worker on " + remote.host_name +
                       " did not start with its last options. To change them, run 'gpl worker "
                       "--detach' there"};
    if (!resumed.ok() || !resumed.value().empty()) continue;
    if (Status started = start_peer(remote, voice); !started.ok()) return started;
  }
  return success();
}

Result<HostsCluster> connect_to_cluster(std::vector<SetupHost>& hosts,
                                        const config::Folders& folders,
                                        const client::Voice& voice) {
  HostsCluster cluster;
  std::string first;
  for (SetupHost& host : hosts) {
    if (!host.has_peer) continue;
    auto session = client::need_cluster({false, host.url()}, folders, voice);
    if (!session.ok()) return session.error();
    const Result<wire::ClusterStatus> status = await_leader(*session.value(), host, voice);
    if (!status.ok()) return status.error();
    if (first.empty()) {
      first = host.remote.host_name;
      cluster.status = status.value();
    }
    if (status.value().cluster != cluster.status.cluster)
      return Error{Code::busy, first + " and " + host.remote.host_name +
                                   " belong to different clusters. Name only one of them, or run "
                                   "'gpl leave' on one, which deletes the job data stored there"};
    const auto members = session.value()->ask_for<wire::Members>(wire::AskMembers{});
    host.accepts_jobs = !members.ok() || !members.value().roster.is_worker(host.own_peer);
    if (!cluster.session && host.accepts_jobs)
      cluster = {status.value(), std::move(session).value(), host.url(),
                 members.ok() ? members.value().roster : Roster()};
  }
  return cluster;
}

std::vector<std::string> peers_without_host(const wire::ClusterStatus& status,
                                            const std::vector<SetupHost>& hosts) {
  std::vector<std::string> names;
  for (const wire::PeerSummary& peer : status.peers)
    if (!*peer.is_ephemeral && std::ranges::count(hosts, peer.id, &SetupHost::own_peer) == 0)
      names.push_back(printable(peer.view.name));
  return names;
}

const wire::PeerSummary* find_peer_in(const wire::ClusterStatus& status, PeerId peer) {
  const auto found = std::ranges::find(status.peers, peer, &wire::PeerSummary::id);
  return found != status.peers.end() ? &*found : nullptr;
}

std::vector<SetupHost*> in_order_of_maintenance(std::vector<SetupHost>& hosts,
                                                const wire::ClusterStatus& status) {
  std::vector<SetupHost*> ordered;
  for (SetupHost& host : hosts) {
    // Two addresses may name one machine.
    if (host.own_peer != PeerId{} &&
        std::ranges::count(ordered, host.own_peer, &SetupHost::own_peer) == 0)
      ordered.push_back(&host);
  }
  std::ranges::stable_sort(ordered, {}, [&](const SetupHost* host) {
    const wire::PeerSummary* peer = find_peer_in(status, host->own_peer);
    return std::pair(host->accepts_jobs, peer != nullptr && peer->part == "leader");
  });
  return ordered;
}

}  // namespace gpl::startup
