#include "gpl/startup/peer_addition.h"

#include <algorithm>

#include "gpl/cli/session.h"
#include "gpl/startup/invitation.h"
#include "gpl/wire/client_message.h"
#include "startup/remote_install.h"

namespace gpl::startup {
namespace {

constexpr Duration addition_ticket_validity = seconds(600);
constexpr Duration addition_timeout = seconds(30);

/// The steps that follow the installation of gpl on the host.
struct PeerAddition {
  client::Session& session;
  const RemoteInstallation& remote;
  const client::Voice& voice;
  MemberRole role;
  bool as_service;
  std::function<Status()> link;

  Status run() const {
    const Result<std::string> id = remote.run("ssh-relay --peer-id");
    if (!id.ok()) return id.error();
    const Result<Presence> before = presence_of(id.value());
    if (!before.ok()) return before.error();
    if (before.value() != Presence::absent && role == MemberRole::admin && is_worker(id.value()))
      return Error{Code::invalid, remote.host_name +
                                      " already has the role worker. To change that, "
                                      "run 'gpl leave' there, 'gpl revoke " +
                                      to_member_name(remote.host_name) +
                                      "' here, and then this command again"};
    // The cluster lists a stopped worker as up for a while, so the host is asked too.
    if (before.value() != Presence::absent && remote.run("ssh-relay").ok()) {
      if (before.value() == Presence::down) return wait_until_up();
      voice.say(remote.host_name + " is already a peer of this cluster");
      return success();
    }
    // A ticket would change the role of a machine that only needs to be started.
    if (before.value() == Presence::absent)
      if (Status enrolled = enrol(); !enrolled.ok()) return enrolled;
    if (as_service && remote.start_service(voice)) return wait_until_up();
    const Result<std::string> started =
        remote.run(role == MemberRole::admin ? "worker --join --detach" : "worker --detach");
    if (!started.ok()) return started.error();
    const std::string messages = remote.attributed(started.value());
    for (const std::string_view line : split(messages, '\n')) voice.say(line);
    return wait_until_up();
  }

 private:
  enum class Presence { absent, down, up };

  Result<Presence> presence_of(const std::string& id) const {
    const auto status = session.ask_for<wire::ClusterStatus>(wire::AskCluster{});
    if (!status.ok()) return status.error();
    for (const wire::PeerSummary& each : status.value().peers) {
      if (hex(each.id.value) != id) continue;
      return is_reachable(each) ? Presence::up : Presence::down;
    }
    return Presence::absent;
  }

  bool is_worker(const std::string& id) const {
    const auto members = session.ask_for<wire::Members>(wire::AskMembers{});
    return members.ok() &&
           members.value().roster.is_worker(PeerId{number_in<std::uint64_t>(id, 16).value_or(0)});
  }

  /// A machine with the role worker stores neither the queue nor second copies for the others.
  void warn_of_single_copy() const {
    const auto status = session.ask_for<wire::ClusterStatus>(wire::AskCluster{});
    if (role != MemberRole::worker || !status.ok()) return;
    const auto members = session.ask_for<wire::Members>(wire::AskMembers{});
    if (members.ok() && std::ranges::count_if(status.value().peers, [&](const auto& peer) {
                          return !members.value().roster.is_worker(peer.id);
                        }) == 1)
      voice.say(
          "the queue and the second copies still depend on " + printable(status.value().leader) +
          ", because a worker only runs jobs. For a machine that shares them, pass --role admin");
  }

  Status enrol() const {
    const Result<auth::JoinTicket> ticket = request_ticket(
        session, {"", to_member_name(remote.host_name), role, addition_ticket_validity, {}}, voice);
    if (!ticket.ok()) return ticket.error();
    const std::string input = ticket.value().text() + "\n";
    const Result<std::string> tried = remote.run("__service links join", input);
    if (!tried.ok()) return tried.error();
    TextCursor failure(tried.value());
    if (!failure.take("unreachable ")) return success();
    if (const Status linked = link ? link()
                                   : Error{Code::not_found,
                                           "to link it through ssh, name it to 'gpl init --role "
                                           "worker' together with a host of the cluster"};
        !linked.ok())
      return Error{Code::not_found,
                   remote.attributed(std::string(failure.rest())) + "\n" + linked.error().message};
    const Result<std::string> output = remote.run("join --quiet", input);
    return output.ok() ? success() : Status(output.error());
  }

  Status wait_until_up() const {
    const Result<std::string> id = remote.run("ssh-relay --peer-id");
    if (!id.ok()) return id.error();
    const posix::Timer deadline = session.loop().after(addition_timeout, [] {});
    while (deadline.pending()) {
      const Result<Presence> presence = presence_of(id.value());
      if (!presence.ok()) return presence.error();
      if (presence.value() == Presence::up) {
        voice.say("added " + remote.host_name + " to the cluster");
        warn_of_single_copy();
        return success();
      }
      session.loop().run_one(milliseconds(100));
    }
    return Error{Code::not_found, "the worker on " + remote.host_name +
                                      " is running, but has not joined within " +
                                      format_short(addition_timeout) + ". Run 'gpl doctor' there"};
  }
};

}  // namespace

Status add_peer(client::Session& session, const client::SshAddress& address,
                const AdditionOptions& options, const client::Voice& voice) {
  const Result<config::Folders> folders = cli::own_folders();
  if (!folders.ok()) return folders.error();
  const Result<client::SshHost> host = client::SshHost::configure(address, folders.value().state);
  if (!host.ok()) return host.error();
  const Result<RemoteInstallation> remote = ensure_installed(host.value(), options.binaries, voice);
  if (!remote.ok()) return remote.error();
  return PeerAddition{session,      remote.value(),     voice,
                      options.role, options.as_service, options.link}
      .run();
}

}  // namespace gpl::startup
