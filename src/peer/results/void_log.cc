#include "peer/results/void_log.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <map>
#include <utility>

#include "gpl/artifact/hard_links.h"
#include "gpl/attempt/attempt_folder.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "peer/cluster/log/discarded_log.h"

namespace gpl::peer {
namespace {

/// With an epoch, this names the owner of the pins and the directory of the values.
constexpr std::string_view hold_prefix = "held-before-";

std::string hold_name(std::uint64_t epoch) {
  return std::string(hold_prefix) + std::to_string(epoch);
}

std::string hold_path(const std::string& state_directory, std::uint64_t epoch) {
  return state_directory + "/peer/" + hold_name(epoch);
}

std::vector<std::uint64_t> held_epochs(const std::string& state_directory) {
  std::vector<std::uint64_t> epochs;
  if (const Result<posix::Fd> directory = posix::open_folder(state_directory + "/peer");
      directory.ok())
    for (const std::string& name : posix::names_in(directory.value().get()).value_or({}))
      if (name.starts_with(hold_prefix))
        if (const auto epoch = number_in<std::uint64_t>(name.substr(hold_prefix.size())))
          epochs.push_back(*epoch);
  return epochs;
}

/// Returns the newest attempt of each spawned call. One that ended while the cluster had no leader
/// is still placed.
std::map<JobId, Fence> spawned_attempts(const ClusterState& state) {
  std::map<JobId, Fence> newest;
  const auto add = [&](JobId job, PlacingName placing) {
    newest[job] = std::max(newest[job], Fence{placing.epoch, placing.attempt});
  };
  state.for_each_job([&](const JobRecord& job) {
    if (may_be_spawned(job))
      for (const StoredTasks& row : state.stored(job.id)) add(job.id, row.placing);
  });
  for (const PeerId peer : state.peers())
    for (const AttemptId id : state.placed_on(peer))
      if (const PlacedTasks& placed = *state.find_placed(id);
          may_be_spawned(*state.find_job(placed.job)))
        add(placed.job, placed.name);
  return newest;
}

Status hold_record(const std::string& hold, JobId job, const attempt::OutputRecord& record) {
  const std::string path = hold + "/" + std::to_string(job.value);
  if (Status made = posix::make_folders(path, 0700); !made.ok()) return made;
  const Result<posix::Fd> directory = posix::open_folder(path);
  if (!directory.ok()) return directory.error();
  return posix::replace_file_at(directory.value().get(), "stdout",
                                record.text_of(wire::OutputStream::out));
}

/// Records move from the keeper's journal to segments, so they are read in that order.
Status hold_recorded_values(const std::string& state_directory, const std::map<JobId, Fence>& calls,
                            const std::string& hold) {
  auto records = attempt::read_journaled_records(state_directory + "/attempts");
  if (!records.ok()) return records.error();
  Status status = success();
  for (const auto& [job, fence] : calls)
    if (status.ok() && records.value().contains(fence))
      status = hold_record(hold, job, records.value().at(fence));
  const auto hold_if_value = [&](const StoredRecord& stored) {
    const auto call = calls.find(stored.job);
    if (!status.ok() || call == calls.end() || call->second != stored.ended.fence) return;
    const Result<attempt::OutputRecord> record = stored.read();
    status = record.ok() ? hold_record(hold, stored.job, record.value()) : record.error();
  };
  for (const char* place : {"/attempts/", "/mirrors/"})
    if (Status read =
            scan_segments((state_directory + place).append(records_directory), hold_if_value);
        !read.ok())
      return read;
  return status;
}

Status hold_spawned_value(const std::string& state_directory, JobId job, const Fence& fence,
                          int hold) {
  const std::string name = std::to_string(job.value) + "/stdout";
  for (const char* place : {"/attempts", "/mirrors"}) {
    const Result<posix::Fd> source =
        posix::open_folder(attempt::AttemptFolder::path_of(state_directory + place, fence));
    if (!source.ok() && source.error().code != Code::not_found) return source.error();
    if (!source.ok() || posix::exists_at(hold, name).value_or(false)) continue;
    if (Status linked = artifact::link_or_copy(source.value().get(), "stdout", hold, name);
        !linked.ok())
      return linked;
  }
  return success();
}

Status find_held_items(const std::string& hold, const artifact::ChunkStore& store,
                       JobHoldings& held) {
  for (const command::Checkpoint& saved : held.job.checkpoints) {
    const auto tree = artifact::Digest::from_bytes(saved.tree);
    const Result<bool> is_here = tree ? store.is_whole(*tree) : false;
    if (!is_here.ok()) return is_here.error();
    if (is_here.value()) held.checkpoints.push_back({saved});
  }
  const std::string directory = hold + "/" + std::to_string(held.job.id.value);
  struct stat value {};
  if (::stat((directory + "/stdout").c_str(), &value) != 0 && errno != ENOENT)
    return posix::io_error("cannot read " + directory);
  held.is_value_irreplaceable = value.st_size > 0;
  if (held.is_value_irreplaceable) held.value_directory = directory;
  return success();
}

}  // namespace

Status hold_logged_items(const std::string& state_directory, std::uint64_t epoch,
                         const artifact::ChunkStore& store) {
  const Result<ClusterState> state = replay_closed_log(state_directory + "/peer/log");
  if (!state.ok()) return state.error();
  const std::string path = hold_path(state_directory, epoch);
  Status status = posix::make_folders(path, 0700);
  const Result<posix::Fd> hold = status.ok() ? posix::open_folder(path) : status.error();
  if (!hold.ok()) return hold.error();
  const auto note = [&](Status step) {
    if (status.ok()) status = std::move(step);
  };
  std::vector<artifact::Pin> pins;
  state.value().for_each_job([&](const JobRecord& job) {
    for (const command::Checkpoint& saved : job.checkpoints)
      if (const auto tree = artifact::Digest::from_bytes(saved.tree))
        pins.push_back({*tree, hold_name(epoch)});
  });
  const std::map<JobId, Fence> calls = spawned_attempts(state.value());
  for (const artifact::Pin& pin : pins) note(store.pin(pin, posix::Durability::none));
  if (!calls.empty()) note(hold_recorded_values(state_directory, calls, path));
  for (const auto& [job, fence] : calls)
    note(hold_spawned_value(state_directory, job, fence, hold.value().get()));
  if (pins.size() + calls.size() > 0 && !posix::sync_file_system(hold.value().get()))
    note(posix::io_error("cannot sync " + path));
  return status;
}

Result<std::vector<JobHoldings>> read_held_items(const std::string& state_directory,
                                                 const artifact::ChunkStore& store) {
  std::vector<JobHoldings> holdings;
  for (const std::uint64_t epoch : held_epochs(state_directory)) {
    const std::string log = discarded_log_path(state_directory, epoch);
    if (!posix::exists_at(AT_FDCWD, log).value_or(true)) continue;
    const Result<ClusterState> state = replay_closed_log(log);
    if (!state.ok()) return state.error();
    Status status = success();
    state.value().for_each_job([&](const JobRecord& job) {
      if (!status.ok()) return;
      JobHoldings held;
      held.job = job;
      held.outcome = salvaged_outcome(state.value(), job);
      status = find_held_items(hold_path(state_directory, epoch), store, held);
      if (!held.checkpoints.empty() || held.is_value_irreplaceable)
        holdings.push_back(std::move(held));
    });
    if (!status.ok()) return status.error();
  }
  return holdings;
}

bool has_held_items(const std::string& state_directory) {
  return !held_epochs(state_directory).empty();
}

Status release_held_items(const std::string& state_directory, std::uint64_t epoch,
                          const artifact::ChunkStore& store) {
  for (const std::uint64_t held : held_epochs(state_directory)) {
    if (held > epoch) continue;
    const Result<std::vector<artifact::Pin>> pins = store.pins();
    if (!pins.ok()) return pins.error();
    for (const artifact::Pin& pin : pins.value())
      if (pin.owner == hold_name(held))
        if (Status removed = store.unpin(pin); !removed.ok()) return removed;
    if (Status removed = posix::remove_tree_at(AT_FDCWD, hold_path(state_directory, held));
        !removed.ok())
      return removed;
  }
  return success();
}

}  // namespace gpl::peer
