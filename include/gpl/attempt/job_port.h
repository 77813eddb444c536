#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/posix/tcp_sockets.h"
#include "gpl/wire/keeper_message.h"

/// Chooses TCP ports for jobs, and finds the sockets on which they listen.
namespace gpl::attempt {

/// Returns a port that nothing uses and that this process has not returned recently.
std::optional<std::uint16_t> next_free_port();
/// Whether a server would fail to listen on the port, because another socket has it.
bool is_port_taken(std::uint16_t port);
/// Replaces each {port} in `text`. The shell's ${port} stays as it is.
std::string with_port(std::string text, std::uint16_t port);

/// Finds the socket among `own`, a result of posix::sockets_of, that listens on the port. The
/// result has no `request`. `is_assigned`: gpl gave the job this port.
/// List `listeners` before the job's processes and sockets. Otherwise a server that starts in
/// between appears to be another program.
wire::from_keeper::ListenerFound find_listener(const std::vector<posix::TcpListener>& listeners,
                                               const std::map<std::uint64_t, std::string>& own,
                                               std::uint16_t port, bool is_assigned);
/// The warning for ListenerFound::is_exposed.
std::string format_exposure(std::uint16_t port, std::string_view peer);

}  // namespace gpl::attempt
