#include "gpl/net/forwarder.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "gpl/posix/random.h"
#include "gpl/posix/tcp_sockets.h"

namespace gpl::net {
namespace {

constexpr Duration forward_check_interval = milliseconds(100);
constexpr Duration silent_route_pause = seconds(5);
constexpr Duration report_waiting_after = seconds(3);
constexpr Duration max_connection_wait = seconds(3600);
/// A burst of held connections must not overflow the listen queue of a server that has just
/// started.
constexpr std::size_t max_opening = 128;

}  // namespace

Forwarder::Forwarder(posix::Loop& loop, Callbacks callbacks)
    : loop_(loop),
      wake_(std::move(callbacks.wake)),
      peers_(loop, std::move(callbacks.connect)),
      turn_(posix::some_number()),
      listener_(
          loop, [this](posix::Fd socket) { accept(std::move(socket)); },
          std::move(callbacks.warn)) {}

void Forwarder::set_routes(wire::Routes routes) {
  if (routes == routes_) return;
  routes_ = std::move(routes);
  next_wake_ = {};
  std::erase_if(
      uses_, [this](const auto& use) { return use.second.clients == 0 && !has_route(use.first); });
  check_pending();
}

bool Forwarder::is_receiving() const {
  return std::ranges::any_of(clients_, [](const auto& each) {
    return each.second.end && !each.second.end->has_written_all();
  });
}

bool Forwarder::has_route(const Fence& attempt) const {
  return std::ranges::count(routes_.routes, attempt, &wire::Route::attempt) > 0;
}

void Forwarder::accept(posix::Fd socket) {
  if (clients_.size() >= max_tunnels)
    return listener_.warn("refused a connection: the forward has reached its limit of " +
                          std::to_string(max_tunnels) + " connections");
  clients_.emplace(++last_id_, Client{std::move(socket), loop_.now()});
  waiting_.insert(last_id_);
  dispatch();
}

void Forwarder::dispatch() {
  const Moment now = loop_.now();
  while (routes_.has_ended && !waiting_.empty()) remove(*waiting_.begin());
  while (!waiting_.empty() && opening_.size() < max_opening) {
    const wire::Route* route = choose_route(now);
    if (route == nullptr) break;
    const ClientId id = *waiting_.begin();
    opening_.insert(waiting_.extract(id));
    RouteUse& use = uses_[route->attempt];
    ++use.clients;
    if (use.retry_at) use.retry_at = now + silent_route_pause;
    Client& client = clients_.at(id);
    client.route = *route;
    client.routed_at = now;
    client.request = peers_.ask(
        relay_.value_or(route->peer), wire::OpenTunnel{route->attempt, route->peer, remote_port_},
        [this, id](Result<wire::Answer> response) { on_response(id, std::move(response)); });
  }
  if (!waiting_.empty() && routes_.idle_job != JobId{} && next_wake_ <= now) {
    next_wake_ = now + seconds(2);
    wake_(routes_.idle_job);
  }
  if (waiting_.size() + opening_.size() > 0 && !next_check_.pending())
    next_check_ = loop_.after(forward_check_interval, [this] { check_pending(); });
}

const wire::Route* Forwarder::choose_route(Moment now) {
  const wire::Route* best = nullptr;
  ++turn_;
  for (std::size_t i = 0; i < routes_.routes.size(); ++i) {
    const wire::Route& route = routes_.routes[(turn_ + i) % routes_.routes.size()];
    const RouteUse& use = uses_[route.attempt];
    if (use.retry_at <= now && (best == nullptr || use.clients < uses_[best->attempt].clients))
      best = &route;
  }
  return best;
}

void Forwarder::on_response(ClientId id, Result<wire::Answer> response) {
  Client& client = clients_.at(id);
  auto* data = response.ok() ? std::get_if<wire::TunnelData>(&response.value()) : nullptr;
  if (!opening_.contains(id)) {
    client.is_remote_done = data == nullptr;
    if (client.end)
      return data != nullptr ? client.end->receive(std::move(*data))
                             : client.end->close_after_writing();
    if (client.is_remote_done) remove(id);
    return;
  }
  if (data != nullptr) {
    on_open(id);
  } else if (!response.ok() && response.error().code != Code::unsupported) {
    problem_ = response.error().message;
    requeue(id, forward_check_interval);
  } else {
    listener_.warn("cannot forward a connection: " + FarSessions::why_not(response).message);
    uses_[client.route->attempt].retry_at.reset();
    remove(id);
  }
  dispatch();
}

void Forwarder::on_open(ClientId id) {
  Client& client = clients_.at(id);
  opening_.erase(id);
  uses_[client.route->attempt].retry_at.reset();
  problem_.clear();
  const auto send = [this, request = client.request](wire::TunnelData data) {
    peers_.say(request, std::move(data));
  };
  // After a complete exchange, the worker may still have data to write.
  const auto finished = [this, id, &client](bool is_complete) {
    is_complete && !client.is_remote_done ? client.end.reset() : remove(id);
  };
  Result<TunnelEnd> end = TunnelEnd::adopt(loop_, std::move(client.socket), {send, finished});
  if (end.ok()) return static_cast<void>(client.end.emplace(std::move(end).value()));
  listener_.warn(end.error().message);
  remove(id);
}

void Forwarder::requeue(ClientId id, Duration route_pause) {
  uses_[clients_.at(id).route->attempt].retry_at = loop_.now() + route_pause;
  leave_route(id);
  waiting_.insert(id);
}

void Forwarder::leave_route(ClientId id) {
  Client& client = clients_.at(id);
  if (!client.route) return;
  --uses_[client.route->attempt].clients;
  client.route.reset();
  peers_.forget(client.request);
  opening_.erase(id);
}

void Forwarder::remove(ClientId id) {
  leave_route(id);
  waiting_.erase(id);
  clients_.erase(id);
}

void Forwarder::check_pending() {
  const Moment now = loop_.now();
  for (const ClientId id : std::vector(opening_.begin(), opening_.end())) {
    Client& client = clients_.at(id);
    if (!has_route(client.route->attempt)) {
      requeue(id, {});
    } else if (routes_.routes.size() > 1 && now - client.routed_at >= client.open_timeout) {
      client.open_timeout.count_ms *= 2;  // the network may merely be slow
      requeue(id, silent_route_pause);
    }
  }
  for (const ClientId id : std::vector(waiting_.begin(), waiting_.end())) {
    const Client& client = clients_.at(id);
    // Data sent before a close is delivered, unless requests that timed out would fill the forward.
    const bool may_drop =
        waiting_.size() > max_tunnels / 2 || !posix::has_unread_data(client.socket.get());
    if (now - client.accepted_at >= max_connection_wait ||
        (may_drop && listener_.is_abandoned(client.socket.get())))
      remove(id);
  }
  if (!waiting_.empty() && now - clients_.at(*waiting_.begin()).accepted_at >= report_waiting_after)
    listener_.warn("connections are waiting: " + (routes_.routes.empty() ? "the job is not ready"
                                                  : problem_.empty() ? "the job does not respond"
                                                                     : problem_));
  dispatch();
}

}  // namespace gpl::net
