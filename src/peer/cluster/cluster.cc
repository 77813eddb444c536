#include "peer/cluster/cluster.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdio>
#include <utility>
#include <variant>

#include "gpl/core/text.h"
#include "gpl/peer/identity.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/loop_state.h"
#include "gpl/posix/random.h"
#include "gpl/probe/machine.h"
#include "peer/cluster/log/discarded_log.h"

namespace gpl::peer {
namespace {

constexpr Duration tick_interval = seconds(2);
constexpr const char* founded_mark = "/peer/founded";  ///< its log was begun
constexpr const char* joined_mark = "/peer/joined";    ///< not as its cluster's first peer

Status set_mark(const std::string& state_folder, const char* name) {
  const std::string path = state_folder + name;
  const posix::Fd mark(::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  if (!mark.valid() || !posix::sync_file(mark.get()))
    return posix::io_error("cannot write " + path);
  return success();
}

}  // namespace

Cluster::Cluster(const LocalPeer& local)
    : local_(local),
      news_(local.loop),
      names_(local.identity.peer, local.identity.name),
      loop_delay_(local.loop),
      pool_(local.loop, 2),
      replicated_(local.loop, local.identity.peer) {}

Result<std::unique_ptr<Cluster>> Cluster::open(const LocalPeer& local, MeshOptions options,
                                               FarSessions::Connect connect) {
  std::unique_ptr<Cluster> cluster(new Cluster(local));
  options.is_ephemeral = local.is_ephemeral;
  // A restarted leader cannot dial the worker, and marks it as unreachable after 10 seconds.
  if (local.is_ephemeral) options.pace.longest_pause = seconds(3);
  auto opened = Mesh::open(local.loop, std::move(options), cluster->mesh_callbacks());
  if (!opened.ok()) return std::move(opened).error();
  cluster->mesh_ = std::move(opened).value();
  cluster->connect_ = connect ? std::move(connect) : connect_by_mesh(local.loop, *cluster->mesh_);
  cluster->far_.emplace(local.loop, cluster->connect_);
  cluster->roster_sync_.emplace(local, cluster->pool_, *cluster->mesh_, cluster->replicated_,
                                cluster->events_,
                                [self = cluster.get()](const Error& error) { self->fail(error); });
  cluster->link_policy_.emplace(local, *cluster->mesh_, cluster->replicated_, cluster->events_);
  cluster->log_keys_.emplace(local, cluster->mesh_->options(), cluster->replicated_,
                             cluster->events_);
  if (Status access = cluster->roster_sync_->check_own_access(); !access.ok())
    return access.error();
  return cluster;
}

Status Cluster::mark_as_joining(const std::string& state_folder) {
  return set_mark(state_folder, joined_mark);
}

Mesh::Told Cluster::mesh_callbacks() {
  Mesh::Told told;
  told.up = [this](PeerId peer) {
    names_.learn(peer, mesh_->hello_of(peer)->name);
    const PeerId relay = mesh_->relay_of(peer);
    local_.tell("connected to " + names_.of(peer) +
                (relay != PeerId{} ? " through " + names_.of(relay) : ""));
    if (replicated_.is_open()) consensus().link_changed(peer);
    events_.link_up.publish(peer);
  };
  told.down = [this](PeerId peer) {
    local_.tell("lost the connection to " + names_.of(peer));
    far_->lost(peer);
    events_.link_down.publish(peer);
    if (replicated_.is_open()) consensus().link_changed(peer);
  };
  told.message = [this](PeerId from, const wire::LinkMessage& message) {
    if (!roster_sync_->take(from, message) && replicated_.is_open())
      consensus().take(from, message);
  };
  told.client = [this](net::SecureSocket socket) { events_.client_connected.publish(socket); };
  told.twin = [this](const Error& error) { fail(error); };
  told.fenced = [this](std::uint64_t epoch) {
    // A failure leaves no log and stops the loop, so no timer may follow in this turn.
    local_.loop.at_end_of_turn(ticket_.guard([this, epoch] { join_epoch(epoch); }));
  };
  told.broker_for = [this](PeerId peer) { return broker_for(peer); };
  told.write_later = [this](std::function<Status()> write,
                            std::function<void(const Status&)> done) {
    pool_.ask(ticket_, std::move(write), std::move(done));
  };
  told.note = local_.note;
  return told;
}

Consensus::Told Cluster::consensus_callbacks() {
  Consensus::Told told;
  told.applied = [this](const AppliedEntry& entry) {
    for (std::size_t i = 0; i < entry.commands.size(); ++i)
      applied(entry.commands[i], entry.results[i]);
  };
  told.ready = [this] { restored(); };
  told.leader_changed = [this] { events_.leader_changed.publish(); };
  told.caught_up = [this] { events_.caught_up.publish(); };
  told.renewed = [this](const Renewed& response) { events_.lease_renewed.publish(response); };
  told.note = local_.note;
  told.closed = [this](const Error& error) {
    replicated_.set_ready(false);
    local_.note("cannot write the write-ahead log (will retry): " + error.message);
    events_.log_closed.publish();
  };
  return told;
}

Status Cluster::open_log(PlacementRule rule, std::uint64_t disk_bytes) {
  rule_ = std::move(rule);
  disk_bytes_ = disk_bytes;
  if (Status opened = open_consensus(); !opened.ok()) return opened;
  return set_mark(local_.state_folder, founded_mark);
}

Status Cluster::open_consensus() {
  constexpr std::uint64_t kib = 1024;
  ConsensusOptions consensus_options;
  consensus_options.folder = local_.state_folder + "/peer/log";
  consensus_options.node = node_of(local_.identity.peer);
  // Whether it founded or joined, its log is begun once.
  const auto is_begun = posix::exists_at(AT_FDCWD, local_.state_folder + founded_mark);
  const auto joins = posix::exists_at(AT_FDCWD, local_.state_folder + joined_mark);
  if (!is_begun.ok()) return is_begun.error();
  if (!joins.ok()) return joins.error();
  consensus_options.join = !is_begun.value() && joins.value();
  consensus_options.found = !is_begun.value() && !joins.value();
  consensus_options.replica.wal.segment_bytes =
      std::clamp(disk_bytes_ / 64, 256 * kib, 16 * kib * kib);
  if (local_.is_ephemeral) consensus_options.replica.wal.segment_bytes = 256 * kib;
  consensus_options.is_ephemeral = local_.is_ephemeral;
  consensus_options.standing = {probe::has_battery(probe::SystemRoot()),
                                probe::is_wireless(probe::SystemRoot()), posix::wall_clock(),
                                mesh_->options().never_votes};
  Reach reach{[this] { return mesh_->up(); },
              [this](PeerId to, const wire::LinkMessage& message) { mesh_->send(to, message); },
              [this](PeerId peer) { return mesh_->hello_of(peer); },
              [this](PeerId peer) { return mesh_->is_worker(peer); },
              [this](PeerId peer) { return mesh_->is_ephemeral(peer); }};
  auto opened = Consensus::open(local_.loop, std::move(consensus_options), rule_, std::move(reach),
                                consensus_callbacks());
  if (!opened.ok()) return std::move(opened).error();
  replicated_.attach(std::move(opened).value());
  return success();
}

void Cluster::tick() {
  next_tick_ = local_.loop.after(tick_interval, [this] { tick(); });
  events_.tick.publish();
}

void Cluster::applied(const Command& command, const Applied& result) {
  const ClusterState* state = replicated_.known_state();
  if (result.refused || state == nullptr) return;
  if (std::holds_alternative<command::Submit>(command) && result.job) {
    local_.tell(name_of_job(*result.job) + " was submitted");
    news_.changed(*result.job);
  }
  if (const auto* up = std::get_if<command::PeerUp>(&command))
    names_.learn(up->peer, up->offer.name);
  events_.command_applied.publish(command, result);
  if (const auto* forgotten = std::get_if<command::PeerForgotten>(&command))
    mesh_->forget(forgotten->peer);
  if (const auto* prune = std::get_if<command::Prune>(&command))
    for (const JobId job : prune->jobs)
      if (is_forgotten(*state, job)) events_.job_forgotten.publish(job);
  for (const JobId job : result.ended) {
    local_.tell(name_of_job(job) + " has ended");
    events_.job_ended.publish(job);
    news_.changed(job);
  }
  if (std::holds_alternative<command::SetEpoch>(command)) note_epoch(state->epoch());
  news_.changed(JobNews::any_job);
  events_.state_changed.publish();
}

void Cluster::restored() {
  const ClusterState* state = replicated_.state();
  if (state == nullptr) return;
  replicated_.set_ready(true);
  note_epoch(state->epoch());
  for (const PeerId peer : state->peers()) names_.learn(peer, state->find_peer(peer)->offer.name);
  news_.all_changed();
  events_.state_restored.publish(*state);
}

void Cluster::suspend() {
  replicated_.set_ready(false);
  events_.state_suspended.publish();
}

/// Drawn in part: two that take one cluster over, on two sides of a cut, are told apart, and one of
/// them gives way.
Status Cluster::recover() {
  constexpr unsigned drawn_bits = 20;
  // That peer may belong to a majority that is still running the queue.
  for (const wire::LinkHello& hello : mesh_->incompatible_peers())
    if (!mesh_->roster().is_worker(hello.peer))
      return Error{Code::unsupported, "cannot take over the cluster while " +
                                          format_mismatch(hello, local_.identity.name) +
                                          ". If that machine is off, try again in a minute"};
  const Result<std::uint64_t> drawn = posix::drawn_number();
  if (!drawn.ok()) return drawn.error();
  const std::uint64_t epoch =
      (((read_epoch(local_.state_folder) >> drawn_bits) + 1) << drawn_bits) |
      (drawn.value() >> (64 - drawn_bits));
  suspend();
  const posix::SyncRule rule(posix::SyncRule::Syncs::allowed);  // the log is closed
  if (Status recovered = consensus().recover(epoch, was_restored_lately(local_.identity));
      !recovered.ok()) {
    if (replicated_.state() != nullptr) restored();
    return recovered;
  }
  local_.tell("this peer has taken over the cluster and is its only voter for now");
  note_epoch(epoch);
  return success();
}

/// Peers of other epochs have no links with this one from now on.
void Cluster::note_epoch(std::uint64_t epoch) {
  if (epoch <= read_epoch(local_.state_folder)) return;
  const posix::SyncRule rule(posix::SyncRule::Syncs::allowed);  // once for each recovery
  if (Status written = write_epoch(local_.state_folder, epoch); !written.ok())
    local_.note(written.error().message);
  mesh_->set_epoch(epoch);
}

/// The cluster was taken over without this peer: what its log says since is void. It joins anew, as
/// the peer that it is; its keeper goes on with what the cluster still knows of.
void Cluster::join_epoch(std::uint64_t epoch) {
  if (!replicated_.is_open()) return;
  // The file may be damaged: what the log says counts too.
  const ClusterState* state = replicated_.known_state();
  if (epoch <= std::max(read_epoch(local_.state_folder), state != nullptr ? state->epoch() : 0))
    return;
  const std::string folder = local_.state_folder + "/peer/log";
  const std::string old = discarded_log_path(local_.state_folder, epoch);
  local_.note(
      "the cluster was taken over with 'gpl peers recover' while this peer was unreachable. This "
      "peer is joining again. Its old write-ahead log is kept in " +
      old);
  suspend();
  const posix::SyncRule rule(posix::SyncRule::Syncs::allowed);  // the log is closed
  Proposals::Finished untold = consensus().give_up_proposals();
  replicated_.close();
  Status done = success();
  events_.joining_epoch.publish(epoch, done);
  if (done.ok()) events_.epoch_joined.publish(epoch);
  if (done.ok()) done = write_epoch(local_.state_folder, epoch, Epoch::joined);
  if (done.ok()) done = set_mark(local_.state_folder, joined_mark);
  if (done.ok() && ::unlink((local_.state_folder + founded_mark).c_str()) != 0 && errno != ENOENT)
    done = posix::io_error("cannot remove " + local_.state_folder + founded_mark);
  if (done.ok() && ::rename(folder.c_str(), old.c_str()) != 0)
    done = posix::io_error("cannot move " + folder);
  if (done.ok()) done = write_epoch(local_.state_folder, epoch);
  if (done.ok()) done = open_consensus();
  if (done.ok()) done = set_mark(local_.state_folder, founded_mark);
  if (!done.ok()) {
    fail(done.error());
    return local_.loop.state()->abandon();  // Other deferred tasks expect an open log.
  }
  mesh_->set_epoch(epoch);
  for (auto& [told, result] : untold) told(std::move(result));
}

void Cluster::fail(const Error& error) {
  failure_ = error;
  local_.loop.stop();
}

}  // namespace gpl::peer
