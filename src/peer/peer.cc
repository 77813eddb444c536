#include "gpl/peer/peer.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>
#include <variant>

#include <array>
#include "gpl/attempt/cache_eviction.h"
#include "gpl/config/folders.h"
#include "gpl/config/job_numbers.h"
#include "gpl/core/slot_return.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "peer/base/local_peer.h"
#include "peer/clients/jobs/notification_input.h"
#include "peer/clients/reception.h"
#include "peer/clients/request_router.h"
#include "peer/cluster/cluster.h"
#include "peer/execution/execution.h"
#include "peer/imports/importer.h"
#include "peer/pools/departure.h"
#include "peer/results/stranded_results.h"
#include "peer/shutdown.h"
#include "peer/storage/storage.h"

namespace gpl::peer {
namespace {

constexpr Duration joins_within = seconds(10);
constexpr Duration serves_without_leader_after = seconds(10);
constexpr Duration leave_at_most = seconds(10);
constexpr Duration stop_at_most = seconds(2);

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
  return Error{Code::busy,
               "a worker is already running on this machine (state directory " + state_folder +
                   "). Run 'gpl status' to see it, or 'gpl worker restart' to restart it"};
}

/// Besides "peer", and the cache "unpacked".
constexpr const char* data_directories[] = {"/attempts", "/mirrors", "/copies",
                                            "/forget",   "/store",   "/secrets"};

/// "left" goes last, because it marks the removal as unfinished.
Status remove_cluster_data(const std::string& state_folder) {
  for (const char* name : data_directories)
    if (Status removed = posix::remove_tree_at(AT_FDCWD, state_folder + name); !removed.ok())
      return removed;
  for (const char* name : {"/unpacked", "/left"})
    if (Status removed = posix::remove_tree_at(AT_FDCWD, state_folder + name); !removed.ok())
      return removed;
  return success();
}

}  // namespace

/// Builds and starts the subsystems, and handles the start and the end of the process.
struct Peer::State {
  State(posix::Loop& loop, PeerOptions given, Identity identity, Begin began)
      : options(std::move(given)),
        begin(began),
        local{loop,
              std::move(identity),
              options.state_folder,
              [this](const std::string& line) { options.log(PeerOptions::Matter::trouble, line); },
              [this](const std::string& line) { options.log(PeerOptions::Matter::event, line); },
              options.ephemeral.has_value()} {
    if (options.private_queue)
      local.reserve_job_number =
          std::bind_front(&config::JobNumbers::reserve_for_queue,
                          config::JobNumbers(options.private_queue->user_state_directory));
  }

  Status build();
  Status start();
  void tell_ready();
  void become_ready();
  bool is_settling() const;
  void leave(const std::function<void(Status)>& done);
  void stop();
  bool has_unfinished_jobs();
  void stop_when_idle(Moment busy_at);
  bool has_jobs_ahead();
  void return_jobs_and_stop(Moment deadline);
  void terminate(std::function<bool()> is_shutting_down);

  PeerOptions options;
  posix::Fd lock;
  Begin begin;
  std::function<void()>* ready = nullptr;
  bool is_ready = false;
  bool left = false;
  bool was_whole_cluster = false;

  // Each of these uses only the ones above it.
  LocalPeer local;
  std::unique_ptr<Cluster> cluster;
  std::unique_ptr<Storage> storage;
  std::optional<JobResults> results;
  std::optional<StrandedResults> stranded;
  std::unique_ptr<Execution> execution;
  std::optional<Importer> importer;
  std::optional<Departure> departure;
  std::optional<Shutdown> shutdown;
  std::unique_ptr<RequestRouter> router;
  std::unique_ptr<Reception> reception;
  std::optional<NotificationInput> notifications;

  posix::Timer without_leader;  ///< it serves all the same
  posix::Timer keeper_poll;
  posix::Timer last_words;
  posix::Timer returning_jobs;
  posix::Timer idle_check;
  Ticket ticket;
};

