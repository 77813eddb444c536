#include "peer/results/job_results.h"

namespace gpl::peer {

JobResults::JobResults(const LocalPeer& local, Cluster& cluster, Storage& storage)
    : local_(local),
      store_(storage.pool(), local.state_folder, &storage.store()),
      reader_({.local = local,
               .pool = storage.pool(),
               .replicated = cluster.replicated(),
               .store = storage.store(),
               .attempts = storage.attempts(),
               .results = store_,
               .trees = storage.trees()}),
      fetches_(local.loop, storage.bulk()),
      search_dependencies_{.local = local,
                           .replicated = cluster.replicated(),
                           .mesh = cluster.mesh(),
                           .far = cluster.far(),
                           .names = cluster.names(),
                           .reader = reader_},
      download_dependencies_{.local = local,
                             .pool = storage.pool(),
                             .bulk = storage.bulk(),
                             .names = cluster.names(),
                             .reader = reader_,
                             .fetches = fetches_,
                             .store = storage.store()},
      loose_file_sources_{.local = local,
                          .pool = storage.pool(),
                          .replicated = cluster.replicated(),
                          .store = storage.store(),
                          .attempts = storage.attempts(),
                          .results = store_,
                          .trees = storage.trees()} {}

void JobResults::restore() {
  if (const Status restored = store_.restore(); !restored.ok())
    local_.note(restored.error().message);
}

}  // namespace gpl::peer
