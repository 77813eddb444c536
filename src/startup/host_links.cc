#include "gpl/startup/host_links.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "gpl/cli/output.h"
#include "gpl/cli/session.h"
#include "gpl/client/ssh_address.h"
#include "gpl/core/text.h"
#include "gpl/net/ssh_link.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/spawn.h"
#include "gpl/posix/this_process.h"
#include "gpl/probe/machine.h"
#include "gpl/startup/enrolment.h"
#include "startup/host_link_table.h"

namespace gpl::startup {
namespace {

constexpr std::size_t max_link_file_bytes = std::size_t{1} << 20U;
/// The comment of each line that gpl adds to authorized_keys.
constexpr std::string_view link_key_comment = " gpl-link";

std::string link_key_path(const std::string& state) { return state + "/links/key"; }

HostLinks read_host_links(const std::string& state) {
  return HostLinks::parse(
      posix::read_file_at(AT_FDCWD, state + "/links/table", max_link_file_bytes).value_or(""));
}

Result<net::PeerAddress> parse_route(const std::string& text) {
  if (!text.starts_with(client::SshAddress::scheme)) return net::parse_peer_address(text);
  const Result<client::SshAddress> ssh = client::SshAddress::parse(text);
  if (!ssh.ok()) return ssh.error();
  if (ssh.value().user.empty() || ssh.value().port == 0)
    return Error{Code::invalid, in_quotes(text) + " lacks a user or a port"};
  return net::ssh_link_address(ssh.value().user, ssh.value().host, ssh.value().port);
}

Status write_host_links(const std::string& state, const HostLinks& links) {
  for (const HostLinks::Route& route : links.routes)
    if (const auto address = parse_route(route.address); !address.ok()) return address.error();
  if (links == HostLinks()) return remove_host_links(state);
  if (Status usable = config::use_state_folder(state); !usable.ok()) return usable;
  if (Status made = posix::make_folders(state + "/links", 0700); !made.ok()) return made;
  const Result<posix::Fd> directory = posix::open_folder(state + "/links");
  if (!directory.ok()) return directory.error();
  return posix::replace_file_at(directory.value().get(), "table", links.text(),
                                posix::Durability::synced);
}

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

/// Returns the type and the public half of the key.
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

Status authorize_link_key(const std::string& key) {
  if (Status valid = check_link_key(key); !valid.ok()) return valid;
  const std::string command = shell_words({posix::started_as(), "__service", "forward"});
  if (command.find_first_of("\"\\\n") != std::string::npos)
    return Error{Code::invalid, "the path of gpl has a quote or a backslash: " + command};
  return edit_authorized_keys(
      key, "restrict,command=\"" + command + "\" " + key + std::string(link_key_comment));
}

Status test_ssh_link(const std::string& state, const std::string& url) {
  const Result<net::PeerAddress> address = parse_route(url);
  if (!address.ok()) return address.error();
  if (!net::is_ssh_link(address.value())) return success();
  net::set_ssh_link_key(link_key_path(state));
  const Result<std::string> ran = run_ssh_tool(net::ssh_link_command(address.value()));
  return ran.ok() ? success() : Status(ran.error());
}

/// Like `gpl join`, but an inviter that this machine cannot reach is no failure.
Result<std::string> try_to_join(const config::Folders& folders, const std::string& text) {
  const Result<auth::JoinTicket> ticket = auth::JoinTicket::parse(text);
  if (!ticket.ok()) return ticket.error();
  const client::Voice quiet(true);
  const Result<MemberRecord> joined = join_with(ticket.value(), false, {}, folders, quiet);
  if (joined.ok()) return std::string();
  if (joined.error().code != Code::not_found) return joined.error();
  return "unreachable " + joined.error().message;
}

Result<std::string> perform_link_step(const std::string& step, const config::Folders& folders) {
  const std::string& state = folders.state;
  if (step == "show") return read_host_links(state).text();
  if (step == "key") return ensure_link_key(state);
  const std::string input(
      trimmed(posix::read_bytes(STDIN_FILENO, max_link_file_bytes).value_or("")));
  if (step == "join") return try_to_join(folders, input);
  Status done = Error{Code::invalid, "unknown step " + in_quotes(step)};
  if (step == "set") done = write_host_links(state, HostLinks::parse(input));
  if (step == "authorize") done = authorize_link_key(input);
  if (step == "revoke" && (done = check_link_key(input)).ok())
    done = edit_authorized_keys(input, "");
  if (step == "test") done = test_ssh_link(state, input);
  return done.ok() ? Result(std::string()) : done.error();
}

}  // namespace

std::vector<net::PeerAddress> open_host_links(const std::string& state_directory) {
  net::set_ssh_link_key(link_key_path(state_directory));
  std::vector<net::PeerAddress> addresses;
  for (const HostLinks::Route& route : read_host_links(state_directory).routes)
    if (const auto address = parse_route(route.address); address.ok())
      addresses.push_back(address.value());
  return addresses;
}

void use_host_links(peer::PeerOptions& options) {
  std::ranges::copy(open_host_links(options.state_folder), std::back_inserter(options.seeds));
  if (const auto address =
          net::parse_peer_address(read_host_links(options.state_folder).public_address);
      address.ok())
    options.public_address = address.value();
}

Status remove_host_links(const std::string& state_directory) {
  return posix::remove_tree_at(AT_FDCWD, state_directory + "/links");
}

void record_listening_address(const std::string& state_directory, const std::string& address) {
  if (const Result<posix::Fd> directory = posix::open_folder(state_directory + "/peer");
      directory.ok())
    (void)posix::replace_file_at(directory.value().get(), "address", address);
}

Result<net::PeerAddress> read_listening_address(const std::string& state_directory) {
  const Result<std::string> text =
      posix::read_file_at(AT_FDCWD, state_directory + "/peer/address", 1024);
  if (text.ok()) return net::parse_peer_address(text.value());
  return Error{Code::not_found, "no worker of gpl 0.4.0 or newer runs on " + probe::host_name()};
}

Status revoke_all_link_keys() { return edit_authorized_keys("", ""); }

int run_link_step(const std::string& step) {
  const Result<config::Folders> folders = cli::own_folders();
  const Result<std::string> output =
      folders.ok() ? perform_link_step(step, folders.value()) : folders.error();
  return output.ok() ? cli::print(output.value()) : cli::complain_of(output.error(), 1);
}

}  // namespace gpl::startup