Status Peer::State::build() {
  Result<auth::KeyPair> own = static_key(local.state_folder);
  if (!own.ok()) return std::move(own).error();
  Result<Roster> roster = read_roster(local.state_folder);
  if (!roster.ok()) return std::move(roster).error();
  auto opened_cluster =
      Cluster::open(local, {.identity = local.identity,
                            .key = *options.key,
                            .own = own.value(),
                            .state_folder = local.state_folder,
                            .listen = options.listen,
                            .seeds = options.seeds,
                            .mdns = options.mdns,
                            .epoch = read_epoch(local.state_folder),
                            .roster = std::move(roster).value(),
                            .never_votes = !options.configuration.votes && !options.private_queue,
                            .listens = !options.private_queue,
                            .public_address = options.public_address});
  if (!opened_cluster.ok()) return std::move(opened_cluster).error();
  cluster = std::move(opened_cluster).value();
  auto opened_storage =
      Storage::open(local, *cluster, own.value(), options.configuration.evict_inputs);
  if (!opened_storage.ok()) return std::move(opened_storage).error();
  storage = std::move(opened_storage).value();
  results.emplace(local, *cluster, *storage);
  stranded.emplace(local, *cluster, *storage, results->store());
  if (options.ephemeral) {
    // Half of the time for a hand-back is left for the transfer of checkpoints and results.
    const Duration time = handover_time(options.ephemeral->time_limit.value_or(longest_duration));
    const Duration cap = std::max(KeepingTimes{}.grace, milliseconds(time.count_ms / 2));
    options.configuration.max_grace = std::min(options.configuration.max_grace.value_or(cap), cap);
  }
  execution = std::make_unique<Execution>(local, *cluster, *storage, *results,
                                          ExecutionOptions{.program = options.program,
                                                           .configuration = options.configuration,
                                                           .lending = options.lending,
                                                           .visible_cards = options.visible_cards},
                                          [this] { tell_ready(); });
  if (options.private_queue && options.private_queue->imports_jobs) {
    importer.emplace(local, *cluster, *storage, results->store(), *execution,
                     options.private_queue->user_state_directory);
    local.start_imports = std::bind_front(&Importer::start, &*importer);
  }
  if (options.ephemeral) departure.emplace(local, *cluster, *execution, *options.ephemeral);
  router = std::make_unique<RequestRouter>(
      local, *cluster, *storage, *results, *execution,
      [this](const std::function<void(Status)>& done) { leave(done); },
      [this] { return is_settling(); });
  reception = std::make_unique<Reception>(router->session_context());
  notifications.emplace(router->notification_context());

  ClusterEvents& events = cluster->events();
  events.command_applied.subscribe(ticket, [this](const Command& command, const Applied&) {
    if (std::holds_alternative<command::PeerUp>(command)) tell_ready();
  });
  events.state_restored.subscribe(ticket, [this](const ClusterState&) { tell_ready(); });
  return success();
}

Status Peer::State::start() {
  raise_open_files();
  if (Status built = build(); !built.ok()) return built;
  if (Status listening = reception->listen(); !listening.ok()) return listening;
  if (Status restored = storage->restore(); !restored.ok()) return restored;
  results->restore();
  execution->restore();
  const auto place = [this](const ClusterState& state, Instant now) {
    return execution->placer().place(state, now);
  };
  // A private queue has the smallest segments, as on a tiny disk.
  const std::uint64_t disk_bytes = options.private_queue ? 0 : storage->disk().total_bytes();
  if (Status opened = cluster->open_log(place, disk_bytes); !opened.ok()) return opened;
  if (options.private_queue) stop_when_idle(local.loop.now());
  execution->start();
  if (begin == Begin::joined)
    without_leader = local.loop.after(joins_within, [this] {
      if (!is_ready) local.note("waiting to join: not connected to the cluster's leader yet");
    });
  cluster->tick();
  return success();
}

