#pragma once

#include <string>

#include "gpl/client/ssh_host.h"
#include "gpl/client/voice.h"
#include "gpl/core/feature_level.h"

namespace gpl::startup {

struct RemoteInstallation {
  std::string host_name;  ///< as the machine reports it, without the domain
  std::string program;    ///< the path of gpl there
};

/// Finds a gpl that supports ssh:// and `cluster_level` on the host, or else copies this binary to
/// ~/.local/bin/gpl. It never replaces a file. Code::unsupported if a copy is needed, but the host
/// has another system or architecture, or this binary is too old for the cluster.
Result<RemoteInstallation> ensure_installed(const client::SshHost& host, FeatureLevel cluster_level,
                                            const client::Voice& voice);

}  // namespace gpl::startup
