#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gpl/client/ssh_host.h"
#include "gpl/client/voice.h"
#include "gpl/core/feature_level.h"

namespace gpl::startup {

/// Below the home directory. It has hard links to the last binary that was copied to the host
/// (`copied`), and to the one that this replaced (`replaced`).
inline constexpr const char* copy_records_directory = ".local/share/gpl/init";

struct RemoteInstallation {
  client::SshHost host;
  std::string host_name;  ///< as the machine reports it, without the domain
  std::string platform;   ///< as `uname -sm` prints it
  std::string program;    ///< the path of gpl there
  std::string version;    ///< of `program`

  /// Runs gpl there and returns its output. `arguments` is shell text.
  Result<std::string> run(const std::string& arguments, std::string_view input = {}) const;
  /// Replaces the prefix of the remote gpl's messages with the machine's name.
  std::string attributed(const std::string& output) const;
  bool supports_links() const;
  /// Starts the worker under the host's service manager. Returns false if that is not possible.
  bool start_service(const client::Voice& voice) const;
};

/// An empty version is that of a peer of gpl 0.1.0, which reports none.
bool is_older_version(std::string_view version, std::string_view other);

/// Finds the newest gpl on the host that supports ssh://. If there is none, `program` is empty.
Result<RemoteInstallation> find_installed(const client::SshHost& host);

/// Finds the newest gpl on the host that supports ssh:// and `cluster_level`. Otherwise it copies
/// the first of `binaries` for the host's platform, or this binary, to ~/.local/bin/gpl. It never
/// replaces a file. Code::unsupported if no binary fits; Code::invalid if one is not a program.
Result<RemoteInstallation> ensure_installed(const client::SshHost& host, FeatureLevel cluster_level,
                                            const std::vector<std::string>& binaries,
                                            const client::Voice& voice);

/// Returns the local binary that should replace the host's, or nothing if that is current.
/// Code::unsupported if it is outdated, but cannot be replaced from here.
Result<std::optional<std::string>> find_replacement(const RemoteInstallation& remote,
                                                    const std::vector<std::string>& binaries);

/// Replaces ~/.local/bin/gpl with the result of `find_replacement`, unless that is older. Processes
/// keep running the earlier binary, also on other machines that share the directory.
Status replace_program(RemoteInstallation& remote, const std::string& binary,
                       const client::Voice& voice);

}  // namespace gpl::startup
