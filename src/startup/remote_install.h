#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gpl/client/ssh_host.h"
#include "gpl/client/voice.h"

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
  /// Judges by `version`: only patch releases are known to share a protocol.
  bool has_our_protocol() const;
  /// For a host without our protocol: names both versions, and the side that needs an upgrade.
  Error version_error() const;
  /// Starts the worker under the host's service manager. Returns false if that is not possible.
  bool start_service(const client::Voice& voice) const;
};

bool is_older_version(std::string_view version, std::string_view other);

/// Finds the newest gpl on the host, preferring our protocol. If there is none, `program` is empty.
Result<RemoteInstallation> find_installed(const client::SshHost& host);

/// Finds a gpl with our protocol on the host. Otherwise it copies the first of `binaries` for the
/// host's platform, or this binary, to ~/.local/bin/gpl. It never replaces a file, nor copies to a
/// host with a peer. Code::unsupported if no binary fits; Code::invalid if one is not a program.
Result<RemoteInstallation> ensure_installed(const client::SshHost& host,
                                            const std::vector<std::string>& binaries,
                                            const client::Voice& voice);

/// Returns the local binary that should replace the host's, or nothing if that is current.
/// Code::unsupported if it is outdated, but cannot be replaced from here.
Result<std::optional<std::string>> find_replacement(const RemoteInstallation& remote,
                                                    const std::vector<std::string>& binaries);

/// Code::invalid unless each file is a program for a supported platform.
Status check_binaries(const std::vector<std::string>& binaries);

/// Copies a local binary to a hidden file in ~/.local/bin, and returns that copy. Fails if it does
/// not run there, lacks our protocol, or is older than the host's gpl.
Result<RemoteInstallation> stage_program(const RemoteInstallation& remote,
                                         const std::string& binary, const client::Voice& voice);
void discard_staged(const RemoteInstallation& staged);
/// Renames the copy to ~/.local/bin/gpl. Processes keep running the earlier binary, also on other
/// machines that share the directory.
Result<RemoteInstallation> install_staged(RemoteInstallation staged);

}  // namespace gpl::startup
