#include "gpl/peer/peer.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "gpl/core/scheduler.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/random.h"
#include "gpl/probe/folders.h"
#include "gpl/probe/machine.h"
#include "peer/clients/reception.h"
#include "peer/parts.h"
#include "peer/work/housekeeping.h"
#include "peer/work/keeper_news.h"

namespace gpl::peer {
namespace {

constexpr std::size_t checks_a_pass = 2000;
constexpr Duration joins_within = seconds(10);
constexpr Duration serves_without_leader_after = seconds(10);
constexpr Duration others_answer_within = seconds(5);
constexpr Duration leave_at_most = seconds(10);
constexpr Duration stop_at_most = seconds(2);
constexpr Duration look_around_every = seconds(2);
constexpr const char* founded_mark = "/peer/founded";  ///< its log was begun
constexpr const char* joined_mark = "/peer/joined";    ///< not as its cluster's first peer

/// Held for as long as a peer of this folder lives: what is in there is one process's. One that was
/// killed while it started a program has left it to that for a moment.
Result<posix::Fd> lock(const std::string& state_folder, Duration patience = milliseconds(200)) {
  const std::string path = state_folder + "/peer/lock";
  posix::Fd held(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!held.valid()) return posix::io_error("cannot open " + path);
  for (int tries = 0; tries < patience.count_ms / 10; ++tries) {
    if (::flock(held.get(), LOCK_EX | LOCK_NB) == 0) return held;
    if (errno != EWOULDBLOCK) return posix::io_error("cannot lock " + path);
    ::usleep(10'000);
  }
  return Error{Code::busy, "a peer of " + state_folder + " already runs: gpl status shows it"};
}

Status set_mark(const std::string& state_folder, const char* name) {
  const std::string path = state_folder + name;
  const posix::Fd mark(::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  if (!mark.valid() || ::fsync(mark.get()) != 0) return posix::io_error("cannot write " + path);
  return success();
}

}  // namespace

/// Brings the parts together: what the log, other peers and time say goes to those that
/// it concerns.
struct Peer::State {
  State(posix::Loop& loop, PeerOptions given, Identity identity, Begin began)
      : options(std::move(given)),
        begin(began),
        parts(loop, std::move(identity), options.state_folder) {}
  /// Sessions use the parts.
  ~State() {
    reception.reset();
    parts.close();
  }

  // Beginning and end.
  Status start();
  Status open_store();
  void wire_keeper();
  Status open_mesh(const auth::KeyPair& own);
  void wire_network();
  Status open_consensus();
  Placements place(const ClusterState& state, Instant now);
  void tell_ready();
  void leave(const std::function<void(Status)>& done);
  Status recover();
  void note_epoch(std::uint64_t epoch);
  void join_epoch(std::uint64_t epoch);
  void stop();

  // What the log says.
  void applied(const AppliedEntry& entry);
  void applied(const Command& command, const Applied& result);
  void copy_output(const Command& command, const Applied& result);
  void restored();
  void note_ended(JobId job);
  void note_forgotten(JobId job);

  // What has to be done now and then.
  void look_around();

  void log(const std::string& line) const { options.log(PeerOptions::Matter::trouble, line); }
  void tell(const std::string& line) const { options.log(PeerOptions::Matter::event, line); }

  PeerOptions options;
  posix::Fd lock;
  Begin begin;
  std::function<void()>* ready = nullptr;
  bool left = false;
  bool was_whole_cluster = false;
  std::optional<Error> failure;
  Scheduler scheduler;
  Parts parts;
  Moment began_at = parts.loop.now();  ///< to dial the others
  std::optional<Housekeeping> housekeeping;
  posix::Timer look;
  posix::Timer without_leader;  ///< it serves all the same
  posix::Timer last_words;
  KeeperNews keeper_news{parts};
  std::optional<Reception> reception;
};

Status Peer::State::start() {
  raise_open_files();
  parts.note = [this](const std::string& note) { log(note); };
  parts.leave = [this](const std::function<void(Status)>& done) { leave(done); };
  parts.recover = [this] { return recover(); };
  Result<auth::KeyPair> own = static_key(parts.state_folder);
  if (!own.ok()) return std::move(own).error();
  reception.emplace(parts, [this](const std::string& line) { tell(line); });
  if (Status listening = reception->listen(); !listening.ok()) return listening;
  if (Status opened = open_store(); !opened.ok()) return opened;
  parts.secrets = std::make_unique<JobSecrets>(parts.state_folder, own.value());
  wire_keeper();
  if (Status opened = open_mesh(own.value()); !opened.ok()) return opened;
  wire_network();
  if (Status restored = parts.mirrors->restore(); !restored.ok()) log(restored.error().message);
  keeper_news.await_clients();
  housekeeping.emplace(parts);
  if (Status opened = open_consensus(); !opened.ok()) return opened;
  if (Status marked = set_mark(parts.state_folder, founded_mark); !marked.ok()) return marked;
  began_at = parts.loop.now();
  parts.keeper->start();
  if (begin == Begin::joined)
    without_leader = parts.loop.after(joins_within, [this] {
      if (*ready) log("not taken in yet: no leader of the cluster is linked; waiting for one");
    });
  look_around();
  parts.lender->start();
  return success();
}

Status Peer::State::open_store() {
  Result<artifact::ChunkStore> store = artifact::ChunkStore::open(parts.state_folder + "/store");
  if (!store.ok()) return std::move(store).error();
  parts.store = std::make_unique<artifact::ChunkStore>(std::move(store).value());
  parts.unpacked = std::make_unique<artifact::UnpackedTrees>(
      *parts.store, parts.state_folder + "/unpacked", probe::boot_id());
  parts.pool = std::make_unique<Pool>(parts.loop);
  parts.pins = std::make_unique<TreePins>(*parts.pool, *parts.store);
  parts.staging = std::make_unique<Staging>(*parts.pool, *parts.store, *parts.unpacked,
                                            parts.attempts_folder());
  parts.results =
      std::make_unique<Results>(*parts.pool, parts.attempts_folder(), [this](const Fence& fence) {
        parts.ended->delivered({fence});
        parts.ended->look_at(fence);
      });
  parts.trees = std::make_unique<JobTrees>(parts);
  parts.data = std::make_unique<DataSets>(parts);
  parts.pythons = std::make_unique<JobPythons>(parts);
  parts.preparation = std::make_unique<Preparation>(parts, options.configuration.overlay);
  parts.assignments = std::make_unique<Assignments>(parts);
  parts.ended = std::make_unique<EndedAttempts>(parts);
  parts.checkpoints = std::make_unique<Checkpoints>(parts);
  parts.neighbours = std::make_unique<Neighbours>(options.lending.cpus != 0);
  parts.lender = std::make_unique<Lender>(parts, options.configuration, options.lending, [this] {
    if (parts.state_ready) tell_ready();
  });
  if (Status made = posix::make_folders(parts.attempts_folder(), 0700); !made.ok()) return made;
  if (Status restored = parts.results->restore(); !restored.ok()) log(restored.error().message);
  return success();
}

void Peer::State::wire_keeper() {
  parts.news = std::make_unique<JobNews>(parts.loop);
  parts.attempts = std::make_unique<LocalAttempts>([this](JobId job) { parts.news->changed(job); });
  parts.keeper = std::make_unique<KeeperLink>(
      parts.loop, parts.state_folder, options.program,
      KeeperLink::Told{[this](wire::KeeperToPeer message) { keeper_news.take(std::move(message)); },
                       [this](bool connected) { keeper_news.keeper_changed(connected); },
                       [this](const std::string& note) { log(note); }});
  const auto send = [this](const wire::PeerToKeeper& message) { keeper_news.to_keeper(message); };
  parts.watch =
      std::make_unique<OutputWatch>(send, [this](JobId job) { keeper_news.last_client_gone(job); });
  parts.calls = std::make_unique<KeeperCalls>(send);
}

Status Peer::State::open_mesh(const auth::KeyPair& own) {
  MeshOptions mesh_options{.identity = parts.identity,
                           .key = *options.key,
                           .own = own,
                           .state_folder = parts.state_folder,
                           .listen = options.listen,
                           .seeds = options.seeds,
                           .mdns = options.mdns,
                           .epoch = read_epoch(parts.state_folder)};
  Mesh::Told told;
  told.up = [this](PeerId peer) {
    parts.names.learn(peer, parts.mesh->hello_of(peer)->name);
    tell(parts.names.of(peer) + " is linked");
    parts.consensus->link_changed(peer);
    parts.mirrors->peer_is_up(peer);
  };
  told.down = [this](PeerId peer) {
    tell("the link with " + parts.names.of(peer) + " is gone");
    parts.far->lost(peer);
    parts.bulk->lost(peer);
    parts.consensus->link_changed(peer);
  };
  told.message = [this](PeerId from, const wire::LinkMessage& message) {
    parts.consensus->take(from, message);
  };
  told.client = [this](net::SecureSocket socket) { reception->accept(std::move(socket)); };
  told.twin = [this](const Error& error) {
    failure = error;
    parts.loop.stop();
  };
  told.fenced = [this](std::uint64_t epoch) {
    parts.loop.post([this, epoch] { join_epoch(epoch); });
  };
  told.note = [this](const std::string& note) { log(note); };
  auto mesh = Mesh::open(parts.loop, std::move(mesh_options), std::move(told));
  if (!mesh.ok()) return std::move(mesh).error();
  parts.mesh = std::move(mesh).value();
  return success();
}

void Peer::State::wire_network() {
  parts.far =
      std::make_unique<FarSessions>(parts.loop, FarSessions::connect_by(parts.loop, *parts.mesh));
  parts.bulk =
      std::make_unique<FarSessions>(parts.loop, FarSessions::connect_by(parts.loop, *parts.mesh));
  parts.pulls = std::make_unique<TreePulls>(PullSite{
      .loop = parts.loop,
      .pool = *parts.pool,
      .store = *parts.store,
      .pins = *parts.pins,
      .far = *parts.bulk,
      .others = [this](const ContentId& tree) { return parts.trees->likely_holders(tree); },
      .name = parts.identity.name,
      .lacks_room = [this](std::uint64_t bytes) { return parts.disk.lacks_room(bytes); }});
  parts.mirrors = std::make_unique<Mirrors>(Mirrors::Around{
      .loop = parts.loop,
      .pool = *parts.pool,
      .far = *parts.far,
      .attempts = *parts.attempts,
      .self = parts.identity.peer,
      .state_folder = parts.state_folder,
      .name_of = [this](PeerId peer) { return parts.names.of(peer); },
      .is_up = [this](PeerId peer) { return parts.mesh->is_up(peer); },
      .is_attached = [this](JobId job) { return parts.watch->is_attached(job); },
      .state = [this] { return parts.consensus ? parts.consensus->state() : nullptr; },
      .note = [this](const std::string& note) { log(note); }});
}

Status Peer::State::open_consensus() {
  constexpr std::uint64_t kib = 1024;
  ConsensusOptions consensus_options;
  consensus_options.folder = parts.state_folder + "/peer/log";
  consensus_options.node = node_of(parts.identity.peer);
  // Whether it founded or joined, its log is begun once.
  const auto is_begun = posix::exists_at(AT_FDCWD, parts.state_folder + founded_mark);
  const auto joins = posix::exists_at(AT_FDCWD, parts.state_folder + joined_mark);
  if (!is_begun.ok()) return is_begun.error();
  if (!joins.ok()) return joins.error();
  consensus_options.join = !is_begun.value() && joins.value();
  consensus_options.found = !is_begun.value() && !joins.value();
  consensus_options.segment_bytes =
      std::clamp(parts.disk.total_bytes() / 64, 256 * kib, 16 * kib * kib);
  consensus_options.standing = {probe::has_battery(probe::SystemRoot()),
                                probe::is_wireless(probe::SystemRoot()), posix::wall_clock()};
  Consensus::Told told;
  told.applied = [this](const AppliedEntry& entry) { applied(entry); };
  told.ready = [this] { restored(); };
  told.leader_changed = [this] { parts.assignments->tell_worker().leader_changed(); };
  told.renewed = [this](const Renewed& answer) {
    parts.assignments->tell_worker().renewed(answer);
  };
  told.note = [this](const std::string& note) { log(note); };
  told.closed = [this](const Error& error) {
    parts.state_ready = false;
    log("the log cannot be written, and is tried again: " + error.message);
    reception->resume();
  };
  Reach reach{
      [this] { return parts.mesh->up(); },
      [this](PeerId to, const wire::LinkMessage& message) { parts.mesh->send(to, message); },
      [this](PeerId peer) { return parts.mesh->hello_of(peer); }};
  auto consensus = Consensus::open(
      parts.loop, std::move(consensus_options),
      [this](const ClusterState& state, Instant now) { return place(state, now); },
      std::move(reach), std::move(told));
  if (!consensus.ok()) return std::move(consensus).error();
  parts.consensus = std::move(consensus).value();
  return success();
}

/// What is begun on a full disk fails, and would be told as the job's failure. Room on a disk, and
/// links, come back without a word in the log.
Placements Peer::State::place(const ClusterState& state, Instant now) {
  const Instant later = now + milliseconds(200);
  // One of the others may have taken the cluster over, and run what waits here.
  const bool awaits_others = parts.loop.now() < began_at + others_answer_within &&
                             parts.mesh->up().size() + 1 < state.peers().size();
  if (awaits_others || !parts.can_place(state)) return Placements{{}, true, later};
  std::set<PeerId> away = parts.unlinked(state);
  if (parts.disk.shortage()) away.insert(parts.identity.peer);
  Scheduler::Pass pass = scheduler.pass(state, now, checks_a_pass, away);
  if (!away.empty()) pass.again_at = std::min(pass.again_at.value_or(later), later);
  // A check takes some microseconds: most of the time is for others.
  constexpr std::size_t checks_a_ms = 100;
  const auto pause = std::clamp<std::size_t>(pass.checks / checks_a_ms, 1, 10);
  return Placements{std::move(pass.places), pass.complete, pass.again_at,
                    milliseconds(static_cast<std::int64_t>(pause)), std::move(pass.gangs)};
}

/// Once the cluster knows what is lent here; without a majority of it, after a while all the same.
void Peer::State::tell_ready() {
  const ClusterState* state = parts.consensus->state();
  if (!*ready || !parts.state_ready || !parts.lender->offered() || state == nullptr) return;
  const PeerRecord* self = state->find_peer(parts.identity.peer);
  if (self == nullptr || self->down_at || !(self->offer == *parts.lender->offered())) {
    if (without_leader.pending()) return;
    without_leader = parts.loop.after(serves_without_leader_after, [this] {
      if (!*ready) return;
      log("the cluster does not know of this peer yet: no majority of its voters is linked");
      std::exchange(*ready, nullptr)();
    });
    return;
  }
  std::exchange(*ready, nullptr)();
}

void Peer::State::leave(const std::function<void(Status)>& done) {
  parts.assignments->tell_worker().leaves(true);
  parts.consensus->give_up(true, leave_at_most, [this, done](const Status& given_up) {
    done(given_up);
    if (!given_up.ok()) return parts.assignments->tell_worker().leaves(false);
    left = true;
    was_whole_cluster = parts.names.count() <= 1 && parts.mesh->up().empty() &&
                        ::access((parts.state_folder + "/peer/peers").c_str(), F_OK) != 0;
    parts.keeper->retire();
    // What was said to the client and the keeper goes out first.
    last_words = parts.loop.after(milliseconds(200), [this] { parts.loop.stop(); });
  });
}

/// Drawn in part: two that take one cluster over, on two sides of a cut, are told apart, and one of
/// them gives way.
Status Peer::State::recover() {
  constexpr unsigned drawn_bits = 20;
  const Result<std::uint64_t> drawn = posix::drawn_number();
  if (!drawn.ok()) return drawn.error();
  const std::uint64_t epoch = (((read_epoch(parts.state_folder) >> drawn_bits) + 1) << drawn_bits) |
                              (drawn.value() >> (64 - drawn_bits));
  reception->pause();
  if (Status recovered = parts.consensus->recover(epoch); !recovered.ok()) {
    if (parts.consensus->state() != nullptr) restored();
    return recovered;
  }
  tell("this peer has taken the cluster over, and is its only voter for now");
  note_epoch(epoch);
  return success();
}

/// Peers of other epochs have no links with this one from now on.
void Peer::State::note_epoch(std::uint64_t epoch) {
  if (epoch <= read_epoch(parts.state_folder)) return;
  if (Status written = write_epoch(parts.state_folder, epoch); !written.ok())
    log(written.error().message);
  parts.mesh->set_epoch(epoch);
}

/// The cluster was taken over without this peer: what its log says since is void. It joins anew, as
/// the peer that it is; its keeper goes on with what the cluster still knows of.
void Peer::State::join_epoch(std::uint64_t epoch) {
  // The file may be damaged: what the log says counts too.
  const ClusterState* state = parts.known_state();
  if (epoch <= std::max(read_epoch(parts.state_folder), state != nullptr ? state->epoch() : 0))
    return;
  const std::string folder = parts.state_folder + "/peer/log";
  const std::string old = folder + "-before-" + std::to_string(epoch);
  log("the cluster was taken over while this peer was away (gpl peers recover): it joins anew, and "
      "what its log had is in " +
      old);
  reception->pause();
  Proposals::Finished untold = parts.consensus->give_up_proposals();
  parts.consensus.reset();
  parts.assignments->tell_worker().joined_anew(epoch);
  Status done = write_epoch(parts.state_folder, epoch, Epoch::joined);
  if (done.ok()) done = set_mark(parts.state_folder, joined_mark);
  if (done.ok() && ::unlink((parts.state_folder + founded_mark).c_str()) != 0 && errno != ENOENT)
    done = posix::io_error("cannot remove " + parts.state_folder + founded_mark);
  if (done.ok() && ::rename(folder.c_str(), old.c_str()) != 0)
    done = posix::io_error("cannot move " + folder);
  if (done.ok()) done = write_epoch(parts.state_folder, epoch);
  if (done.ok()) done = open_consensus();
  if (done.ok()) done = set_mark(parts.state_folder, founded_mark);
  if (!done.ok()) {
    failure = done.error();
    return parts.loop.stop();
  }
  parts.mesh->set_epoch(epoch);
  for (auto& [told, result] : untold) told(std::move(result));
}

void Peer::State::stop() {
  parts.consensus->give_up(false, stop_at_most, [this](const Status& given_up) {
    if (!given_up.ok()) tell("it ends without having given up its vote");
    parts.loop.stop();
  });
}

void Peer::State::applied(const AppliedEntry& entry) {
  for (std::size_t i = 0; i < entry.commands.size(); ++i)
    applied(entry.commands[i], entry.results[i]);
}

void Peer::State::applied(const Command& command, const Applied& result) {
  const ClusterState* state = parts.known_state();
  if (result.refused || state == nullptr) return;
  if (std::holds_alternative<command::Submit>(command) && result.job) {
    tell(name_of_job(*result.job) + " was submitted");
    const JobRecord* job = state->find_job(*result.job);
    parts.news->changed(job->id);
    parts.trees->submitted(*job);
  }
  if (const auto* saved = std::get_if<command::Checkpoint>(&command))
    parts.checkpoints->applied(*saved);
  copy_output(command, result);
  if (const auto* up = std::get_if<command::PeerUp>(&command))
    parts.names.learn(up->peer, up->offer.name);
  if (const auto* prune = std::get_if<command::Prune>(&command))
    for (const JobId job : prune->jobs)
      if (is_forgotten(*state, job)) note_forgotten(job);
  for (const JobId job : result.ended) note_ended(job);
  if (std::holds_alternative<command::PeerUp>(command)) tell_ready();
  if (std::holds_alternative<command::SetEpoch>(command)) note_epoch(state->epoch());
  parts.assignments->look_again();
}

/// Of what is placed elsewhere, and kept here.
void Peer::State::copy_output(const Command& command, const Applied& result) {
  for (const AttemptId attempt : result.placed) parts.mirrors->placed(attempt);
  if (const auto* report = std::get_if<command::Report>(&command))
    for (const TasksEnd& end : report->ends)
      parts.mirrors->reported({report->placing.epoch, report->placing.attempt, end.tasks.first});
  if (const auto* over = std::get_if<command::LeasesOver>(&command))
    parts.mirrors->peer_is_down(over->peer);
  if (const auto* down = std::get_if<command::PeerDown>(&command))
    parts.mirrors->peer_is_down(down->peer);
  if (const auto* forgotten = std::get_if<command::PeerForgotten>(&command)) {
    parts.mirrors->peer_is_down(forgotten->peer);
    parts.mesh->forget(forgotten->peer);
  }
}

/// All of the state anew.
void Peer::State::restored() {
  if (!parts.consensus || parts.consensus->state() == nullptr) return;
  const ClusterState& state = *parts.consensus->state();
  parts.state_ready = true;
  note_epoch(state.epoch());
  scheduler.restart();
  for (const PeerId peer : state.peers())
    parts.names.learn(peer, state.find_peer(peer)->offer.name);
  std::vector<std::pair<JobId, ContentId>> trees;
  state.for_each_job([&](const JobRecord& job) {
    for (const ContentId& tree : trees_of(*job.description)) trees.emplace_back(job.id, tree);
    for (const command::Checkpoint& saved : job.checkpoints) trees.emplace_back(job.id, saved.tree);
  });
  parts.trees->restore(std::move(trees));
  housekeeping->drop_old_secrets();
  parts.mirrors->look_all();
  parts.news->all_changed();
  parts.ended->look_at_all();
  parts.assignments->tell_worker().leader_changed();
  reception->resume();
  tell_ready();
}

void Peer::State::note_ended(JobId id) {
  tell(name_of_job(id) + " has ended");
  if (const JobRecord* job = parts.consensus->state()->find_job(id))
    if (!job->description->spec.secrets.empty()) parts.secrets->remove(job->request);
  parts.watch->forget(id);
  parts.news->changed(id);
}

void Peer::State::note_forgotten(JobId job) {
  parts.trees->forgotten(job);
  parts.watch->forget(job);
  parts.ended->forgotten(job);
}

/// What is begun when something changes is looked for now and then too: then nothing waits for ever
/// because a change was missed.
void Peer::State::look_around() {
  look = parts.loop.after(look_around_every, [this] { look_around(); });
  parts.lender->look();
  parts.ended->look();
  parts.checkpoints->look();
  housekeeping->look();
}

Peer::Peer(std::unique_ptr<State> state) : state_(std::move(state)) { state_->ready = &ready; }
Peer::~Peer() = default;

Result<std::unique_ptr<Peer>> Peer::open(posix::Loop& loop, PeerOptions options) {
  const std::string folder = options.state_folder;
  if (Status made = posix::make_folders(folder + "/peer", 0700); !made.ok())
    return std::move(made).error();
  Result<posix::Fd> held = lock(folder);
  if (!held.ok()) return std::move(held).error();
  Result<std::optional<Identity>> known = read_identity(folder);
  if (!known.ok()) return std::move(known).error();
  const Begin begin = known.value().has_value() ? Begin::resumed
                      : options.join            ? Begin::joined
                                                : Begin::founded;
  if (Status own = check_not_copied(folder, begin != Begin::resumed); !own.ok())
    return std::move(own).error();
  if (begin != Begin::resumed) {
    if (options.join)
      if (Status marked = set_mark(folder, joined_mark); !marked.ok())
        return std::move(marked).error();
    Result<Identity> made = make_identity(folder, options.join);
    if (!made.ok()) return std::move(made).error();
    known = std::optional<Identity>(std::move(made).value());
  }
  auto state = std::make_unique<State>(loop, std::move(options), std::move(*known.value()), begin);
  state->lock = std::move(held).value();
  std::unique_ptr<Peer> peer(new Peer(std::move(state)));
  if (Status started = peer->state_->start(); !started.ok()) return std::move(started).error();
  return peer;
}

const Identity& Peer::identity() const { return state_->parts.identity; }
Peer::Begin Peer::begin() const { return state_->begin; }
std::string Peer::address() const { return state_->parts.mesh->shown_address(); }
const std::optional<PeerOffer>& Peer::offer() const { return state_->parts.lender->offered(); }
std::vector<std::string> Peer::neighbours() const { return state_->parts.neighbours->names(); }
bool Peer::has_left() const { return state_->left; }
bool Peer::was_whole_cluster() const { return state_->was_whole_cluster; }
const std::optional<Error>& Peer::failure() const { return state_->failure; }
void Peer::stop() { state_->stop(); }

bool Peer::await_end(const std::string& state_folder, Duration at_most) {
  return lock(state_folder, at_most).ok();
}

Status Peer::clean_up(const std::string& state_folder) {
  Result<posix::Fd> folder = posix::open_folder(state_folder);
  if (!folder.ok()) return std::move(folder).error();
  const int at = folder.value().get();
  // All of it at once: with a part of that it would begin as somebody else's.
  if (Status removed = posix::remove_tree_at(at, "left"); !removed.ok()) return removed;
  if ((::renameat(at, "peer", at, "left") != 0 && errno != ENOENT) || ::fsync(at) != 0)
    return posix::io_error("cannot move " + state_folder + "/peer away");
  for (const char* name : {"left", "attempts", "mirrors", "store", "unpacked", "secrets"})
    if (Status removed = posix::remove_tree_at(at, name); !removed.ok()) return removed;
  return success();
}

}  // namespace gpl::peer
