#pragma once

#include <string>
#include <utility>
#include <vector>

#include "gpl/client/voice.h"
#include "gpl/config/folders.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/posix/fd.h"

namespace gpl::dev {

/// The details that a running session reports for logins.
struct SessionLogin {
  std::string user;
  std::string host_key;
  std::string directory;
  std::string warning;
};

/// The ssh configuration of one session on the user's machine, in ~/.config/gpl/ssh.
class SshEntry {
 public:
  /// Requires a name that `validate_session_name` accepts.
  SshEntry(const config::Folders& folders, std::string name)
      : directory_(folders.configuration + "/ssh"), name_(std::move(name)) {}

  std::string host() const { return name_ + ".gpl"; }
  std::string file() const { return directory_ + "/" + name_ + ".conf"; }
  /// The arguments that run `remote` in the session without the user's own ssh configuration.
  std::vector<std::string> command(const std::string& remote) const;

  /// Waits until no other `gpl dev` of this user is submitting a session.
  Result<posix::Fd> lock() const;
  /// Returns the key that this user has for all sessions. Requires the lock.
  Result<std::string> public_key() const;
  /// `peers` is the value of --peers, or "".
  Status write(JobId job, const SessionLogin& login, const std::string& peers) const;
  /// Logs in once. An error has ssh's message.
  Status test(bool with_terminal) const;

  /// Returns whether ~/.ssh/config includes the entries. It adds the line if `is_allowed`, or if
  /// the user agrees on the terminal. A refusal is remembered.
  bool ensure_included(bool is_allowed, const client::Voice& voice) const;

 private:
  bool ask_to_include(const std::string& line) const;

  std::string directory_;
  std::string name_;
};

/// The name becomes part of a host name and a file name, and must not look like a job number.
Status validate_session_name(const std::string& name);

}  // namespace gpl::dev
