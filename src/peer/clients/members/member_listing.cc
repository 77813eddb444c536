#include "peer/clients/members/member_listing.h"

#include <algorithm>

#include "gpl/posix/clock.h"
#include "peer/clients/answers.h"

namespace gpl::peer {
namespace {

wire::TrustedMachines trusted_machines(const Mesh& mesh) {
  const Roster& roster = mesh.roster();
  wire::TrustedMachines trusted{roster.version, {}, roster.key_retired_at.has_value(), {}, {}};
  for (const MemberRecord& member : roster.members) {
    if (!member.is_machine()) continue;
    if (member.role == MemberRole::admin && !member.revoked_at)
      trusted.keys.push_back(member.key);
    else if (!trusted.is_complete)
      trusted.untrusted.push_back(member.key);
  }
  const auto add_unlisted = [&](const PublicKey& key) {
    if (!trusted.is_complete && roster.find(key) == nullptr) trusted.keys.push_back(key);
  };
  add_unlisted(auth::bytes_of(mesh.options().own.public_half));
  for (const PeerId peer : mesh.trusted({})) {
    add_unlisted(mesh.key_of(peer));
    if (const auto address = mesh.address_of(peer))
      trusted.addresses.push_back(net::to_text(*address));
  }
  return trusted;
}

/// Waits briefly for earlier proposals, so that the trail has the caller's last action.
class AuditTrailAnswer : public AnsweringWith<MembersContext> {
 public:
  using AnsweringWith::AnsweringWith;

  void begin() override {
    limit_ = context().local.loop.after(seconds(1), guarded([this] { respond(); }));
    // There is no job 0, so this changes nothing.
    context().replicated.propose(command::Release{JobId{}, posix::wall_clock()},
                                 guarded([this](const Result<Applied>&) { respond(); }));
  }

 private:
  void respond() {
    constexpr std::size_t events_per_page = 1000;
    const ClusterState* state = session().complete_state_for(question());
    if (state == nullptr) return;
    std::vector<AuditEvent> events = state->audit_trail();
    std::ranges::stable_sort(events, {}, &AuditEvent::at);
    std::vector<AuditEvent> page;
    for (AuditEvent& event : events) {
      if (page.size() == events_per_page) answer(wire::AuditTrail{std::exchange(page, {}), true});
      page.push_back(std::move(event));
    }
    answer(wire::AuditTrail{std::move(page), false});
  }

  posix::Timer limit_;
};

}  // namespace

wire::Members list_members(const MembersContext& context, const ClientSession& session,
                           const ClusterState& state) {
  const Identity& self = context.local.identity;
  const Mesh& mesh = context.mesh;
  wire::Members members{self.cluster,
                        posix::wall_clock(),
                        mesh.roster(),
                        {},
                        trusted_machines(mesh),
                        *session.submitter().person,
                        {}};
  members.roster.log_keys->clear();
  if (!session.has_every_right()) members.roster.invitations.clear();
  if (const std::optional<RemoteIdentity>& remote = session.caller().remote)
    if (const MemberRecord* own = members.roster.find(remote->key);
        own != nullptr && own->is_current(members.now))
      members.you = own->name;
  for (const PeerId peer : state.peers()) {
    const std::string& name = state.find_peer(peer)->offer.name;
    if (members.roster.find_machine(peer) == nullptr) members.unlisted.push_back({peer, name});
    if (peer != self.peer && !mesh.is_up(peer) && !members.roster.is_revoked(peer))
      members.unreachable.push_back(name);
  }
  return members;
}

void tell_members(const MembersContext& context, ClientSession& session,
                  const OpenQuestion& question) {
  if (const ClusterState* state = session.state_for(question))
    session.answer(question, list_members(context, session, *state));
}

void tell_trusted_machines(const MembersContext& context, ClientSession& session,
                           const OpenQuestion& question) {
  session.answer(question, trusted_machines(context.mesh));
}

void tell_audit_trail(const MembersContext& context, ClientSession& session,
                      const OpenQuestion& question) {
  session.work_on<AuditTrailAnswer>(question, context);
}

}  // namespace gpl::peer
