#include "peer/cluster/log/discarded_log.h"

#include <utility>
#include <vector>

#include "gpl/core/bursts.h"
#include "gpl/migrate/replay_rules.h"
#include "gpl/store/disk.h"
#include "gpl/store/wal_recovery.h"
#include "gpl/wire/codec.h"
#include "peer/cluster/log/snapshots.h"

namespace gpl::peer {

std::string discarded_log_path(const std::string& state_directory, std::uint64_t epoch) {
  return state_directory + "/peer/log-before-" + std::to_string(epoch);
}

Result<ClusterState> replay_closed_log(const std::string& path,
                                       std::map<JobId, JobDescription>* descriptions) {
  const auto disk = store::FolderDisk::open_to_read(path);
  if (!disk.ok()) return disk.error();
  const Result<std::vector<std::string>> names = disk.value()->list();
  if (!names.ok()) return names.error();
  if (!store::has_segments(names.value())) return store::damage("it has no segment files");
  const Result<store::Recovered> log = store::recover(*disk.value(), names.value(), {});
  if (!log.ok()) return log.error();
  ClusterState state(migrate::rules_of_level);
  if (!log.value().snapshot_name.empty()) {
    auto loaded = Snapshots::load(*disk.value(), log.value().snapshot_name);
    if (!loaded.ok()) return loaded.error();
    state = std::move(loaded.value().state);
    if (descriptions != nullptr) loaded.value().history.read_all(*disk.value(), *descriptions);
  }
  for (const raft::Entry& entry : log.value().restored.entries) {
    if (entry.kind != raft::EntryKind::command) continue;
    auto commands = wire::decode<std::vector<Command>>(entry.data);
    if (!commands.ok()) return commands.error();
    expand_burst(commands.value());
    for (const Command& command : commands.value())
      for (auto& [id, whole] : state.apply(command).abridged)
        if (descriptions != nullptr) descriptions->emplace(id, std::move(whole));
  }
  return state;
}

}  // namespace gpl::peer
