#pragma once

#include <string>

namespace gpl::dev {

/// Returns the sftp-server of the installation that `sshd` belongs to, or "".
std::string find_sftp_server(const std::string& sshd);

/// Copies the server and its libraries into the session's directory, for an image without one.
void lend_sftp_server(const std::string& server, const std::string& directory);

/// Runs in the container. Returns a shell command for a server that works there, or "".
std::string choose_sftp_server(const std::string& directory);

}  // namespace gpl::dev
