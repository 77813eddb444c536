#include "peer/storage/storage.h"

#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "gpl/posix/file.h"
#include "gpl/probe/machine.h"
#include "peer/base/disk_space.h"

namespace gpl::peer {

Result<std::unique_ptr<Storage>> Storage::open(const LocalPeer& local, Cluster& cluster,
                                               const auth::KeyPair& own, bool evicts_inputs) {
  Result<artifact::ChunkStore> opened = artifact::ChunkStore::open(local.state_folder + "/store");
  if (!opened.ok()) return std::move(opened).error();
  return std::unique_ptr<Storage>(
      new Storage(local, cluster, own, std::move(opened).value(), evicts_inputs));
}

Storage::Storage(const LocalPeer& local, Cluster& cluster, const auth::KeyPair& own,
                 artifact::ChunkStore store, bool evicts_inputs)
    : local_(local),
      disk_(local.state_folder),
      store_(std::move(store)),
      unpacked_(store_, local.state_folder + "/unpacked", probe::boot_id()),
      pool_(local.loop, Pool::threads_for_machine()),
      attempts_([&news = cluster.news()](JobId job) { news.changed(job); }),
      pins_(pool_, store_),
      input_pins_(pins_, cluster.replicated(), cluster.events()),
      staging_(pool_, store_, unpacked_, local.attempts_folder()),
      secrets_(local.state_folder, own),
      uploads_(pool_, local.state_folder),
      bulk_(local.loop, cluster.connector()),
      pulls_(
          {.loop = local.loop,
           .pool = pool_,
           .store = store_,
           .pins = pins_,
           .far = bulk_,
           .others = [this](const ContentId& tree) { return trees_.likely_holders(tree); },
           .name = local.identity.name,
           .lacks_room = [this](std::uint64_t bytes) { return disk_.lacks_room(bytes); },
           .needs_proof = [this](PeerId peer,
                                 const ContentId& tree) { return trees_.needs_proof(peer, tree); },
           .has_spare_room =
               [&local](std::uint64_t bytes) {
                 return DiskSpace::of(local.state_folder).has_room_for_prefetch(bytes);
               },
           .lane = [this, &cluster](PeerId peer, std::size_t request) -> FarSessions& {
             const std::size_t lane = request % (lanes_.size() + 1);
             const bool is_relayed = cluster.mesh().relay_of(peer) != PeerId{};
             return lane == 0 || is_relayed ? bulk_ : lanes_[lane - 1];
           }}),
      trees_({.local = local,
              .pool = pool_,
              .disk = disk_,
              .replicated = cluster.replicated(),
              .mesh = cluster.mesh(),
              .pins = pins_,
              .secrets = secrets_,
              .pulls = pulls_,
              .data_set_used = [this](const DataSet& set) { data_.used(set); },
              .collect =
                  [this](std::vector<ContentId> unwanted, bool is_thorough,
                         std::function<void()> done) {
                    data_.collect(is_thorough ? DataSets::Need::erasure : DataSets::Need::unwanted,
                                  std::move(done), std::move(unwanted));
                  }},
             cluster.events()),
      variables_({.pool = pool_,
                  .store = store_,
                  .trees = trees_,
                  .mesh = cluster.mesh(),
                  .far = cluster.far(),
                  .keys = cluster.log_keys()}),
      data_({.local = local,
             .pool = pool_,
             .replicated = cluster.replicated(),
             .store = store_,
             .unpacked = unpacked_,
             .attempts = attempts_,
             .pins = pins_,
             .input_pins = input_pins_,
             .trees = trees_}),
      eviction_({.local = local,
                 .disk = disk_,
                 .replicated = cluster.replicated(),
                 .mesh = cluster.mesh(),
                 .far = cluster.far(),
                 .trees = trees_,
                 .data = data_,
                 .evicts_last_copies = evicts_inputs}) {
  constexpr std::size_t extra_lanes = 3;
  while (lanes_.size() < extra_lanes)
    lanes_.emplace_back(local.loop, cluster.connector(), seconds(10));
  store_.enable_file_objects();
  cluster.events().link_down.subscribe(ticket_, [this](PeerId peer) {
    bulk_.lost(peer);
    for (FarSessions& lane : lanes_) lane.lost(peer);
  });
  cluster.events().job_ended.subscribe(
      ticket_, [this, &replicated = cluster.replicated()](JobId id) {
        const JobRecord* job = replicated.known_job(id);
        // On a stalled disk, unlink waits even if the file does not exist.
        if (job != nullptr && !job->description->spec.secrets.empty() && secrets_.has(job->request))
          secrets_.remove(job->request);
      });
}

Status Storage::restore() {
  if (Status made = posix::make_folders(local_.attempts_folder(), 0700); !made.ok()) return made;
  if (Status found = input_pins_.restore(store_); !found.ok()) local_.note(found.error().message);
  return success();
}

}  // namespace gpl::peer
