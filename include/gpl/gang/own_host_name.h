#pragma once

#include <map>
#include <string>

namespace gpl::gang {

/// Host names and their addresses. An empty address matches any.
using HostAddresses = std::map<std::string, std::string>;

std::string own_host_name();

/// Whether /etc/hosts maps each name to its address, and to no other.
bool hosts_file_has(const HostAddresses& names);
/// Whether each name resolves to its address. Blocks for at most half a second.
bool resolver_has(const HostAddresses& names);
bool can_replace_hosts_file();

/// Unless the names resolve already, gives this process and its future children a private
/// /etc/hosts, kept in `folder`. A name without an address gets a loopback address there. Returns
/// whether the names now resolve.
bool make_resolvable(const HostAddresses& names, const std::string& folder);

/// JAX's CPU collectives listen on the address of the machine's host name, and have no setting for
/// it. Debian's /etc/hosts maps that name to 127.0.1.1, which other nodes cannot reach.
///
/// Gives this process and its future children a private /etc/hosts, kept in `folder`, that maps the
/// name to `address`. Does so only if the file maps it to another address. Returns a warning if
/// that is needed but not possible.
std::string resolve_own_name_to(const std::string& address, const std::string& folder);

}  // namespace gpl::gang
