#include "peer/imports/import_source.h"

#include <fcntl.h>
#include <sys/file.h>

#include <algorithm>
#include <utility>

#include "gpl/attempt/attempt_folder.h"
#include "gpl/attempt/keeper_files.h"
#include "gpl/attempt/lent_work.h"
#include "gpl/attempt/temp_folder.h"
#include "gpl/core/grid.h"
#include "gpl/core/irreplaceable.h"
#include "gpl/core/text.h"
#include "gpl/migrate/local_runs.h"
#include "gpl/posix/clock.h"
#include "gpl/raft/entry.h"
#include "gpl/wire/codec.h"
#include "peer/cluster/log/discarded_log.h"
#include "peer/results/kept_jobs.h"
#include "peer/storage/staged_files.h"
#include "peer/storage/stored_record.h"

namespace gpl::peer {
namespace {

using attempt::AttemptFolder;

Result<std::vector<SourceJob>> read_kept_job(const AttemptFolder& directory) {
  const Result<bool> is_current = posix::exists_at(directory.descriptor(), kept_record_name);
  if (!is_current.ok()) return is_current.error();
  if (!is_current.value()) {
    const Result<attempt::SalvagedJob> run = migrate::read_local_run(directory);
    if (!run.ok()) return run.error();
    if (run.value().files.empty() && run.value().checkpoint.entries.empty())
      return std::vector<SourceJob>();
    const JobId id{number_in<std::uint64_t>(directory.name()).value_or(0)};
    if (Status written = write_kept_job(directory.path(), id, run.value()); !written.ok())
      return written.error();
  }
  const auto bytes = posix::read_file_at(directory.descriptor(), kept_record_name, SIZE_MAX / 2);
  const Result<Command> command = bytes.ok() ? wire::decode<Command>(bytes.value()) : bytes.error();
  if (!command.ok()) return command.error();
  const auto* record = std::get_if<command::Import>(&command.value());
  if (record == nullptr || record->ended.size() != 1 || record->stored.size() != 1)
    return Error{Code::invalid, "its record is damaged"};
  const Fence fence{0, record->stored.front().assignment};
  const std::string path = AttemptFolder::path_of(directory.path() + "/attempts", fence);
  Result<AttemptResults> results = read_manifest(path, fence);
  if (!results.ok()) return results.error();
  const SourceAttempt only{path,
                           std::nullopt,
                           std::move(results).value(),
                           record->stored.front().results.has_output,
                           {record->ended.front().outcome, record->started_at}};
  return std::vector<SourceJob>{{*record, {{fence, only}}}};
}

/// Does what the child peer would have done after the attempt's end.
Result<AttemptResults> collect_source_attempt(const AttemptFolder& directory, const Fence& fence,
                                              JobId job, const JobSpec& spec,
                                              TreeListings& listings) {
  if (auto sealed = read_manifest(directory.path(), fence); sealed.ok()) return sealed;
  const auto collected = directory.collected();
  if (!collected.ok()) return collected.error();
  const auto mark = directory.staged();
  if (!mark.ok()) return mark.error();
  if (!collected.value() && spec.staging != StagingMode::none) {
    (void)attempt::TempFolder::remove(directory.read_trace().temp_folder);
    if (Status back = attempt::reclaim_work(directory.path()); !back.ok()) return back.error();
    const StagedFiles staged(listings, directory, mark.value().value_or({ContentId(), 0}),
                             layout_of(spec).directory);
    if (mark.value() || directory.read_trace().started_at)
      if (const Result<bool> moved =
              directory.collect(staged.start_mark(directory.work_path()), layout_of(spec));
          !moved.ok())
        return moved.error();
  }
  return create_manifest(directory.path(), {job, fence, spec.outputs, ""}, [] { return false; });
}

/// Running tasks are lost, and queued ones are cancelled.
void end_unfinished_jobs(ClusterState& state, std::map<JobId, JobDescription>& descriptions) {
  const auto apply = [&](const Command& command) {
    for (auto& [id, whole] : state.apply(command).abridged) descriptions[id] = std::move(whole);
  };
  const Instant now = posix::wall_clock();
  for (const PeerId peer : state.peers()) apply(command::PeerForgotten{peer, now});
  for (JobId id; const JobRecord* job = state.job_after(id);) {
    id = job->id;
    if (!job->has_ended()) apply(command::Cancel{id, std::nullopt, now});
  }
}

SourceJob describe_source_job(const ClusterState& state, const JobRecord& job,
                              JobDescription description, std::map<Fence, SourceAttempt> attempts) {
  SourceJob source;
  command::Import& record = source.record;
  record.request = job.request;
  record.id = job.id;
  record.job = std::move(description);
  record.submitted_at = job.submitted_at;
  record.started_at = job.started_at;
  record.at = job.ended_at.value_or(job.submitted_at);
  record.setups = *job.setups;
  record.packages = state.run_record(job).packages;
  for (EndedTasks& row : state.ended(job.id)) {
    if (std::holds_alternative<Lost>(row.outcome)) row.outcome = Lost{"gpl was killed"};
    record.ended.push_back({row.tasks, std::move(row.outcome)});
  }
  // The job's assignments keep their distances, on which a gang depends.
  const std::vector<StoredTasks> rows = state.stored(job.id);
  std::uint64_t first = attempts.empty() ? UINT64_MAX : attempts.begin()->first.attempt.value;
  for (const StoredTasks& row : rows) first = std::min(first, row.placing.attempt.value);
  for (const command::Checkpoint& saved : job.checkpoints)
    first = std::min(first, saved.attempt.attempt.value);
  const auto renumber = [&](AttemptId id) {
    record.assignment_count = std::max(record.assignment_count, id.value - first + 1);
    return AttemptId{id.value - first + 1};
  };
  for (const StoredTasks& row : rows)
    record.stored.push_back({row.tasks, renumber(row.placing.attempt), row.results, *row.setup});
  for (const command::Checkpoint& saved : job.checkpoints)
    if (!*saved.is_deleted && record.job.checkpoint)
      record.checkpoints.emplace_back(saved).attempt.attempt = renumber(saved.attempt.attempt);
  for (auto& [fence, found] : attempts) {
    if (!found.over.outcome) found.over.outcome = Lost{"its outcome was not recorded"};
    // The row of a lost attempt does not show what it has left.
    for (const StoredTasks& row : state.stored(job.id, TaskRange{fence.task, fence.task})) {
      if (row.placing != fence.placing()) continue;
      found.over.outcome = state.outcome_of(job.id, array_task_of(fence.task));
      if (row.results == TaskResults{})
        record.stored.push_back({row.tasks,
                                 renumber(fence.attempt),
                                 {found.has_output, !found.results.is_empty()},
                                 *row.setup});
    }
    if (!record.started_at) record.started_at = found.over.started_at;
    source.attempts[{0, renumber(fence.attempt), fence.task}] = std::move(found);
  }
  return source;
}

Result<std::map<JobId, std::map<Fence, SourceAttempt>>> find_source_attempts(
    const std::string& path, const std::vector<Fence>& with_directory, const ClusterState& state,
    const std::map<JobId, JobDescription>& descriptions) {
  std::map<PlacingName, JobId> owners;
  state.for_each_job([&](const JobRecord& job) {
    for (const StoredTasks& row : state.stored(job.id)) owners[row.placing] = job.id;
  });
  std::map<JobId, std::map<Fence, SourceAttempt>> jobs;
  const auto store = artifact::ChunkStore::open(path + "/store");
  if (!store.ok()) return store.error();
  TreeListings listings(store.value());
  for (const Fence& fence : with_directory) {
    const auto opened = AttemptFolder::open(AttemptFolder::path_of(path + "/attempts", fence));
    if (!opened.ok()) return opened.error();
    const AttemptFolder& directory = opened.value();
    if (!directory.try_lock()) return Error{Code::busy, "a job is still running"};
    Result<AttemptOrder> order = directory.read_order();
    if (!order.ok() && order.error().code == Code::io) return order.error();
    const JobId job = owners.contains(fence.placing()) ? owners.at(fence.placing())
                                                       : std::move(order).value_or({}).job;
    if (!descriptions.contains(job)) continue;
    auto results =
        collect_source_attempt(directory, fence, job, descriptions.at(job).spec, listings);
    if (!results.ok()) return results.error();
    jobs[job][fence] = {directory.path(),
                        std::nullopt,
                        std::move(results).value(),
                        directory.output_bytes("stdout") + directory.output_bytes("stderr") > 0,
                        {std::nullopt, directory.read_trace().started_at}};
  }
  const auto add_record = [&](JobId job, const Fence& fence, attempt::OutputRecord record) {
    jobs[job][fence].has_output = !record.pieces.empty();
    jobs[job][fence].record = std::move(record);
  };
  const auto journaled = attempt::read_journaled_records(path + "/attempts");
  if (!journaled.ok()) return journaled.error();
  for (const auto& [fence, record] : journaled.value())
    add_record(owners[fence.placing()], fence, record);
  const Status scanned =
      scan_segments(path + "/attempts/" + records_directory, [&](const StoredRecord& stored) {
        add_record(stored.job, stored.ended.fence, stored.read().value_or({}));
        jobs[stored.job][stored.ended.fence].over = {stored.ended.outcome, stored.ended.started_at};
      });
  if (!scanned.ok()) return scanned.error();
  return jobs;
}

Result<std::vector<SourceJob>> read_child_peer(const std::string& path) {
  const posix::Fd peer_lock(::open((path + "/peer/lock").c_str(), O_RDWR | O_CLOEXEC));
  if ((peer_lock.valid() && ::flock(peer_lock.get(), LOCK_EX | LOCK_NB) != 0) ||
      std::ranges::any_of(attempt::list_generations(path), [&](std::uint32_t generation) {
        return attempt::is_generation_locked(path, generation);
      }))
    return Error{Code::busy, "its peer or keeper is still running"};
  const Result<posix::Fd> directory = posix::open_folder(path + "/attempts");
  auto names = directory.ok() ? posix::names_in(directory.value().get()) : directory.error();
  if (!names.ok() && names.error().code != Code::not_found) return names.error();
  std::vector<Fence> fences;
  for (const std::string& name : std::move(names).value_or({}))
    if (const auto fence = AttemptFolder::fence_of(name)) fences.push_back(*fence);
  std::map<JobId, JobDescription> descriptions;
  Result<ClusterState> replayed = replay_closed_log(path + "/peer/log", &descriptions);
  std::vector<SourceJob> jobs;
  // A peer that was killed while it started has no log.
  if (!replayed.ok() && fences.empty() && replayed.error().code != Code::io &&
      replayed.error().code != Code::unsupported)
    return jobs;
  if (!replayed.ok()) return replayed.error();
  ClusterState& state = replayed.value();
  end_unfinished_jobs(state, descriptions);
  state.for_each_job(
      [&](const JobRecord& job) { descriptions.try_emplace(job.id, *job.description); });
  auto attempts = find_source_attempts(path, fences, state, descriptions);
  if (!attempts.ok()) return attempts.error();
  state.for_each_job([&](const JobRecord& job) {
    if (!is_build(*job.description) && !is_notification(*job.description))
      jobs.push_back(describe_source_job(state, job, descriptions.at(job.id),
                                         std::move(attempts.value()[job.id])));
  });
  return jobs;
}

/// Keeps what is needed to list the job and to find its results. It cannot be rerun.
JobDescription minimal_description(const JobDescription& whole) {
  JobDescription job;
  job.spec.command = shortened(whole.spec.command);
  if (job.spec.command.empty()) job.spec.command = {"unknown"};
  job.spec.name = printable(whole.spec.name);
  job.spec.folder = whole.spec.folder;
  job.spec.staging = whole.spec.staging;
  if (whole.spec.calls) job.spec.calls.emplace();
  if (is_spawned_call(whole.spec)) job.spec.outputs = {".gpl/values"};
  job.tree = command::Import::lost_tree();
  job.shape = abridged(whole).shape;
  if (is_service(whole) || grid_of(whole) != nullptr)
    job.shape.emplace<Array>().tasks = tasks_of(whole.shape);
  if (whole.checkpoint)
    job.checkpoint.emplace() = {.folder = whole.checkpoint->folder,
                                .is_pattern = whole.checkpoint->is_pattern};
  return job;
}

}  // namespace

Result<ImportSource> read_import_source(const std::string& path) {
  const Result<AttemptFolder> directory = AttemptFolder::open(path);
  if (!directory.ok()) return directory.error();
  if (!directory.value().try_lock()) return Error{Code::busy, "it is in use"};
  const bool is_scratch = path.substr(0, path.rfind('/')).ends_with("/scratch");
  auto jobs = is_scratch ? read_child_peer(path) : read_kept_job(directory.value());
  if (!jobs.ok()) return jobs.error();
  return ImportSource{path, posix::Fd(::fcntl(directory.value().descriptor(), F_DUPFD_CLOEXEC, 0)),
                      std::move(jobs).value()};
}

std::vector<command::Import> split_for_log(command::Import record) {
  JobDescription& job = record.job;
  job.after.clear();
  job.notify->clear();
  constexpr std::size_t max_bytes = raft::entry_limit_bytes - 256;
  const auto size_of = [](const command::Import& part) {
    return wire::encode(Command(part)).size();
  };
  const command::Import rows = record;
  record.ended.clear();
  record.stored.clear();
  record.checkpoints.clear();
  if (size_of(record) > max_bytes) record.packages.clear();
  if (size_of(record) > max_bytes || is_service(job) || !validate(job).ok())
    job = minimal_description(job);
  if (!*job.requirement.shell) job.requirement.shell->emplace();
  std::vector<command::Import> parts = {record};
  // Encoding a row by itself overestimates it by the size of an empty command.
  command::Import empty;
  empty.request = record.request;
  empty.at = record.at;
  std::size_t bytes = size_of(record);
  const auto add_rows = [&](auto member) {
    for (const auto& row : rows.*member) {
      command::Import one = empty;
      (one.*member).push_back(row);
      const std::size_t size = size_of(one);
      bytes += size;
      if (bytes > max_bytes) {
        parts.push_back(empty);
        bytes = size;
      }
      (parts.back().*member).push_back(row);
    }
  };
  add_rows(&command::Import::stored);
  add_rows(&command::Import::checkpoints);
  add_rows(&command::Import::ended);
  return parts;
}

}  // namespace gpl::peer
