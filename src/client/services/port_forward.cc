#include "gpl/client/port_forward.h"

#include <sys/resource.h>

#include <algorithm>
#include <string>
#include <utility>

namespace gpl::client {
namespace {

constexpr Duration tunnel_dial_timeout = seconds(2);
/// A worker that was directly reachable is probably restarting, and a relay would stay in use.
constexpr Duration direct_retry_time = seconds(10);

/// A local user with a lesser key would be a different user to other peers.
std::optional<Proof> proof_for_workers(const Session& session, const probe::Folders& folders) {
  if (session.proof()) return session.proof();
  std::optional<Proof> own = read_machine_proof(folders).value_or(std::nullopt);
  return own && (own->key.role() == auth::Role::peer || own->machines) ? own : std::nullopt;
}

}  // namespace

PortForward::PortForward(Session& session, const probe::Folders& folders, const Voice& voice)
    : session_(session),
      voice_(voice),
      folders_(folders),
      forwarder_(
          session.loop(),
          {[this](PeerId peer, const auto& told, const auto& made) { connect(peer, told, made); },
           [this](JobId job) {
             wake_ = session_.ask(wire::WakeService{job}, [](wire::Answer&&) {});
           },
           [this](const std::string& text) { voice_.say(text); }}) {
  // sshd allows only 10 sessions on a connection by default, so workers cannot have one each.
  if (session.ssh()) forwarder_.use_single_relay(PeerId{1});
}

Status PortForward::listen(const net::PeerAddress& address) {
  if (session_.level() < wire::OpenTunnel::added_in)
    return Error{Code::unsupported, "the peer runs gpl " + session_.peer_version() +
                                        ", which cannot forward ports. Upgrade gpl there and run "
                                        "'gpl worker restart'"};
  if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &files);
  }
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
  if (session_.ssh()) return connect_through_ssh(told, made);
  Path& path = paths_[peer];
  const std::vector<wire::Route>& routes = forwarder_.routes().routes;
  const auto route = std::ranges::find(routes, peer, &wire::Route::peer);
  const Result<net::PeerAddress> address =
      net::parse_peer_address(route != routes.end() ? route->address : "");
  // It is read each time, because the shared key may be retired while the forward runs.
  const std::optional<Proof> proof = proof_for_workers(session_, folders_);
  if (!proof || !address.ok()) return connect_through_peer(path, told, made);
  const auto dialed = [this, &path, told, made](Result<net::SecureSocket> socket) {
    const Moment now = session_.loop().now();
    path.was_direct = path.was_direct || socket.ok();
    path.failing_since =
        socket.ok() ? std::nullopt : std::optional(path.failing_since.value_or(now));
    if (!socket.ok() && (!path.was_direct || now - *path.failing_since >= direct_retry_time))
      return connect_through_peer(path, told, made);
    net::adopt_for<net::SecureSocket>(session_.loop(), told, made)(std::move(socket));
  };
  path.direct.emplace(session_.loop(), address.value(), proof->call(), tunnel_dial_timeout, dialed);
}

void PortForward::connect_through_peer(Path& path, const net::Connection::Told& told,
                                       const net::FarSessions::Made& made) {
  posix::Loop& loop = session_.loop();
  if (const auto* socket = std::get_if<std::string>(&session_.peer_place()))
    path.local_relay = net::Dialer::unix_socket(loop, *socket, tunnel_dial_timeout,
                                                net::adopt_for<posix::Fd>(loop, told, made));
  else
    path.relay.emplace(loop, std::get<net::PeerAddress>(session_.peer_place()),
                       session_.proof()->call(), tunnel_dial_timeout,
                       net::adopt_for<net::SecureSocket>(loop, told, made));
}

void PortForward::connect_through_ssh(const net::Connection::Told& told,
                                      const net::FarSessions::Made& made) {
  // The session logs in first, so that there is only one prompt.
  if (!session_.connected()) return made(Error{Code::not_found, "ssh is reconnecting"});
  if (ssh_failure_ && session_.loop().now() < ssh_retry_at_) return made(*ssh_failure_);
  ssh_.emplace(
      session_.loop(), *session_.ssh(), false, [this, told, made](Result<posix::Fd> socket) {
        if (!socket.ok()) {
          ssh_failure_ = socket.error();
          ssh_retry_at_ =
              session_.loop().now() + seconds(ssh_failure_->code == Code::denied ? 300 : 2);
        }
        net::adopt_for<posix::Fd>(session_.loop(), told, made)(std::move(socket));
      });
}

Status listen_for_user(net::ForwardListener& listener, const net::PeerAddress& address,
                       const Voice& voice) {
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
