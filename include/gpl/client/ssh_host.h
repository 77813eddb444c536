#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gpl/client/ssh_address.h"
#include "gpl/core/result.h"

namespace gpl::client {

/// Separates gpl's output from that of the account's shell start-up files (gpl-protocol(7), SSH).
inline constexpr std::string_view ssh_marker = "gpl-ssh-1:";
/// Shell words for the paths at which gpl may be installed on a host, in order of preference.
inline constexpr std::string_view remote_gpl_paths =
    R"sh("$(command -v gpl)" "$HOME/.local/bin/gpl")sh";

/// Runs sh scripts on another machine with the user's ssh. A script must be one line without '!' or
/// backslashes, because it passes through a login shell that may be csh or fish.
class SshHost {
 public:
  static constexpr int connect_timeout_seconds = 20;

  /// Reads the user's settings with `ssh -G`, and adds connection sharing and timeouts where they
  /// have none. Without `may_log_in`, only a shared connection that is already open is used.
  static Result<SshHost> configure(SshAddress address, const std::string& state_directory,
                                   bool may_log_in = true);

  const SshAddress& address() const { return address_; }
  /// The user, host name and port that the user's settings give for it.
  const SshAddress& destination() const { return destination_; }
  /// Whether ssh connects to the destination as any other program would, without a proxy.
  bool is_direct() const { return is_direct_; }
  std::vector<std::string> command(const std::string& script) const;
  /// Waits for the script and returns its stdout and stderr. If it fails, they are the message.
  Result<std::string> run(const std::string& script, std::string_view input = {}) const;
  /// Describes an ssh that ended before the script started. Code::denied if authentication failed,
  /// because repeating that may lock the account; otherwise Code::not_found.
  Error failure(int exit_code, std::string_view errors) const;

  friend bool operator==(const SshHost&, const SshHost&) = default;

 private:
  SshAddress address_;
  SshAddress destination_;
  bool is_direct_ = false;
  std::vector<std::string> arguments_;  ///< "ssh" and its options
};

}  // namespace gpl::client
