#include "gpl/client/actor_relay.h"

#include <algorithm>
#include <utility>

#include "gpl/attempt/actor_socket.h"

namespace gpl::client {
namespace {

constexpr Duration min_reopen_pause = milliseconds(5);
constexpr Duration max_reopen_pause = milliseconds(500);

}  // namespace

// Only the submitter may connect to an actor, so the machine's key is of no use.
ActorRelay::ActorRelay(Session& session)
    : session_(session),
      connections_(session, std::nullopt),
      workers_(session.loop(), [this](PeerId peer, const auto& told, const auto& made) {
        connections_.connect(peer, addresses_[peer], told, made);
      }) {}

void ActorRelay::add(JobId job, std::string directory, Refused refused) {
  const auto [entry, is_new] =
      actors_.try_emplace(job, Actor{std::move(directory), std::move(refused)});
  if (!is_new) return;
  Actor& actor = entry->second;
  actor.routes = session_.ask(wire::WatchRoutes{"", job, {}}, [this, &actor](wire::Answer&& said) {
    const auto* routes = std::get_if<wire::Routes>(&said);
    routes != nullptr ? set_routes(actor, *routes) : actor.refused(Session::unexpected(said));
  });
}

void ActorRelay::remove(JobId job) {
  const auto actor = actors_.extract(job);
  if (!actor) return;
  actor.mapped().routes.give_up();
  workers_.forget(actor.mapped().request);
}

void ActorRelay::set_routes(Actor& actor, const wire::Routes& routes) {
  actor.route = routes.routes.empty() ? std::nullopt : std::optional(routes.routes.back());
  if (!actor.route) return;
  addresses_[actor.route->peer] = actor.route->address;
  if (actor.attempt == actor.route->attempt) return;
  actor.pause = {};
  reopen(actor);
}

void ActorRelay::open(Actor& actor) {
  actor.end.reset();
  if (!actor.route) return;
  const wire::Route& route = *actor.route;
  actor.attempt = route.attempt;
  actor.request = workers_.ask(
      session_.ssh() ? WorkerConnections::ssh_relay : route.peer,
      wire::OpenTunnel{route.attempt, route.peer, 0},
      [this, &actor](Result<wire::Answer> response) { on_response(actor, std::move(response)); });
}

void ActorRelay::on_response(Actor& actor, Result<wire::Answer> response) {
  auto* data = response.ok() ? std::get_if<wire::TunnelData>(&response.value()) : nullptr;
  if (actor.end)
    return data != nullptr ? actor.end->receive(std::move(*data))
                           : actor.end->close_after_writing();
  if (!response.ok() && response.error().code != Code::unsupported) return reopen(actor);
  if (data == nullptr) return actor.refused(net::FarSessions::why_not(response));
  Result<posix::Fd> socket = attempt::connect_to_actor_socket(actor.directory);
  if (!socket.ok()) return reopen(actor);
  const auto send = [this, request = actor.request](wire::TunnelData message) {
    workers_.say(request, std::move(message));
  };
  Result<net::TunnelEnd> end = net::TunnelEnd::adopt(
      session_.loop(), std::move(socket).value(), {send, [this, &actor](bool) { reopen(actor); }});
  if (!end.ok()) return reopen(actor);
  actor.end.emplace(std::move(end).value());
  actor.pause = {};
}

void ActorRelay::reopen(Actor& actor) {
  workers_.forget(std::exchange(actor.request, 0));
  actor.attempt.reset();
  actor.retry = session_.loop().after(actor.pause, [this, &actor] { open(actor); });
  actor.pause =
      std::clamp(milliseconds(2 * actor.pause.count_ms), min_reopen_pause, max_reopen_pause);
}

}  // namespace gpl::client
