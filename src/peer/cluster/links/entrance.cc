#include "peer/cluster/links/entrance.h"

#include <fcntl.h>

#include <cstdint>
#include <string>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "peer/cluster/links/address_book.h"

namespace gpl::peer {
namespace {

Error with_way_out(Error error) {
  if (error.code == Code::busy)
    error.message +=
        ". Another program is using that port. Stop it, or choose a different port with --listen "
        "ADDRESS:PORT";
  return error;
}

/// STATE/peer/port: the free port that it listened at the last time; 0: none is known.
std::uint16_t read_port(const std::string& state) {
  const Result<std::string> text = posix::read_file_at(AT_FDCWD, state + "/peer/port", 16);
  return text.ok() ? number_in<std::uint16_t>(text.value()).value_or(0) : 0;
}

void keep_port(const std::string& state, std::uint16_t port) {
  const Result<posix::Fd> folder = posix::open_folder(state + "/peer");
  if (folder.ok())
    (void)posix::replace_file_at(folder.value().get(), "port", std::to_string(port),
                                 posix::Durability::none);
}

}  // namespace

Result<net::Listener> Entrance::listen_at(const net::PeerAddress& address) {
  net::Listener::Told to;
  to.accepted = mesh_.weakly([this](posix::Fd socket, const net::PeerAddress& from) {
    if (gate_) gate_->take(std::move(socket), from);
  });
  to.note = mesh_.weakly([this](const std::string& text) { mesh_.note(text); });
  return net::Listener::listen_tcp(mesh_.loop, address, std::move(to));
}

Status Entrance::open() {
  const MeshOptions& options = mesh_.options;
  net::Gate::Told to;
  to.entered = mesh_.weakly([this](net::SecureSocket socket) { entered_(std::move(socket)); });
  to.note = mesh_.weakly([this](const std::string& text) { mesh_.note(text); });
  gate_.emplace(mesh_.loop, auth::Answering{options.key, options.own}, net::GateLimits{},
                std::move(to));
  // An ephemeral worker leaves the default port to a permanent peer on the same machine.
  const std::uint16_t usual_port = options.is_ephemeral ? 0 : net::default_port;
  net::PeerAddress at = options.listen.value_or(net::PeerAddress{"::", usual_port});
  const std::uint16_t said = at.port;
  const std::uint16_t before = read_port(options.state_folder);
  if (said == 0) at.port = before;
  auto made = listen_at(at);
  if (!options.listen && !made.ok() && made.error().code != Code::busy) {
    at.host = "0.0.0.0";  // a machine without IPv6
    made = listen_at(at);
  }
  for (const std::uint16_t port : {before, std::uint16_t{0}})
    if (!made.ok() && (said == 0 || !options.listen)) made = listen_at({at.host, port});
  if (!made.ok()) return with_way_out(std::move(made).error());
  listener_.emplace(std::move(made).value());
  const std::uint16_t port = address().port;
  if (port == said || port == before || options.is_ephemeral) return success();
  keep_port(options.state_folder, port);
  if (!options.listen)
    mesh_.note("port " + std::to_string(said) +
               " is in use by another program, so this peer listens on port " +
               std::to_string(port) +
               " instead. Machines that multicast does not reach must use this port to connect. To "
               "choose a fixed port, use --listen ADDRESS:PORT");
  return success();
}

std::vector<std::string> Entrance::addresses(const std::string& routed_host) const {
  std::vector<std::string> all;
  if (const auto& mapped = mesh_.options.public_address) all.push_back(net::to_text(*mapped));
  const bool is_bound = reach_of(address().host) != AddressReach::nowhere;
  const std::string best = is_bound              ? address().host
                           : routed_host.empty() ? own_address()
                                                 : routed_host;
  all.push_back(net::to_text({best.empty() ? "localhost" : best, address().port}));
  if (is_bound) return all;
  for (const std::string& host : interface_addresses())
    if (reach_of(host) == AddressReach::wide && host != best)
      all.push_back(net::to_text({host, address().port}));
  return all;
}

void Entrance::close() {
  listener_.reset();
  gate_.reset();
}

}  // namespace gpl::peer
