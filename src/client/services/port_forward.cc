#include "gpl/client/port_forward.h"

#include <algorithm>
#include <string>
#include <utility>

#include "gpl/posix/process_info.h"
#include "gpl/posix/this_process.h"

namespace gpl::client {
PortForward::PortForward(Session& session, const config::Folders& folders, const Voice& voice)
    : session_(session),
      voice_(voice),
      connections_(session, folders),
      forwarder_(
          session.loop(),
          {[this](PeerId peer, const auto& told, const auto& made) { connect(peer, told, made); },
           [this](JobId job) {
             wake_ = session_.ask(wire::WakeService{job}, [](wire::Answer&&) {});
           },
           [this](const std::string& text) { voice_.say(text); }}) {
  if (session.ssh()) forwarder_.use_single_relay(WorkerConnections::ssh_relay);
}

Status PortForward::listen(const net::PeerAddress& address) {
  posix::raise_open_files();
  return listen_for_user(forwarder_.listener(), address, voice_);
}

void PortForward::follow(const wire::WatchRoutes& target, std::uint16_t remote_port) {
  forwarder_.set_remote_port(remote_port);
  routes_ = session_.ask(target, [this](wire::Answer&& response) {
    if (auto* routes = std::get_if<wire::Routes>(&response))
      return forwarder_.set_routes(std::move(*routes));
    refusal_ = Session::unexpected(response);
    forwarder_.set_routes({{}, {}, true});
  });
}

void PortForward::finish() {
  bool is_late = false;
  const posix::Timer limit = session_.loop().after(forward_linger, [&] { is_late = true; });
  (void)session_.run_until([&] { return is_late || !forwarder_.is_receiving(); });
}

void PortForward::connect(PeerId peer, const net::Connection::Told& told,
                          const net::FarSessions::Made& made) {
  const std::vector<wire::Route>& routes = forwarder_.routes().routes;
  const auto route = std::ranges::find(routes, peer, &wire::Route::peer);
  connections_.connect(peer, route != routes.end() ? route->address : "", told, made);
}

Status listen_for_user(net::ForwardListener& listener, const net::PeerAddress& address,
                       const Voice& voice) {
  if (Status usable = posix::check_inspection_tools(); !usable.ok()) return usable.error();
  if (Status bound = listener.listen(address); !bound.ok())
    return Error{Code::io, bound.error().message +
                               (bound.error().code == Code::not_found
                                    ? ". Use an address of this machine"
                                    : ". Choose another local port, or 0 for any free one")};
  if (!net::is_loopback_host(listener.address().host))
    voice.complain("warning: anyone who can reach " + net::to_text(listener.address()) +
                   " can connect to the job, without a key or encryption");
  return success();
}

}  // namespace gpl::client
