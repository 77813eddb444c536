#pragma once

#include <functional>
#include "gpl/client/session.h"
#include "gpl/client/ssh_address.h"
#include "gpl/client/voice.h"
#include "gpl/core/roster.h"

namespace gpl::startup {

struct AdditionOptions {
  MemberRole role = MemberRole::worker;    ///< or admin
  std::vector<std::string> binaries = {};  ///< paths of builds of gpl for other platforms
  bool as_service = false;                 ///< install the worker, where the host allows it
  /// Called if the host cannot reach the session's peer. After a success, it tries once more.
  std::function<Status()> link = {};
};

/// Makes the machine a peer of the session's cluster, and waits until it is up. Steps that an
/// earlier call has completed are skipped.
Status add_peer(client::Session& session, const client::SshAddress& address,
                const AdditionOptions& options, const client::Voice& voice);

}  // namespace gpl::startup
