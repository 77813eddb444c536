// The requests that change the roster.
#include <algorithm>
#include <utility>

#include "gpl/auth/join_ticket.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "peer/clients/answers.h"
#include "peer/clients/members/member_listing.h"

namespace gpl::peer {
namespace {

using RosterResponse = std::function<wire::Answer(const ClientSession&, const ClusterState&)>;

/// Returns "" unless the peer is this one or is connected.
PublicKey machine_key(const RosterContext& context, PeerId peer) {
  const Mesh& mesh = context.mesh;
  return peer == context.local.identity.peer ? auth::bytes_of(mesh.options().own.public_half)
                                             : mesh.key_of(peer);
}

/// Returns "" for a remote holder of the shared key.
PublicKey requester_key(const RosterContext& context, const ClientSession& session) {
  const std::optional<RemoteIdentity>& remote = session.caller().remote;
  if (!remote) return machine_key(context, context.local.identity.peer);
  const bool is_member = remote->role == auth::Role::member || context.mesh.roster().key_retired_at;
  return is_member ? remote->key : "";
}

bool ends_access(const RosterChange& change) {
  const auto* enrol = std::get_if<roster_change::Enrol>(&change);
  return std::holds_alternative<roster_change::Revoke>(change) ||
         (enrol != nullptr && enrol->retires_key);
}

/// Whether a revocation is about to close the session, so that its response cannot wait.
bool is_closing(const RosterContext& context, const ClientSession& session) {
  const MemberRecord* requester = context.mesh.roster().find(requester_key(context, session));
  return (requester != nullptr && requester->revoked_at) ||
         !context.roster_sync.check_own_access().ok();
}

/// The default response is the list of members. A change that ends someone's access is confirmed
/// once it is in the roster file, because a peer that restarts without a leader has only that file.
void change_roster(const RosterContext& context, ClientSession& session,
                   const OpenQuestion& question, const RequestId& request, RosterChange change,
                   const RosterResponse& respond = nullptr) {
  if (session.state_for(question) == nullptr) return;
  const RosterSync::Saved confirm =
      session.guarded([&context, &session, question, respond](const Status& saved) {
        if (!saved.ok())
          return session.refuse(
              question,
              {Code::io, "the change is in effect, but " +
                             context.names.of(context.local.identity.peer) +
                             " could not save it: " + saved.error().message +
                             ". After a restart, that peer may admit former members until the "
                             "cluster has a leader. Fix the cause, then repeat this command"});
        if (const ClusterState* state = session.state_for(question))
          session.answer(question,
                         respond ? respond(session, *state)
                                 : wire::Answer(list_members(context.members, session, *state)));
      });
  const bool must_be_saved = ends_access(change);
  context.replicated.propose(
      command::ChangeRoster{request, name_in_audit_trail(context.local, session),
                            requester_key(context, session), std::move(change),
                            posix::wall_clock()},
      session.guarded(
          [&context, &session, question, confirm, must_be_saved](const Result<Applied>& applied) {
            if (!applied.ok()) return session.refuse(question, applied.error());
            if (applied.value().refused) return session.refuse(question, *applied.value().refused);
            if (!must_be_saved || is_closing(context, session)) return confirm(success());
            context.roster_sync.when_saved(confirm);
          }));
}

/// Refuses the request and returns nothing unless they are a majority.
std::optional<std::vector<PeerId>> reachable_voters(const RosterContext& context,
                                                    ClientSession& session,
                                                    const OpenQuestion& question) {
  std::vector<PeerId> voters = context.replicated.consensus().facts().voters;
  const std::size_t away =
      std::erase_if(voters, [&](PeerId voter) { return machine_key(context, voter).empty(); });
  if (voters.size() > away) return voters;
  session.refuse(question, {Code::busy,
                            "nothing was changed, because a majority of the voters is unreachable. "
                            "Run 'gpl peers' to see which"});
  return std::nullopt;
}

/// The record for a peer that joined with the shared key. Its name differs from all in `others`.
MemberRecord machine_record(const RosterContext& context, PeerId peer,
                            const std::vector<MemberRecord>& others) {
  constexpr std::size_t id_digits = 6;
  const std::string host = context.names.of(peer).substr(0, MemberRecord::max_host_bytes);
  std::string name = to_member_name(host);
  if (std::ranges::count(others, name, &MemberRecord::name) > 0)
    name = name.substr(0, MemberRecord::max_name_bytes - id_digits - 1) + "-" +
           hex(peer.value).substr(0, id_digits);
  return {name, MemberRole::admin, machine_key(context, peer), host, peer, posix::wall_clock()};
}

Result<roster_change::Revoke> find_revocation(const RosterContext& context,
                                              const ClusterState& state, const std::string& name) {
  const Roster& roster = context.mesh.roster();
  const Instant now = posix::wall_clock();
  const bool is_known = std::ranges::count(roster.members, name, &MemberRecord::name) > 0 ||
                        std::ranges::count(roster.invitations, name, &Invitation::name) > 0;
  roster_change::Revoke revoke{is_known ? name : "", {}};
  std::vector<MemberRecord> devices;
  for (const MemberRecord& member : roster.members) {
    const bool is_current = member.is_current(now);
    // A host of the same name is then a coincidence.
    if (member.name == name && is_current && (member.is_machine() || member.host != name))
      return revoke;
    if (auth::id_of(member) == name || (member.is_machine() && member.host == name && is_current))
      devices.push_back(member);
  }
  for (const PeerId peer : state.peers())
    if (roster.find_machine(peer) == nullptr &&
        (state.find_peer(peer)->offer.name == name || hex(peer.value) == name))
      devices.push_back(machine_record(context, peer, roster.members));
  if (devices.size() == 1) revoke.device = devices.front();
  if (devices.size() > 1)
    return Error{Code::not_found, "several machines are named " + in_quotes(name) +
                                      ". Select one by its ID from 'gpl members'"};
  if (is_known || revoke.device) return revoke;
  return Error{Code::not_found,
               "there is no member " + in_quotes(name) + ". List them with 'gpl members'"};
}

}  // namespace

void invite_member(const RosterContext& context, ClientSession& session,
                   const OpenQuestion& question, const wire::InviteMember& asked) {
  change_roster(
      context, session, question, asked.request, asked.invitation,
      [&context](const ClientSession&, const ClusterState&) {
        const Mesh& mesh = context.mesh;
        const MeshOptions& own = mesh.options();
        return wire::Answer(wire::Invited{
            own.key.derive(auth::Role::member).value_or(own.key).text(), own.identity.cluster,
            auth::bytes_of(own.own.public_half), mesh.all_addresses()});
      });
}

void redeem_ticket(const RosterContext& context, ClientSession& session,
                   const OpenQuestion& question, const wire::RedeemTicket& asked) {
  roster_change::Redeem redeem{
      auth::hash_ticket_secret(asked.secret), requester_key(context, session),
      asked.host.substr(0, MemberRecord::max_host_bytes), asked.peer, *asked.is_ephemeral};
  // Checked here too, so that someone without a ticket cannot write to the log.
  const Result<const Invitation*> ticket =
      check_ticket(context.mesh.roster(), redeem.hash, redeem.key, posix::wall_clock());
  if (!ticket.ok()) return session.refuse(question, ticket.error());
  if ((asked.peer == context.local.identity.peer || context.mesh.is_up(asked.peer)) &&
      !context.mesh.is_worker(asked.peer) && !context.mesh.roster().is_worker(asked.peer))
    return session.refuse(
        question, {Code::busy,
                   "this machine is running as a peer that may vote. Run 'gpl worker stop' first"});
  change_roster(context, session, question, asked.request, std::move(redeem));
}

void enrol_machine(const RosterContext& context, ClientSession& session,
                   const OpenQuestion& question, const wire::EnrolMachine& asked) {
  if (asked.peer == PeerId{}) return session.refuse(question, {Code::invalid, "invalid peer ID 0"});
  change_roster(context, session, question, asked.request,
                roster_change::Enrol{{{*session.submitter().person,
                                       MemberRole::admin,
                                       asked.key,
                                       asked.host.substr(0, MemberRecord::max_host_bytes),
                                       asked.peer,
                                       {},
                                       {},
                                       {},
                                       requester_key(context, session)}}});
}

void revoke_member(const RosterContext& context, ClientSession& session,
                   const OpenQuestion& question, const wire::RevokeMember& asked) {
  const ClusterState* known = session.state_for(question);
  if (known == nullptr) return;
  const Result<roster_change::Revoke> found = find_revocation(context, *known, asked.name);
  if (!found.ok()) return session.refuse(question, found.error());
  const std::optional<std::vector<PeerId>> voters = reachable_voters(context, session, question);
  if (!voters) return;
  roster_change::Revoke revoke = found.value();
  revoke.reachable_voters = *voters;
  revoke.quorum =
      static_cast<std::uint32_t>(context.replicated.consensus().facts().voters.size() / 2 + 1);
  change_roster(
      context, session, question, asked.request, revoke,
      [&context, name = revoke.name](const ClientSession& admin, const ClusterState& state) {
        wire::Members members = list_members(context.members, admin, state);
        if (!name.empty())
          state.for_each_job([&](const JobRecord& job) {
            if (!job.has_ended() && *job.submitter.person == name &&
                members.active_jobs.size() < wire::Members::max_jobs)
              members.active_jobs.push_back(job.id);
          });
        return wire::Answer(std::move(members));
      });
}

void rotate_key(const RosterContext& context, ClientSession& session, const OpenQuestion& question,
                const wire::RotateKey& asked) {
  const Roster& roster = context.mesh.roster();
  if (!reachable_voters(context, session, question)) return;
  roster_change::Enrol enrol{{}, true};
  std::vector<MemberRecord> taken = roster.members;
  if (session.caller().remote && requester_key(context, session).empty()) {
    const std::vector<std::string_view> user = split(session.user_name(), '@');
    std::string name = to_member_name(user.front());
    // A login name does not prove that this is the member of that name.
    if (std::ranges::count(taken, name, &MemberRecord::name) > 0)
      name = to_member_name(session.user_name());
    enrol.members.push_back(taken.emplace_back(MemberRecord{
        name, MemberRole::admin, session.caller().remote->key, std::string(user.back()), {}}));
  }
  std::vector<PeerId> peers = context.mesh.up();
  const ClusterState* state = session.state_for(question);
  if (state == nullptr) return;
  // Only a link reveals the key of a peer, and one that is not enrolled would be locked out.
  if (const std::vector<PeerId> all = context.mesh.up_among(state->peers()); all != peers) {
    for (const PeerId peer : all) context.mesh.request_link(peer);
    return session.answer(question, wire::Again{});
  }
  peers.insert(peers.begin(), context.local.identity.peer);
  for (const PeerId peer : peers)
    if (roster.find(machine_key(context, peer)) == nullptr)
      enrol.members.push_back(taken.emplace_back(machine_record(context, peer, taken)));
  change_roster(context, session, question, asked.request, std::move(enrol));
}

}  // namespace gpl::peer
