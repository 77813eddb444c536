#include "gpl/startup/enrolment.h"

#include <algorithm>

#include "gpl/client/known_machines.h"
#include "gpl/client/submission.h"
#include "gpl/config/key_file.h"
#include "gpl/config/private_queue.h"
#include "gpl/net/ssh_link.h"
#include "gpl/peer/identity.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/probe/machine.h"
#include "gpl/startup/host_links.h"
#include "gpl/startup/private_peer.h"

namespace gpl::startup {
namespace {

struct MachineKeys {
  auth::KeyPair pair;
  PeerId peer;
};

/// A machine that has been a peer keeps its ID, and with it its jobs and their results.
Result<MachineKeys> machine_keys(const std::string& state) {
  if (Status made = posix::make_folders(state + "/peer", 0700); !made.ok()) return made.error();
  const Result<auth::KeyPair> pair = peer::static_key(state);
  if (!pair.ok()) return pair.error();
  const Result<std::optional<peer::Identity>> identity = peer::read_identity(state);
  if (!identity.ok()) return identity.error();
  const Result<PeerId> id =
      identity.value() ? Result(identity.value()->peer) : peer::draw_peer_id();
  if (!id.ok()) return id.error();
  return MachineKeys{pair.value(), id.value()};
}

/// Requires that an administrator has joined on this device.
Result<PeerId> enrol_this_machine(const config::Folders& folders,
                                  const std::vector<net::PeerAddress>& seeds) {
  const Result<MachineKeys> keys = machine_keys(folders.state);
  if (!keys.ok()) return keys.error();
  const Result<std::optional<client::Proof>> proof = client::read_proof(folders);
  if (!proof.ok()) return proof.error();
  const Result<RequestId> request = client::draw_request_id();
  if (!request.ok()) return request.error();
  std::vector<net::PeerAddress>& addresses = proof.value()->machines->addresses;
  std::ranges::copy(seeds, std::back_inserter(addresses));
  std::stable_partition(addresses.begin(), addresses.end(), net::is_ssh_link);
  const client::Voice voice(false);
  const auto session = client::connect_with(*proof.value(), {}, folders, voice);
  if (!session.ok())
    return Error{Code::io,
                 "cannot register this machine with the cluster: " + session.error().message};
  const Result<wire::Members> members = session.value()->ask_for<wire::Members>(
      wire::EnrolMachine{request.value(), auth::bytes_of(keys.value().pair.public_half),
                         probe::host_name(), keys.value().peer});
  if (!members.ok()) return members.error();
  if (Status stored = peer::write_roster(folders.state, members.value().roster); !stored.ok())
    return stored.error();
  return keys.value().peer;
}

/// Returns the membership that the ticket extends, or a new one.
Result<config::Membership> membership_before(const auth::JoinTicket& ticket, bool force,
                                             const config::Folders& folders) {
  const Result<std::optional<peer::Identity>> identity = peer::read_identity(folders.state);
  if (!identity.ok()) return identity.error();
  if (identity.value() && identity.value()->cluster != ticket.cluster &&
      !config::is_private_queue(folders.state))
    return Error{Code::busy, "this machine is a peer of cluster " +
                                 peer::short_name(identity.value()->cluster) +
                                 ", but the ticket is for cluster " +
                                 peer::short_name(ticket.cluster) +
                                 ". Run 'gpl leave' first, which deletes the job data stored here"};
  const Result<std::optional<config::Membership>> old = config::read_membership(folders.state);
  if (old.ok() && old.value() && old.value()->cluster == ticket.cluster &&
      old.value()->key == ticket.key) {
    if (old.value()->ticket != auth::hash_ticket_secret(ticket.secret) || force)
      return *old.value();
    return Error{Code::denied, "the ticket was already used on this device"};
  }
  if (!old.ok() && !force) return old.error();
  const std::optional<auth::Key> shared =
      config::read_key(folders.configuration).value_or(std::nullopt);
  if (!force && (old.value() || (shared && shared->fingerprint() != ticket.key.fingerprint())))
    return Error{Code::busy,
                 "this device already uses another cluster. The ticket is still unused. To switch, "
                 "pass it to 'gpl join --force'"};
  return config::Membership{ticket.key, ticket.cluster};
}

Result<std::unique_ptr<client::Session>> connect_to_inviter(const auth::JoinTicket& ticket,
                                                            const auth::KeyPair& own,
                                                            const client::ClusterChoice& choice,
                                                            const config::Folders& folders,
                                                            const client::Voice& voice) {
  const client::Proof proof{ticket.key, own, std::make_shared<client::KnownMachines>(),
                            auth::Purpose::join};
  proof.machines->keys = {auth::bytes_of(ticket.inviter)};
  for (const std::string& text : ticket.addresses)
    if (const auto address = net::parse_peer_address(text); address.ok())
      proof.machines->addresses.push_back(address.value());
  const std::vector<net::PeerAddress> links = open_host_links(folders.state);
  proof.machines->addresses.insert(proof.machines->addresses.begin(), links.begin(), links.end());
  auto session = client::connect_with(proof, choice, folders, voice);
  // GPL_PEERS may name other machines of the cluster.
  if (!session.ok() && !choice.peers.empty())
    if (auto direct = client::connect_with(proof, {}, folders, voice); direct.ok()) return direct;
  if (session.ok()) return session;
  return Error{Code::not_found,
               "cannot reach the machine that issued the ticket (" + session.error().message +
                   "). If it has another address from here, run 'gpl join --peers HOST'"};
}

/// A former peer that the roster excludes returns with its administrator.
Status readmit_machine(const Roster& roster, config::Membership membership,
                       const config::Folders& folders) {
  const std::optional<peer::Identity> identity =
      peer::read_identity(folders.state).value_or(std::nullopt);
  if (!identity || config::is_private_queue(folders.state)) return success();
  const MemberRecord* listed = roster.find_machine(identity->peer);
  if (listed != nullptr ? listed->is_current(posix::wall_clock()) : !roster.key_retired_at)
    return success();
  if (const Result<PeerId> enrolled = enrol_this_machine(folders, {}); !enrolled.ok())
    return enrolled.error();
  membership.is_worker = false;
  return config::write_membership(folders.state, membership);
}

}  // namespace

Status store_membership(const config::Membership& membership, const wire::Members& members,
                        const client::Session& session, const config::Folders& folders) {
  Status stored = client::KnownMachines{folders.state}.update(
      members.trusted, std::get<net::PeerAddress>(session.peer_place()));
  return stored.ok() ? config::write_membership(folders.state, membership) : stored;
}

Result<MemberRecord> join_with(const auth::JoinTicket& ticket, bool force,
                               const client::ClusterChoice& choice, const config::Folders& folders,
                               const client::Voice& voice, bool is_ephemeral) {
  if (Status usable = config::use_state_folder(folders.state); !usable.ok()) return usable.error();
  Result<config::Membership> before = membership_before(ticket, force, folders);
  if (!before.ok()) return before.error();
  const Result<auth::KeyPair> device = client::client_key_pair(folders.state);
  if (!device.ok()) return device.error();
  // A pair that could not be stored is different each time.
  if (client::client_key_pair(folders.state).value_or({}) != device.value())
    return Error{Code::io, "cannot store this device's key in " + folders.state};
  const bool is_worker = ticket.role == MemberRole::worker;
  if (is_worker)
    if (Status released = release_private_queue(folders, true); !released.ok())
      return released.error();
  const Result<MachineKeys> keys =
      is_worker ? machine_keys(folders.state) : MachineKeys{device.value(), {}};
  if (!keys.ok()) return keys.error();
  const Result<RequestId> request = client::draw_request_id();
  if (!request.ok()) return request.error();
  const auto session = connect_to_inviter(ticket, keys.value().pair, choice, folders, voice);
  if (!session.ok()) return session.error();
  const Result<wire::Members> members = session.value()->ask_for<wire::Members>(wire::RedeemTicket{
      request.value(), ticket.secret, probe::host_name(), keys.value().peer, is_ephemeral});
  if (!members.ok()) return members.error();
  const Roster& roster = members.value().roster;
  const MemberRecord* own = roster.find(auth::bytes_of(keys.value().pair.public_half));
  if (own == nullptr)
    return Error{Code::io, "the cluster accepted the ticket, but does not list this device"};

  config::Membership& membership = before.value();
  membership.cluster = members.value().cluster;
  membership.ticket = auth::hash_ticket_secret(ticket.secret);
  if (is_worker) {
    membership.is_worker = true;
  } else {
    membership.person = own->name;
    membership.device = own->key;
    membership.is_admin = own->role == MemberRole::admin;
  }
  Status stored = is_worker ? peer::write_roster(folders.state, roster) : success();
  if (stored.ok())
    stored = store_membership(membership, members.value(), *session.value(), folders);
  if (stored.ok() && own->role == MemberRole::admin)
    stored = readmit_machine(roster, membership, folders);
  if (stored.ok()) return *own;
  return Error{Code::io, stored.error().message +
                             ". Fix that, and pass the same ticket to 'gpl join --force'"};
}

Status configure_member_peer(peer::PeerOptions& options, const config::Folders& folders) {
  const Result<std::optional<config::Membership>> read = config::read_membership(folders.state);
  if (!read.ok()) return read.error();
  if (!read.value()) return success();
  const config::Membership& membership = *read.value();
  const std::optional<auth::Key> shared =
      config::read_key(folders.configuration).value_or(std::nullopt);
  const bool has_shared = shared && shared->role() == auth::Role::peer &&
                          shared->fingerprint() == membership.key.fingerprint();
  options.key = has_shared && !membership.is_worker ? *shared : membership.key;
  std::ranges::copy(client::KnownMachines::read(folders.state).addresses,
                    std::back_inserter(options.seeds));
  const Result<std::optional<peer::Identity>> identity = peer::read_identity(folders.state);
  if (!identity.ok()) return identity.error();
  if (identity.value()) return success();
  if (!membership.is_worker && !membership.is_admin) {
    if (has_shared) return success();
    return Error{
        Code::denied,
        membership.person +
            " is not an administrator, so this machine needs its own ticket "
            "to run jobs. Ask for 'gpl invite MACHINE --role worker' and pass it to 'gpl join'"};
  }
  const Result<MachineKeys> keys = machine_keys(folders.state);
  if (!keys.ok()) return keys.error();
  const Roster roster = peer::read_roster(folders.state).value_or({});
  const auto listed =
      admit_member(roster, auth::bytes_of(keys.value().pair.public_half), posix::wall_clock());
  if (membership.is_worker && !listed.ok()) return listed.error();
  const Result<PeerId> id = membership.is_worker ? Result(listed.value()->peer)
                                                 : enrol_this_machine(folders, options.seeds);
  if (!id.ok()) return id.error();
  options.join = membership.cluster;
  options.enrolled_id = id.value();
  return success();
}

Status remove_membership(const std::string& state, bool only_machine) {
  std::optional<config::Membership> membership =
      config::read_membership(state).value_or(std::nullopt);
  if (only_machine && membership && !membership->person.empty()) {
    membership->is_worker = false;
    return config::write_membership(state, *membership);
  }
  const Result<posix::Fd> directory = posix::open_folder(state);
  if (!directory.ok()) return directory.error();
  if (Status removed = posix::remove_tree_at(directory.value().get(), "membership"); !removed.ok())
    return removed;
  return posix::remove_tree_at(directory.value().get(), "known-machines");
}

}  // namespace gpl::startup
