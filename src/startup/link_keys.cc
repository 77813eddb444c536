#include "startup/link_keys.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "gpl/config/folders.h"
#include "gpl/core/text.h"
#include "gpl/net/ssh_link.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/spawn.h"
#include "gpl/posix/this_process.h"
#include "gpl/probe/machine.h"
#include "startup/host_link_table.h"

namespace gpl::startup {
namespace {

/// The comment of each line that gpl adds to authorized_keys.
constexpr std::string_view link_key_comment = " gpl-link";

/// Returns the standard output, or the errors of a program that fails.
Result<std::string> run_ssh_tool(const std::vector<std::string>& arguments) {
  posix::ToolRun tool(posix::command_here(arguments));
  if (tool.failure() != 0)
    return Error{Code::not_found, "cannot run " + arguments.front() + " (" +
                                      posix::errno_text(tool.failure()) +
                                      "). Install the OpenSSH client"};
  if (tool.wait_for_status() == 0) return tool.out();
  return Error{Code::io, std::string(trimmed(tool.err()))};
}

/// Removes the link with this key, or all links if it is empty, and appends `added`. Other lines
/// stay as they are. sshd never sees a partial file, so a failure locks nobody out.
Status edit_authorized_keys(const std::string& key, const std::string& added) {
  const std::string home = probe::current_user().home;
  if (!added.empty())
    if (Status made = posix::make_folders(home + "/.ssh", 0700); !made.ok()) return made;
  std::error_code error;
  const std::filesystem::path path =
      std::filesystem::weakly_canonical(home + "/.ssh/authorized_keys", error);
  const Result<posix::Fd> directory = posix::open_folder(path.parent_path());
  if (!directory.ok()) return added.empty() ? success() : directory.error();
  (void)::flock(directory.value().get(), LOCK_EX);
  const Result<std::string> old = posix::read_file_at(AT_FDCWD, path, max_link_file_bytes);
  if (!old.ok() && old.error().code != Code::not_found)
    return added.empty() && key.empty() ? success() : old.error();
  const std::string before = old.ok() ? old.value() : "";
  std::string kept;
  for (std::size_t at = 0; at < before.size();) {
    const std::size_t end = std::min(before.find('\n', at), before.size());
    const std::string_view line = std::string_view(before).substr(at, end - at);
    if (!line.starts_with("restrict,command=") ||
        !line.ends_with(key + std::string(link_key_comment)))
      kept += before.substr(at, end + 1 - at);
    at = end + 1;
  }
  if (!added.empty()) kept += (kept.empty() || kept.ends_with('\n') ? "" : "\n") + added + "\n";
  if (kept == before) return success();
  return posix::replace_file_at(directory.value().get(), path.filename(), kept,
                                posix::Durability::synced);
}

Status check_link_key(std::string_view key) {
  TextCursor cursor(key);
  const auto is_base64 = [](char c) { return is_alphanumeric(c) || c == '+' || c == '/'; };
  if (cursor.take("ssh-ed25519 ") && !cursor.rest().empty() &&
      std::ranges::all_of(cursor.rest(), is_base64))
    return success();
  return Error{Code::invalid, "the link's key is not an Ed25519 public key"};
}

}  // namespace

std::string link_key_path(const std::string& state) { return state + "/links/key"; }

Result<std::string> ensure_link_key(const std::string& state) {
  if (Status usable = config::use_state_folder(state); !usable.ok()) return usable.error();
  if (Status made = posix::make_folders(state + "/links", 0700); !made.ok()) return made.error();
  const std::string path = link_key_path(state);
  if (::access(path.c_str(), F_OK) != 0)
    if (auto made =
            run_ssh_tool({"ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", "-f", path});
        !made.ok())
      return made;
  const Result<std::string> line = run_ssh_tool({"ssh-keygen", "-y", "-f", path});
  return line.ok() ? Result(std::string(trimmed(line.value()))) : line;
}

Status test_ssh_link(const std::string& state, const net::PeerAddress& address) {
  if (!net::is_ssh_link(address)) return success();
  net::set_ssh_link_key(link_key_path(state));
  const Result<std::string> ran = run_ssh_tool(net::ssh_link_command(address));
  return ran.ok() ? success() : Status(ran.error());
}

Status authorize_link_key(const std::string& key) {
  if (Status valid = check_link_key(key); !valid.ok()) return valid;
  const std::string command = shell_words({posix::started_as(), "__service", "forward"});
  if (command.find_first_of("\"\\\n") != std::string::npos)
    return Error{Code::invalid, "the path of gpl has a quote or a backslash: " + command};
  return edit_authorized_keys(
      key, "restrict,command=\"" + command + "\" " + key + std::string(link_key_comment));
}

Status revoke_link_key(const std::string& key) {
  const Status valid = check_link_key(key);
  return valid.ok() ? edit_authorized_keys(key, "") : valid;
}

Status revoke_all_link_keys() { return edit_authorized_keys("", ""); }

}  // namespace gpl::startup
