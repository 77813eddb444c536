#include "peer/execution/execution.h"

#include <utility>

#include "gpl/attempt/attempt_folder.h"
#include "gpl/probe/machine.h"

namespace gpl::peer {
namespace {

bool is_linked_and_stays(Cluster& cluster, PeerId peer) {
  const ClusterState* state = cluster.replicated().known_state();
  const PeerRecord* record = state != nullptr ? state->find_peer(peer) : nullptr;
  return record != nullptr && !*record->offer.is_leaving && cluster.mesh().is_up(peer);
}

}  // namespace

// A component refers directly only to earlier members. It reaches later ones through callbacks,
// which no constructor or destructor calls.
Execution::Execution(const LocalPeer& local, Cluster& cluster, Storage& storage,
                     JobResults& results, const ExecutionOptions& options,
                     std::function<void()> probed)
    : local_(local),
      crashes_(local, storage.pool(), cluster.events()),
      keeper_(
          local.loop, local.state_folder, options.program,
          {.message = [this](wire::KeeperToPeer message) { keeper_news_.take(std::move(message)); },
           .changed =
               [this](bool connected) {
                 if (!connected) crashes_.check();
                 keeper_news_.keeper_changed(connected);
               },
           .note = local.note},
          options.configuration.enforce_limits.value_or(false)),
      watch_([this](const wire::PeerToKeeper& message) { keeper_news_.to_keeper(message); },
             [this](JobId job) { keeper_news_.last_client_gone(job); }),
      calls_([this](const wire::PeerToKeeper& message) { keeper_news_.to_keeper(message); }),
      ports_(keeper_, [this](const Fence& attempt,
                             bool is_in_use) { assignments_.set_in_use(attempt, is_in_use); }),
      service_addresses_(local, cluster, storage.pool(), keeper_),
      records_(local, storage.pool(), storage.attempts(), keeper_),
      mirrors_({.loop = local.loop,
                .pool = storage.pool(),
                .far = cluster.far(),
                .attempts = storage.attempts(),
                .self = local.identity.peer,
                .state_folder = local.state_folder,
                .name_of = [&cluster](PeerId peer) { return cluster.names().of(peer); },
                .is_up = [&cluster](PeerId peer) { return cluster.mesh().is_up(peer); },
                .is_attached = [this](JobId job) { return watch_.is_attached(job); },
                .state = [&cluster] { return cluster.replicated().state(); },
                .note = local.note,
                .boot_id = probe::boot_id()},
               cluster.events()),
      output_copies_(
          {.self = local.identity.peer,
           .loop = local.loop,
           .far = cluster.far(),
           .mirrors = mirrors_,
           .attempts = storage.attempts(),
           .is_linked = [&cluster](PeerId peer) { return cluster.mesh().is_up(peer); },
           .is_watched = [this](const Fence& attempt) { return watch_.is_watched(attempt); },
           .has_room =
               [&local, &storage](std::uint64_t bytes, bool is_adopted) {
                 return is_adopted ? !storage.disk().lacks_room(bytes)
                                   : DiskSpace::of(local.state_folder).has_room_for_copy(bytes);
               },
           .note = local.note},
          cluster.events()),
      file_copies_({.copy = {results.download_dependencies(), results.store(), storage.disk()},
                    .attempts = storage.attempts(),
                    .replicated = cluster.replicated()},
                   cluster.events()),
      tree_copies_({.local = local,
                    .pool = storage.pool(),
                    .replicated = cluster.replicated(),
                    .mesh = cluster.mesh(),
                    .far = cluster.far(),
                    .pulls = storage.pulls(),
                    .trees = storage.trees(),
                    .secrets = storage.secrets()}),
      replicator_({.local = local,
                   .replicated = cluster.replicated(),
                   .output = output_copies_,
                   .files = file_copies_,
                   .trees = tree_copies_,
                   .is_linked = [&cluster](PeerId peer) { return cluster.mesh().is_up(peer); }},
                  cluster.events()),
      eviction_({.loop = local.loop,
                 .results = results.store(),
                 .state = [&cluster] { return cluster.replicated().known_state(); },
                 .keeps_originals =
                     [&cluster](PeerId peer) { return is_linked_and_stays(cluster, peer); },
                 .space = [&local] { return DiskSpace::of(local.state_folder); },
                 .mirrors = &mirrors_,
                 .is_being_read =
                     [this](const MirrorSubject& copy) {
                       return watch_.is_watched(copy.fence) || watch_.is_attached(copy.job);
                     }}),
      // Each ephemeral worker on a machine has its own allocation.
      neighbours_(options.lending.cpus != 0 && !local.is_ephemeral),
      cards_({.local = local,
              .pool = storage.pool(),
              .replicated = cluster.replicated(),
              .lending = options.lending,
              .visible_cards = options.visible_cards,
              .when_busy = options.configuration.busy_gpus},
             cluster.events()),
      lender_({.local = local,
               .links = cluster.links(),
               .pool = storage.pool(),
               .disk = storage.disk(),
               .data = storage.data(),
               .keeper = keeper_,
               .neighbours = neighbours_,
               .replicated = cluster.replicated(),
               .cards = cards_,
               .offer_changed =
                   [this](const PeerOffer& offer) { assignments_.tell_worker().offers(offer); }},
              cluster.events(), options.configuration, options.lending, std::move(probed)),
      gpu_monitor_({.local = local,
                    .replicated = cluster.replicated(),
                    .lender = lender_,
                    .cards = cards_,
                    .is_enabled = options.configuration.sample_gpus},
                   cluster.events()),
      job_monitor_({.local = local,
                    .pool = storage.pool(),
                    .cluster = cluster,
                    .gpus = gpu_monitor_,
                    .idle_after = options.configuration.gpu_idle_after}),
      idle_limits_({.local = local, .cluster = cluster, .gpus = gpu_monitor_, .keeper = keeper_},
                   options.configuration.gpu_idle_limit),
      stall_limits_({.local = local,
                     .pool = storage.pool(),
                     .cluster = cluster,
                     .jobs = job_monitor_,
                     .keeper = keeper_}),
      eviction_notices_(local, cluster, keeper_),
      pythons_({.local = local,
                .pool = storage.pool(),
                .replicated = cluster.replicated(),
                .unpacked = storage.unpacked(),
                .pulls = storage.pulls(),
                .trees = storage.trees(),
                .lender = lender_,
                .forward_env = options.configuration.forward_env}),
      inputs_({.local = local,
               .pool = storage.pool(),
               .disk = storage.disk(),
               .replicated = cluster.replicated(),
               .mesh = cluster.mesh(),
               .store = storage.store(),
               .pulls = storage.pulls(),
               .trees = storage.trees(),
               .pins = storage.input_pins(),
               .tree_pins = storage.pins(),
               .search = results.search_dependencies(),
               .download = results.download_dependencies()},
              cluster.events()),
      fetch_faults_({.local = local,
                     .disk = storage.disk(),
                     .replicated = cluster.replicated(),
                     .mesh = cluster.mesh(),
                     .secrets = storage.secrets(),
                     .trees = storage.trees(),
                     .eviction = storage.eviction(),
                     .lender = lender_}),
      attempt_files_({.local = local,
                      .replicated = cluster.replicated(),
                      .mesh = cluster.mesh(),
                      .staging = storage.staging(),
                      .pulls = storage.pulls(),
                      .trees = storage.trees(),
                      .data = storage.data(),
                      .pins = storage.input_pins(),
                      .keeper = keeper_,
                      .inputs = inputs_,
                      .faults = fetch_faults_,
                      .allows_overlays = options.configuration.overlay}),
      attempt_starts_({.local = local,
                       .pool = storage.pool(),
                       .replicated = cluster.replicated(),
                       .mesh = cluster.mesh(),
                       .far = cluster.far(),
                       .keeper = keeper_,
                       .watch = watch_,
                       .neighbours = neighbours_,
                       .lender = lender_,
                       .service_addresses = service_addresses_,
                       .limits = {0, options.configuration.max_processes,
                                  options.configuration.enforce_limits.value_or(false),
                                  options.configuration.max_grace},
                       .isolates_jobs = options.configuration.isolate_jobs.value_or(false)}),
      values_({.replicated = cluster.replicated(),
               .mesh = cluster.mesh(),
               .far = cluster.far(),
               .keys = cluster.log_keys()},
              cluster.events()),
      preparation_({.local = local,
                    .pool = storage.pool(),
                    .replicated = cluster.replicated(),
                    .mesh = cluster.mesh(),
                    .far = cluster.far(),
                    .unpacked = storage.unpacked(),
                    .secrets = storage.secrets(),
                    .values = values_,
                    .variables = storage.variables(),
                    .pulls = storage.pulls(),
                    .trees = storage.trees(),
                    .lender = lender_,
                    .pythons = pythons_,
                    .inputs = inputs_,
                    .faults = fetch_faults_,
                    .files = attempt_files_,
                    .starts = attempt_starts_,
                    .failed =
                        [this](const Fence& attempt, Outcome outcome, bool everywhere) {
                          assignments_.failed(attempt, std::move(outcome), everywhere);
                        }}),
      prefetcher_({.local = local,
                   .replicated = cluster.replicated(),
                   .storage = storage,
                   .inputs = inputs_,
                   .pythons = pythons_,
                   .allows_overlays = options.configuration.overlay},
                  cluster.events(), options.configuration.prefetch),
      gang_starts_(local, cluster, keeper_),
      adoptions_({.local = local,
                  .replicated = cluster.replicated(),
                  .disk = storage.disk(),
                  .mirrors = mirrors_,
                  .output = output_copies_,
                  .results = results.store(),
                  .download = results.download_dependencies()},
                 cluster.events()),
      handover_({.local = local,
                 .replicated = cluster.replicated(),
                 .mesh = cluster.mesh(),
                 .far = cluster.far(),
                 .finished = [this](const Fence& attempt,
                                    TaskResults left) { ended_.handed_over(attempt, left); }}),
      ended_(
          {.local = local,
           .replicated = cluster.replicated(),
           .attempts = storage.attempts(),
           .staging = storage.staging(),
           .results = results.store(),
           .keeper = keeper_,
           .watch = watch_,
           .mirrors = mirrors_,
           .records = records_,
           .replicator = replicator_,
           .handover = handover_,
           .saved = [this](const Fence& attempt,
                           TaskResults left) { assignments_.tell_worker().saved(attempt, left); }},
          cluster.events(), options.max_delivered_jobs),
      checkpoints_(
          {.local = local,
           .pool = storage.pool(),
           .replicated = cluster.replicated(),
           .mesh = cluster.mesh(),
           .far = cluster.far(),
           .copies = tree_copies_,
           .store = storage.store(),
           .trees = storage.trees(),
           .input_pins = storage.input_pins(),
           .attempts = storage.attempts(),
           .keeper = keeper_,
           .last_saved = [this](const Fence& attempt) { ended_.checkpoint_saved(attempt); }},
          cluster.events()),
      assignments_({.local = local,
                    .replicated = cluster.replicated(),
                    .attempts = storage.attempts(),
                    .keeper = keeper_,
                    .neighbours = neighbours_,
                    .preparation = preparation_,
                    .ended = ended_,
                    .checkpoints = checkpoints_},
                   cluster.events()),
      grants_({local, cluster, keeper_, mirrors_, assignments_}),
      housekeeping_({.local = local,
                     .pool = storage.pool(),
                     .disk = storage.disk(),
                     .replicated = cluster.replicated(),
                     .names = cluster.names(),
                     .mesh = cluster.mesh(),
                     .far = cluster.far(),
                     .results = results.store(),
                     .eviction = eviction_,
                     .secrets = storage.secrets(),
                     .trees = storage.trees(),
                     .data = storage.data(),
                     .input_eviction = storage.eviction(),
                     .max_cache_bytes = options.configuration.max_cache_bytes},
                    cluster.events()),
      keeper_news_({.local = local,
                    .news = cluster.news(),
                    .attempts = storage.attempts(),
                    .keeper = keeper_,
                    .watch = watch_,
                    .calls = calls_,
                    .ports = ports_,
                    .mirrors = mirrors_,
                    .records = records_,
                    .lender = lender_,
                    .cards = cards_,
                    .preparation = preparation_,
                    .files = attempt_files_,
                    .ended = ended_,
                    .assignments = assignments_,
                    .grants = grants_,
                    .monitor = job_monitor_}),
      placer_({.local = local,
               .replicated = cluster.replicated(),
               .disk = storage.disk(),
               .mesh = cluster.mesh(),
               .keeper = keeper_},
              cluster.events()),
      output_sources_{
          .local = local,
          .replicated = cluster.replicated(),
          .names = cluster.names(),
          .news = cluster.news(),
          .attempts = storage.attempts(),
          .watch = watch_,
          .far_followers = far_followers_,
          .attempt_folder = [this](const Fence& attempt) { return attempt_folder(attempt); },
          .pool = storage.pool()} {
  cluster.events().tick.subscribe(ticket_, [this] { preparation_.give_back_stranded(); });
  cluster.events().job_ended.subscribe(ticket_, [this](JobId job) {
    watch_.forget(job);
    preparation_.job_ended();
  });
  cluster.events().job_forgotten.subscribe(ticket_, [this](JobId job) { watch_.forget(job); });
  results.store().emptied.subscribe(ticket_,
                                    [this](const Fence& attempt) { ended_.look_at(attempt); });
}

void Execution::restore() {
  if (Status restored = mirrors_.restore(); !restored.ok()) local_.note(restored.error().message);
  records_.restore();
  job_monitor_.store().restore();
  keeper_news_.await_clients();
}

void Execution::start() {
  placer_.start();
  keeper_.start();
  cards_.start();
  lender_.start();
}

std::string Execution::attempt_folder(const Fence& attempt) const {
  if (mirrors_.has(attempt)) return mirrors_.folder_of(attempt);
  return attempt::AttemptFolder::path_of(local_.attempts_folder(), attempt);
}

}  // namespace gpl::peer
