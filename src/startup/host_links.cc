#include "gpl/startup/host_links.h"

#include <fcntl.h>

#include <algorithm>

#include "gpl/client/ssh_address.h"
#include "gpl/config/folders.h"
#include "gpl/core/text.h"
#include "gpl/net/ssh_link.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/probe/machine.h"
#include "startup/host_link_table.h"
#include "startup/link_keys.h"

namespace gpl::startup {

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
  return Error{Code::not_found, "no worker runs on " + probe::host_name()};
}

}  // namespace gpl::startup
