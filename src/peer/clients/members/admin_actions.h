#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "gpl/core/cluster_state.h"
#include "gpl/wire/client_message.h"
#include "peer/base/local_peer.h"

namespace gpl::peer {

class ClientSession;

/// The caller's name for the audit trail: a member's name, or LOGIN@HOST.
std::string name_in_audit_trail(const LocalPeer& local, ClientSession& session);
/// The caller as the author of a change to this job, which may be null.
Actor actor_for(const LocalPeer& local, ClientSession& session, const JobRecord* job);

/// Adds the administrative requests of one session to the audit trail, unless they are refused.
class AdminActions {
 public:
  explicit AdminActions(ClientSession& session) : session_(session) {}

  void requested(std::uint32_t number, const wire::Question& request);
  void answered(std::uint32_t number, const wire::Answer& response);
  /// Records the requests that have no response yet. They take effect without their client.
  void record_pending();

 private:
  void record(AuditEvent event);

  ClientSession& session_;
  std::map<std::uint32_t, AuditEvent> pending_;
};

}  // namespace gpl::peer