/// The peer is ready when it can take a job. It reports its start after a while in any case.
void Peer::State::tell_ready() {
  const ClusterState* state = cluster->replicated().state();
  if (is_ready || !cluster->replicated().is_ready() || !execution->lender().offered() ||
      state == nullptr)
    return;
  const bool has_keeper = storage->attempts().complete();
  if (!has_keeper || !execution->assignments().tell_worker().is_offer_recorded(*state)) {
    if (!has_keeper) keeper_poll = local.loop.after(milliseconds(2), [this] { tell_ready(); });
    if (without_leader.pending()) return;
    without_leader = local.loop.after(serves_without_leader_after, [this] {
      if (is_ready) return;
      if (!storage->attempts().complete())
        local.note("this peer cannot start jobs yet: its keeper has not responded");
      else if (!cluster->mesh().incompatible_peers().empty())
        local.note("this peer starts no jobs until a majority of the voters runs its version");
      else
        local.note(
            "this peer is not registered with the cluster yet: a majority of the voters is "
            "unreachable");
      become_ready();
    });
    return;
  }
  become_ready();
}

bool Peer::State::is_settling() const {
  const ClusterState* state = cluster->replicated().state();
  if (is_ready || begin == Begin::resumed || state == nullptr) return false;
  return begin == Begin::founded || state->peers().empty();
}

void Peer::State::become_ready() {
  is_ready = true;
  if (*ready) std::exchange(*ready, nullptr)();
}

void Peer::State::leave(const std::function<void(Status)>& done) {
  execution->assignments().tell_worker().leaves(true);
  execution->lender().begin_leaving();  // From here on, an interrupted client does not stop it.
  cluster->consensus().give_up(true, leave_at_most, [this, done](const Status& given_up) {
    done(given_up);
    if (!given_up.ok()) {
      execution->lender().end_leaving();
      return execution->assignments().tell_worker().leaves(false);
    }
    left = true;
    was_whole_cluster = cluster->names().count() <= 1 && cluster->mesh().up().empty() &&
                        ::access((local.state_folder + "/peer/peers").c_str(), F_OK) != 0;
    execution->keeper().retire();
    // What was said to the client and the keeper goes out first.
    last_words = local.loop.after(milliseconds(200), [this] { local.loop.stop(); });
  });
}

void Peer::State::stop() {
  if (options.private_queue) {
    // A client that connects from now on starts the next peer.
    reception->stop_listening();
    if (!has_unfinished_jobs()) execution->keeper().retire();
  }
  return_jobs_and_stop(local.loop.now() + stop_at_most);
}

bool Peer::State::has_unfinished_jobs() {
  const ClusterState* state = cluster->replicated().state();
  return state == nullptr || state->job_count() > state->ends().size();
}

void Peer::State::stop_when_idle(Moment busy_at) {
  const Moment now = local.loop.now();
  const Duration idle_time = options.private_queue->idle_time;
  busy_at = !is_ready || has_unfinished_jobs() || (importer && importer->is_busy())
                ? now
                : std::max(busy_at, reception->last_use());
  if (busy_at < now && now - busy_at >= idle_time) return stop();
  idle_check = local.loop.after(std::clamp(idle_time, milliseconds(50), seconds(2)),
                                [this, busy_at] { stop_when_idle(busy_at); });
}

bool Peer::State::has_jobs_ahead() {
  const ClusterState* state = cluster->replicated().known_state();
  return state != nullptr && may_have_jobs_ahead(*state, local.identity.peer);
}

/// Jobs that were assigned ahead would wait for this worker's return. A closed offer revokes them.
void Peer::State::return_jobs_and_stop(Moment deadline) {
  if (local.loop.now() < deadline && has_jobs_ahead()) {
    execution->lender().shut_down();
    returning_jobs =
        local.loop.after(milliseconds(20), [this, deadline] { return_jobs_and_stop(deadline); });
    return;
  }
  cluster->consensus().give_up(false, stop_at_most, [this](const Status& given_up) {
    if (!given_up.ok()) local.tell("stopping without having handed over this peer's vote");
    local.loop.stop();
  });
}

