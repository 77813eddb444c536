// Carries forwarded connections to the ports of jobs and the sockets of actors.
#include <optional>
#include <string>
#include <utility>

#include "gpl/attempt/actor_socket.h"
#include "gpl/attempt/attempt_folder.h"
#include "gpl/core/service.h"
#include "gpl/net/dialer.h"
#include "gpl/net/tunnel_end.h"
#include "gpl/posix/clock.h"
#include "peer/clients/answers.h"
#include "peer/clients/jobs/admission.h"

namespace gpl::peer {
namespace {

/// A connection waits for a port that gpl did not assign only while the job is this young.
constexpr Duration other_port_start_time = seconds(30);

/// The worker's end of a tunnel.
class TunnelAnswer : public AnsweringWith<TunnelContext> {
 public:
  TunnelAnswer(ClientSession& client, OpenQuestion question, const TunnelContext& context,
               const wire::OpenTunnel& request, bool may_listen_later, bool is_to_actor)
      : AnsweringWith(client, std::move(question), context),
        request_(request),
        may_listen_later_(may_listen_later),
        is_to_actor_(is_to_actor) {
    ++session().open_tunnels;
    context.ports.add_tunnel(request_.attempt);
  }
  ~TunnelAnswer() override {
    --session().open_tunnels;
    context().ports.remove_tunnel(request_.attempt);
  }

  void begin() override {
    if (is_to_actor_)
      return open(attempt::connect_to_actor_socket(
          attempt::AttemptFolder::path_of(context().local.attempts_folder(), request_.attempt)));
    context().ports.find_listener(
        request_.attempt, request_.port,
        guarded([this](const JobPorts::Listener& listener) { connect(listener); }));
  }
  void tunnel_data(wire::TunnelData& data) override {
    if (end_) end_->receive(std::move(data));
  }

 private:
  void connect(const JobPorts::Listener& listener) {
    if (!listener.problem.empty()) {
      const bool is_final = request_.port != 0 && (listener.is_foreign || !may_listen_later_);
      return is_final ? refuse({Code::not_found, listener.problem})
                      : answer(wire::Again{listener.problem});
    }
    dialer_ = net::Dialer::tcp(context().local.loop, {listener.host, listener.port},
                               [this](Result<posix::Fd> socket) { open(std::move(socket)); });
  }

  void open(Result<posix::Fd> socket) {
    const auto send = [this](wire::TunnelData data) { answer(std::move(data)); };
    const auto finished = [this](bool is_complete) {
      is_complete ? answer(wire::Done{}) : refuse({Code::io, "the job reset the connection"});
    };
    Result<net::TunnelEnd> end =
        socket.ok() ? net::TunnelEnd::adopt(context().local.loop, std::move(socket).value(),
                                            {send, finished})
                    : socket.error();
    if (!end.ok()) return answer(wire::Again{end.error().message});
    end_.emplace(std::move(end).value());
    send({});
  }

  wire::OpenTunnel request_;
  bool may_listen_later_;
  bool is_to_actor_;
  std::optional<net::Dialer> dialer_;
  std::optional<net::TunnelEnd> end_;
};

/// Relays a tunnel for a client that cannot reach the worker. Flow control is end to end.
class RelayedTunnelAnswer : public AnsweringWith<TunnelContext> {
 public:
  RelayedTunnelAnswer(ClientSession& client, OpenQuestion question, const TunnelContext& context,
                      const wire::OpenTunnel& request)
      : AnsweringWith(client, std::move(question), context), request_(request) {
    ++session().open_tunnels;
    posix::Loop& loop = context.local.loop;
    if (!session().tunnel_peers)
      session().tunnel_peers.emplace(loop, connect_by_mesh(loop, context.mesh));
  }
  ~RelayedTunnelAnswer() override {
    --session().open_tunnels;
    session().tunnel_peers->forget(number_);
  }

  void begin() override {
    number_ =
        session().tunnel_peers->ask(request_.peer, request_, [this](Result<wire::Answer> response) {
          if (response.ok()) return answer(std::move(response).value());
          const std::string why =
              context().names.of(request_.peer) + ": " + response.error().message;
          response.error().code == Code::unsupported ? refuse({Code::unsupported, why})
                                                     : answer(wire::Again{why});
        });
  }
  void tunnel_data(wire::TunnelData& data) override {
    session().tunnel_peers->say(number_, std::move(data));
  }

 private:
  wire::OpenTunnel request_;
  FarSessions::Number number_ = 0;
};

}  // namespace

void open_tunnel(const TunnelContext& context, ClientSession& session, const OpenQuestion& question,
                 const wire::OpenTunnel& asked) {
  const auto postpone = [&](const char* why) { session.answer(question, wire::Again{why}); };
  const ClusterState* state = context.replicated.state();
  const PlacedTasks* placed = state != nullptr ? state->find_under_way(asked.attempt) : nullptr;
  if (placed == nullptr || placed->peer != asked.peer) return postpone("the job is not running");
  const JobRecord& job = *state->find_job(placed->job);
  if (!session.may_use(question, job)) return;
  if (session.open_tunnels >= net::max_tunnels) return postpone("too many connections");
  const bool is_to_actor = asked.port == 0 && has_caller_socket(job.description->spec);
  // A peer that relays the request has checked its own client.
  if (is_to_actor && !session.caller().is_peer && !session.owns(job))
    return session.refuse(question, {Code::denied, "permission denied: " + name_of_job(job.id) +
                                                       " is another user's actor"});
  if (asked.port == 0 && !is_to_actor && !*job.description->spec.port)
    return session.refuse(question, {Code::invalid, "the job has no port of its own"});
  if (asked.peer != context.local.identity.peer)
    return session.work_on<RelayedTunnelAnswer>(question, context, asked);

  if (!context.keeper.connected()) return postpone("the worker is starting");
  // The forward's routes may be out of date.
  if (is_service(*job.description) &&
      (is_leaving(*placed) || !context.ports.health_of(asked.attempt).is_ready))
    return postpone("the replica is not ready");
  session.work_on<TunnelAnswer>(
      question, context, asked,
      !placed->begun || posix::wall_clock() < placed->begun->at + other_port_start_time,
      is_to_actor);
}

}  // namespace gpl::peer
