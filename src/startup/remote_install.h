#pragma once

#include <string>
#include <vector>

#include "gpl/client/ssh_host.h"
#include "gpl/client/voice.h"
#include "gpl/core/feature_level.h"

namespace gpl::startup {

struct RemoteInstallation {
  client::SshHost host;
  std::string host_name;  ///< as the machine reports it, without the domain
  std::string program;    ///< the path of gpl there

  /// Runs gpl there and returns its output. `arguments` is shell text.
  Result<std::string> run(const std::string& arguments, std::string_view input = {}) const;
  /// Replaces the prefix of the remote gpl's messages with the machine's name.
  std::string attributed(const std::string& output) const;
  /// Starts the worker under the host's service manager. Returns false if that is not possible.
  bool start_service() const { return run("__service start").ok(); }
};

/// Finds the newest gpl on the host that supports ssh:// and `cluster_level`. Otherwise it copies
/// the first of `binaries` for the host's platform, or this binary, to ~/.local/bin/gpl. It never
/// replaces a file. Code::unsupported if no binary fits; Code::invalid if one is not a program.
Result<RemoteInstallation> ensure_installed(const client::SshHost& host, FeatureLevel cluster_level,
                                            const std::vector<std::string>& binaries,
                                            const client::Voice& voice);

}  // namespace gpl::startup
