#include "peer/execution/services/service_addresses.h"

#include <fcntl.h>

#include <utility>

#include <algorithm>
#include "gpl/attempt/job_port.h"
#include "gpl/config/folders.h"
#include "gpl/config/job_accounts.h"
#include "gpl/core/owner.h"
#include "gpl/core/service.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/posix/privileges.h"
#include "gpl/posix/record.h"
#include "peer/execution/services/routes.h"

namespace gpl::peer {
namespace {

constexpr const char* service_ports_file = "service_ports";

std::string forward_key(const ServiceUse& service) {
  const Submitter& owner = service.owner;
  return joined({service.name, owner.client, hex(owner.peer.value), std::to_string(owner.uid)},
                " ");
}

/// The leader relays tunnels from or to an ephemeral worker if neither side can dial the other.
PeerId next_hop(Cluster& cluster, PeerId peer) {
  const PeerId broker = cluster.mesh().is_up(peer) ? PeerId{} : cluster.broker_for(peer);
  return broker != PeerId{} ? broker : peer;
}

}  // namespace

ServiceAddresses::ServiceAddresses(const LocalPeer& local, Cluster& cluster, Pool& pool,
                                   KeeperLink& keeper)
    : local_(local), cluster_(cluster), pool_(pool), keeper_(keeper) {
  const std::string path = local.state_folder + "/peer/" + service_ports_file;
  const posix::Record saved =
      posix::Record::decode(posix::read_file_at(AT_FDCWD, path, 1U << 20).value_or(""))
          .value_or({});
  for (const auto& [key, port] : saved.pairs())
    ports_[key] = number_in<std::uint16_t>(port).value_or(0);
  ClusterEvents& events = cluster.events();
  events.state_changed.subscribe(ticket_, [this] {
    // After a restart, the saved ports reopen as soon as the log shows their jobs.
    forwards_.size() < ports_.size() ? reconcile() : update_routes();
  });
  events.state_restored.subscribe(ticket_, [this](const ClusterState&) { reconcile(); });
  events.tick.subscribe(ticket_, [this] { reconcile(); });
}

Result<std::vector<EnvironmentVariable>> ServiceAddresses::variables_for(
    const JobDescription& job, const std::optional<Isolation>& isolation) {
  std::vector<EnvironmentVariable> variables;
  for (const ServiceUse& service : *job.services) {
    if (Status opened = open(service); !opened.ok()) return opened.error();
    if (isolation)
      forwards_.at(forward_key(service)).forwarder->listener().allow(isolation->account.uid);
    variables.push_back({service_variable(service.name),
                         net::to_text({"127.0.0.1", ports_.at(forward_key(service))})});
  }
  return variables;
}

Status ServiceAddresses::open(const ServiceUse& service) {
  const std::string key = forward_key(service);
  const auto [entry, is_new] = forwards_.try_emplace(key);
  Forward& forward = entry->second;
  forward.used_at = local_.loop.now();
  if (!is_new) return success();
  forward.service = service;
  net::ForwardListener& listener =
      forward.forwarder.emplace(local_.loop, callbacks_for(forward)).listener();
  listener.on_dropped([this, &forward] { warn_of_dropped_data(forward); });
  const auto saved = ports_.find(key);
  // The kernel could give an ephemeral port to a connection while this peer restarts.
  const std::uint16_t port =
      saved != ports_.end() ? saved->second : attempt::next_free_port().value_or(0);
  if (Status listening = listener.listen({"127.0.0.1", port}); !listening.ok()) {
    forwards_.erase(key);
    return listening;
  }
  ports_[key] = listener.address().port;
  save();
  update_routes();
  return success();
}

net::Forwarder::Callbacks ServiceAddresses::callbacks_for(Forward& forward) {
  const auto connect = [this, &forward](PeerId peer, net::Connection::Told told,
                                        FarSessions::Made made) {
    if (peer != local_.identity.peer)
      return connect_by_mesh(local_.loop, cluster_.mesh())(next_hop(cluster_, peer),
                                                           std::move(told), std::move(made));
    forward.own_peer = net::Dialer::unix_socket(
        local_.loop, config::socket_path(local_.state_folder, "peer.sock").value_or(""), seconds(2),
        net::adopt_for<posix::Fd>(local_.loop, std::move(told), std::move(made)));
  };
  // The forwarder may call this while a command is being applied.
  const auto wake = [this](JobId job) {
    local_.loop.post(ticket_.guard([this, job] {
      if (cluster_.replicated().is_open())
        cluster_.replicated().propose(command::Wake{job, posix::wall_clock()}, [](const auto&) {});
    }));
  };
  return {connect, wake, [this, &forward](const std::string& text) {
            local_.tell("--service " + forward.service.name + ": " + text);
          }};
}

/// The sender is unknown, so every job that uses the address here is warned, once.
void ServiceAddresses::warn_of_dropped_data(Forward& forward) {
  const std::string text =
      "--service " + forward.service.name +
      ": dropped the data of a connection that was closed before its user could be checked. Make "
      "the program wait for a response, or for the server to close";
  if (forward.warned.empty()) local_.note(text);
  const ClusterState* state = cluster_.replicated().known_state();
  if (state == nullptr) return;
  const std::set<Fence> before = std::exchange(forward.warned, {});
  for (const AttemptId id : state->placed_on(local_.identity.peer)) {
    const PlacedTasks& placed = *state->find_placed(id);
    if (std::ranges::count(*state->find_job(placed.job)->description->services,
                           forward_key(forward.service), forward_key) == 0)
      continue;
    const Fence attempt = placed.begun ? placed.attempt_at(placed.begun->task) : attempt_of(placed);
    forward.warned.insert(attempt);
    if (!before.contains(attempt)) keeper_.send(wire::to_keeper::Warn{attempt, text});
  }
}

void ServiceAddresses::update_routes() {
  const ClusterState* state = cluster_.replicated().known_state();
  if (state == nullptr) return;
  for (auto& [key, forward] : forwards_) {
    std::vector<const JobRecord*> versions = active_versions(*state, forward.service.name);
    if (!versions.empty() &&
        !is_same_owner(service_of(*versions.back()->description)->owner, forward.service.owner))
      versions.clear();
    forward.forwarder->set_routes(routes_to(*state, versions));
  }
}

void ServiceAddresses::admit_assigned_jobs(const ClusterState& state, const std::string& key) {
  for (const AttemptId id : state.placed_on(local_.identity.peer)) {
    const JobRecord& job = *state.find_job(state.find_placed(id)->job);
    if (std::ranges::count(*job.description->services, key, forward_key) == 0) continue;
    if (!forwards_.at(key).admitted.insert(job.submitter).second) continue;
    pool_.ask(
        ticket_,
        [owner = job.submitter, self = local_.identity.peer] {
          return config::isolation_for(owner, self);
        },
        [this, key](const Result<Isolation>& account) {
          if (const auto forward = forwards_.find(key); forward != forwards_.end() && account.ok())
            forward->second.forwarder->listener().allow(account.value().account.uid);
        },
        Pool::Length::lengthy);
  }
}

void ServiceAddresses::reconcile() {
  const ClusterState* state = cluster_.replicated().known_state();
  if (state == nullptr || ports_.empty()) return;
  std::map<std::string, ServiceUse> used;
  for (const AttemptId id : state->placed_on(local_.identity.peer))
    for (const ServiceUse& service :
         *state->find_job(state->find_placed(id)->job)->description->services)
      used.emplace(forward_key(service), service);
  for (const auto& [key, service] : used) {
    if (Status opened = open(service); !opened.ok())
      local_.note("--service " + service.name + ": " + opened.error().message);
    else if (posix::isolates_jobs())
      admit_assigned_jobs(*state, key);
  }
  update_routes();
  if (!cluster_.consensus().has_caught_up()) return;
  // A job may exit right after its last write, which is still on its way.
  constexpr Duration linger = seconds(3);
  std::erase_if(forwards_, [&](const auto& each) {
    return !used.contains(each.first) && local_.loop.now() - each.second.used_at >= linger;
  });
  if (std::erase_if(ports_, [&](const auto& each) {
        return !used.contains(each.first) && !forwards_.contains(each.first);
      }) > 0)
    save();
}

/// It needs no fsync, because no job outlives a power loss.
void ServiceAddresses::save() const {
  posix::Record record;
  for (const auto& [key, port] : ports_) record.add(key, port);
  const Result<posix::Fd> directory = posix::open_folder(local_.state_folder + "/peer");
  const Status saved = directory.ok() ? posix::replace_file_at(directory.value().get(),
                                                               service_ports_file, record.encode())
                                      : directory.error();
  if (!saved.ok()) local_.note(saved.error().message);
}

}  // namespace gpl::peer