void Peer::State::terminate(std::function<bool()> is_shutting_down) {
  const ClusterState* state = cluster->replicated().known_state();
  if (storage->attempts().live().empty() &&
      (state == nullptr || state->placed_on(local.identity.peer).empty()))
    return stop();
  storage->pool().ask(ticket, std::move(is_shutting_down), [this](bool shuts_down) {
    if (!shuts_down) return stop();
    shutdown.emplace(local, *cluster, *storage, *execution, [this] { stop(); });
  });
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
  lock_out_earlier_releases(folder);
  if (begin != Begin::resumed) {
    // The new cluster would take the attempts of the previous one for its own.
    if (posix::exists_at(AT_FDCWD, folder + "/left").value_or(false))
      if (Status removed = remove_cluster_data(folder); !removed.ok())
        return std::move(removed).error();
    if (options.join)
      if (Status marked = Cluster::mark_as_joining(folder); !marked.ok())
        return std::move(marked).error();
    Result<Identity> made = make_identity(folder, options.join, options.enrolled_id);
    if (!made.ok()) return std::move(made).error();
    known = std::optional<Identity>(std::move(made).value());
  }
  auto state = std::make_unique<State>(loop, std::move(options), std::move(*known.value()), begin);
  state->lock = std::move(held).value();
  std::unique_ptr<Peer> peer(new Peer(std::move(state)));
  if (Status started = peer->state_->start(); !started.ok()) return std::move(started).error();
  return peer;
}

const Identity& Peer::identity() const { return state_->local.identity; }
Peer::Begin Peer::begin() const { return state_->begin; }
std::string Peer::address() const { return state_->cluster->mesh().shown_address(); }
const std::optional<PeerOffer>& Peer::offer() const {
  return state_->execution->lender().offered();
}
std::vector<std::string> Peer::neighbours() const {
  return state_->execution->neighbours().names();
}
bool Peer::has_left() const { return state_->left; }
bool Peer::was_whole_cluster() const { return state_->was_whole_cluster; }
const std::optional<Error>& Peer::failure() const {
  // Leaving revokes an ephemeral worker's access, which the cluster subsystem takes for a failure.
  const std::optional<Departure>& departure = state_->departure;
  return departure && (departure->has_handed_back() || departure->failure())
             ? departure->failure()
             : state_->cluster->failure();
}
void Peer::hand_back(bool hits_jobs) { state_->departure->signalled(hits_jobs); }
void Peer::stop() { state_->stop(); }
void Peer::terminate(std::function<bool()> is_shutting_down) {
  state_->terminate(std::move(is_shutting_down));
}

bool Peer::await_end(const std::string& state_folder, Duration at_most) {
  return lock(state_folder, at_most).ok();
}

Status Peer::move_data(const std::string& state_folder, const std::string& destination) {
  if (Status made = posix::make_folders(destination, 0700); !made.ok()) return made;
  if (Status removed = posix::remove_tree_at(AT_FDCWD, state_folder + "/unpacked"); !removed.ok())
    return removed;
  const auto move = [&](const std::string& name) {
    return ::rename((state_folder + name).c_str(), (destination + name).c_str()) == 0 ||
           errno == ENOENT;
  };
  const auto sync = [&] {
    return std::ranges::all_of(std::array{destination, state_folder}, [](const std::string& path) {
      const Result<posix::Fd> directory = posix::open_folder(path);
      return directory.ok() && posix::sync_file(directory.value().get());
    });
  };
  // "peer" goes last, because it marks the move as unfinished.
  if (std::ranges::all_of(data_directories, move) && sync() && move("/peer") && sync())
    return success();
  return posix::io_error("cannot move the queue to " + destination);
}

Status Peer::clean_up(const std::string& state_folder,
                      const std::function<void()>& remove_credentials) {
  Result<posix::Fd> folder = posix::open_folder(state_folder);
  if (!folder.ok()) return std::move(folder).error();
  const int at = folder.value().get();
  // All of it at once: with a part of that it would begin as somebody else's.
  if (Status removed = posix::remove_tree_at(at, "left"); !removed.ok()) return removed;
  if ((::renameat(at, "peer", at, "left") != 0 && errno != ENOENT) || !posix::sync_file(at))
    return posix::io_error("cannot move " + state_folder + "/peer away");
  // `gpl leave` returns when the data is gone, and the next command must not find the old key.
  if (remove_credentials) remove_credentials();
  if (Status removed = remove_cluster_data(state_folder); !removed.ok()) return removed;
  // Another queue may be using its cache. What stays is evicted later.
  (void)attempt::trim_caches(state_folder, attempt::CacheLimits::keep_nothing());
  return success();
}

}  // namespace gpl::peer
