#include "client/services/local_forward.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "gpl/attempt/docker_lifeline.h"
#include "gpl/attempt/job_port.h"
#include "gpl/client/port_forward.h"
#include "gpl/net/dialer.h"
#include "gpl/net/tunnel_end.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/tcp_sockets.h"

namespace gpl::client {
namespace {

constexpr Duration server_search_interval = milliseconds(100);

bool has_port_placeholder(const JobSpec& spec) {
  const auto has_it = [](const std::string& text) { return attempt::with_port(text, 1) != text; };
  return std::ranges::any_of(spec.command, has_it) ||
         std::ranges::any_of(spec.env, has_it, &EnvironmentVariable::value);
}

}  // namespace

/// Both ends of one tunnel: the client's first, then the server's.
struct LocalForward::Relay {
  posix::Fd client;  ///< until the server is connected
  posix::Timer retry;
  std::optional<net::Dialer> dialer;
  std::array<std::optional<net::TunnelEnd>, 2> ends;
};

LocalForward::LocalForward(posix::Loop& loop, const Voice& voice) : loop_(loop), voice_(voice) {}

Status LocalForward::open(const net::PeerAddress& address, JobSpec& spec) {
  const auto accepted = [this](posix::Fd socket) {
    if (relays_.size() >= net::max_tunnels) return;
    const auto relay = relays_.emplace_back(std::make_shared<Relay>());
    relay->client = std::move(socket);
    connect(relay);
  };
  listener_.emplace(loop_, accepted, [this](const std::string& text) { voice_.say(text); });
  if (Status bound = listen_for_user(*listener_, address, voice_); !bound.ok()) return bound;
  if (address.host.empty() && address.port != 0 && !has_port_placeholder(spec)) {
    listener_.reset();
    job_port_ = address.port;
    voice_.say("the job runs on this machine, so it gets port " + std::to_string(job_port_) +
               " itself");
  } else {
    job_port_ = attempt::next_free_port().value_or(0);
    if (job_port_ == 0) return Error{Code::busy, "cannot find a free port for the job"};
    voice_.say("forwarding " + net::to_text(listener_->address()) + " to the job");
  }
  spec.port = std::optional(JobPort{job_port_, true});
  return success();
}

void LocalForward::connect(const std::shared_ptr<Relay>& relay) {
  if (listener_->is_abandoned(relay->client.get())) return static_cast<void>(relays_.remove(relay));
  const auto is_listening = [this] {
    return posix::is_socket_at(server_.descriptor, server_.inode);
  };
  if (!is_listening() && next_search_ <= loop_.now()) {
    next_search_ = loop_.now() + server_search_interval;
    const std::vector<posix::TcpListener> listeners = posix::tcp_listeners();
    server_ = attempt::find_listener(
        listeners, posix::sockets_of(attempt::with_docker_processes(posix::descendants(false))),
        job_port_, true);
    if (server_.is_exposed) listener_->warn(attempt::format_exposure(job_port_, "this machine"));
  }
  // The relay owns the timer and the dialer, so it is alive when they call.
  const std::weak_ptr<Relay> weak = relay;
  const auto retry = [this, weak] {
    weak.lock()->retry =
        loop_.after(server_search_interval, [this, weak] { connect(weak.lock()); });
  };
  if (!is_listening()) return retry();
  relay->dialer = net::Dialer::tcp(loop_, {server_.host, server_.port},
                                   [this, weak, retry](Result<posix::Fd> server) {
                                     if (!server.ok()) return retry();
                                     if (const auto alive = weak.lock())
                                       join(alive, std::move(server).value());
                                   });
}

/// Messages pass through the loop, because an end must not be entered from its own callback.
void LocalForward::join(const std::shared_ptr<Relay>& relay, posix::Fd server) {
  const std::weak_ptr<Relay> weak = relay;
  for (const std::size_t side : {0U, 1U}) {
    const auto send = [this, weak, side](wire::TunnelData message) {
      loop_.post([weak, side, data = std::move(message)]() mutable {
        if (const auto both = weak.lock(); both && both->ends[1 - side])
          both->ends[1 - side]->receive(std::move(data));
      });
    };
    const auto finished = [this, weak, side](bool) {
      loop_.post([this, weak, side] {
        const auto both = weak.lock();
        if (!both) return;
        both->ends[side].reset();
        if (both->ends[1 - side]) return both->ends[1 - side]->close_after_writing();
        relays_.remove(both);
      });
    };
    Result<net::TunnelEnd> end = net::TunnelEnd::adopt(
        loop_, std::move(side == 0 ? relay->client : server), {send, finished});
    if (!end.ok()) return static_cast<void>(relays_.remove(relay));
    relay->ends[side].emplace(std::move(end).value());
  }
}

void LocalForward::finish() {
  const auto is_receiving = [](const std::shared_ptr<Relay>& relay) {
    return relay->ends[0] && !relay->ends[0]->has_written_all();
  };
  const Moment deadline = loop_.now() + forward_linger;
  while (loop_.now() < deadline && std::ranges::any_of(relays_, is_receiving))
    loop_.run_one(deadline - loop_.now());
}

}  // namespace gpl::client
