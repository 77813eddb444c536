#include "gpl/startup/invitation.h"

#include "gpl/cli/session.h"
#include "gpl/client/submission.h"
#include "gpl/config/system_worker.h"
#include "startup/cluster_hosts.h"

namespace gpl::startup {

Result<auth::JoinTicket> request_ticket(client::Session& session, roster_change::Invite invite,
                                        const client::Voice& voice) {
  const Result<RequestId> request = client::draw_request_id();
  if (!request.ok()) return request.error();
  const std::string secret = auth::JoinTicket::draw_secret();
  invite.hash = auth::hash_ticket_secret(secret);
  const client::NotTaken not_taken(session, nullptr, voice);
  Result<wire::Invited> invited =
      session.ask_for<wire::Invited>(wire::InviteMember{request.value(), invite});
  if (!invited.ok()) return invited.error();
  const Result<auth::Key> key = auth::Key::parse(invited.value().member_key);
  if (!key.ok()) return key.error();
  // Behind NAT, the peer does not know the address at which this client has reached it.
  std::vector<std::string>& addresses = invited.value().addresses;
  if (const auto* used = std::get_if<net::PeerAddress>(&session.peer_place());
      used != nullptr && !net::is_loopback_host(used->host) &&
      used->host.find('%') == std::string::npos) {
    std::erase(addresses, net::to_text(*used));
    addresses.insert(addresses.begin(), net::to_text(*used));
  }
  return auth::JoinTicket{key.value(),
                          secret,
                          invite.role,
                          invited.value().cluster,
                          auth::key_of_bytes(invited.value().machine),
                          addresses};
}

bool may_be_peer_of_own_account(const client::Session& session) {
  if (session.ssh()) {
    const Result<RemoteInstallation> remote = find_installed(*session.ssh());
    const Result<SetupHost> host = remote.ok() ? inspect_host(remote.value()) : remote.error();
    return host.ok() && host.value().own_peer != PeerId{};
  }
  const auto* socket = std::get_if<std::string>(&session.peer_place());
  if (socket == nullptr) return true;
  const Result<config::Folders> folders = cli::own_folders();
  return *socket != config::system_socket && folders.ok() &&
         !config::is_system_state(folders.value().state);
}

}  // namespace gpl::startup
