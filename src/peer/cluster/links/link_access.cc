#include "peer/cluster/links/link_access.h"

namespace gpl::peer {

Status admit_link(const Roster& roster, MeshLink& link, Instant now) {
  const PublicKey key = auth::bytes_of(link.static_key);
  const Result<MemberRole> role = admit_machine(roster, key, link.is_signed, now);
  if (!role.ok()) return role.error();
  const MemberRecord* listed = roster.find(key);
  if (listed != nullptr && listed->peer != link.hello->peer)
    return Error{Code::denied, "this machine's key is registered for another peer ID"};
  if (listed == nullptr && roster.is_revoked(link.hello->peer))
    return Error{Code::denied, "the access of this machine was revoked"};
  link.is_worker = role.value() == MemberRole::worker;
  link.is_ephemeral = listed != nullptr && *listed->is_ephemeral;
  return success();
}

}  // namespace gpl::peer
