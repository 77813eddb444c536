#include "peer/results/kept_jobs.h"

#include <fcntl.h>

#include <algorithm>
#include <cstdio>
#include <set>
#include <utility>

#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/artifact/hard_links.h"
#include "gpl/artifact/sync_batch.h"
#include "gpl/attempt/attempt_folder.h"
#include "gpl/config/caller_variables.h"
#include "gpl/config/job_numbers.h"
#include "gpl/core/irreplaceable.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/random.h"
#include "gpl/posix/write_errors.h"
#include "gpl/wire/codec.h"
#include "peer/results/result_manifest.h"
#include "peer/storage/checkpoint_tree.h"

namespace gpl::peer {
namespace {

constexpr Fence kept_attempt{0, AttemptId{1}};

/// A file with a hash may be missing, because the manifest reports that.
Status link_kept_file(const attempt::SalvagedFile& file, int to, const std::string& path) {
  if (file.bytes) return posix::replace_file_at(to, path, *file.bytes);
  const Result<posix::Fd> from = posix::open_folder(file.directory);
  if (!from.ok())
    return file.content && from.error().code == Code::not_found ? success() : from.error();
  Status linked = artifact::link_or_copy(
      from.value().get(), file.entry.source.empty() ? file.entry.path : file.entry.source, to,
      path);
  if (linked.ok() && !file.content && !posix::exists_at(to, path).value_or(false))
    return posix::io_error("cannot keep " + path);
  return linked;
}

/// Hashes only the files whose hashes are unknown. A download verifies the others.
Result<AttemptResults> link_kept_files(const std::string& directory, JobId id,
                                       const attempt::SalvagedJob& job) {
  if (Status made = posix::make_folders(directory + "/files", 0700); !made.ok())
    return made.error();
  const Result<posix::Fd> to = posix::open_folder(directory);
  if (!to.ok()) return to.error();
  for (const auto& [path, file] : job.files)
    if (const bool is_value = path == attempt::spawned_answer_path; is_value || !file.content)
      if (Status linked =
              link_kept_file(file, to.value().get(), is_value ? "stdout" : "files/" + path);
          !linked.ok())
        return linked.error();
  Result<AttemptResults> hashed =
      create_manifest(directory, {id, kept_attempt, {}, ""}, [] { return false; });
  if (!hashed.ok()) return hashed;
  AttemptResults& results = hashed.value();
  for (const auto& [path, file] : job.files) {
    if (!file.content || path == attempt::spawned_answer_path) continue;
    if (Status linked = link_kept_file(file, to.value().get(), "files/" + path); !linked.ok())
      return linked.error();
    wire::StoredFile stored;
    stored.content = *file.content;
    const artifact::Entry& entry = file.entry;
    results.files.push_back({TaskId{}, path, entry.size_bytes, entry.mode, entry.mtime_ns,
                             entry.type == artifact::EntryType::symlink, false, kept_attempt,
                             std::optional(std::move(stored))});
  }
  std::ranges::sort(results.files, {}, &wire::ResultFile::path);
  using Cause = wire::MissingFiles::Cause;
  for (const std::string& message : job.problems)
    results.problems.push_back({{TaskRange{}}, Cause::left_out, message, kept_attempt});
  if (!job.doubt.empty())
    results.problems.push_back({{TaskRange{}}, Cause::interrupted, job.doubt, kept_attempt});
  if (Status written = write_manifest(directory, results); !written.ok()) return written.error();
  return hashed;
}

/// The files outside the checkpoint directory become saved outputs of an attempt before all others.
Status add_kept_checkpoint(const std::string& directory, const artifact::Manifest& files,
                           command::Import& record) {
  if (files.entries.empty()) return success();
  if (!record.job.checkpoint) record.job.checkpoint = CheckpointWish{".gpl/checkpoint"};
  EntriesByPath entries;
  for (artifact::TreeEntry entry : files.entries) {
    if (entry.type == artifact::EntryType::directory) continue;
    if (!artifact::covers(*record.job.checkpoint, entry.path))
      entry.path = tree_path_of({Fence{}, entry.path});
    place_entry(entries, entry);
  }
  const auto store = artifact::ChunkStore::open(directory + "/store");
  Result<artifact::Intake> intake = store.ok() ? store.value().intake() : store.error();
  if (!intake.ok()) return intake.error();
  const Result<artifact::Digest> tree = intake.value().put_tree(manifest_of(std::move(entries)));
  if (!tree.ok()) return tree.error();
  if (const auto committed = intake.value().commit(); !committed.ok()) return committed.error();
  record.checkpoints.push_back(
      {kept_attempt, std::string(tree.value().bytes()), "", {}, record.at});
  return success();
}

std::string kept_path(const std::string& state_directory, JobId id) {
  return state_directory + "/jobs/" + std::to_string(id.value);
}

std::string origin_of(PeerId self, const attempt::SalvagedJob& job) {
  return std::to_string(self.value) + " " + std::to_string(job.job.value) + " " +
         std::to_string(job.submitted_at.since_epoch_ms);
}

Status write_drafts(const std::string& state_directory, const std::string& drafts, PeerId self,
                    const std::vector<attempt::SalvagedJob>& jobs, std::vector<JobId>& ids) {
  const auto store = artifact::StoreFolders::open(state_directory + "/store");
  if (!store.ok()) return store.error();
  for (const attempt::SalvagedJob& job : jobs) {
    // A job keeps its number unless the counter has passed it. The counter may have been lost.
    Result<JobId> id = config::JobNumbers(state_directory).take(job.job);
    while (id.ok() &&
           posix::exists_at(AT_FDCWD, kept_path(state_directory, id.value())).value_or(false))
      id = config::JobNumbers(state_directory).take();
    if (!id.ok()) return id.error();
    ids.push_back(id.value());
    const std::string path = drafts + "/" + std::to_string(id.value().value);
    Status status = posix::make_folders(path, 0700);
    const Result<posix::Fd> draft = status.ok() ? posix::open_folder(path) : status.error();
    if (!draft.ok()) return draft.error();
    status = posix::replace_file_at(draft.value().get(), "origin", origin_of(self, job));
    if (status.ok() && !job.checkpoint.entries.empty())
      status = artifact::link_chunks(*store.value(), job.checkpoint, path + "/store");
    if (status.ok()) status = write_kept_job(path, id.value(), job);
    if (!status.ok()) return status;
  }
  if (!posix::sync_file_system(store.value()->root.get()))
    return posix::io_error("cannot sync " + drafts);
  return posix::check_written(AT_FDCWD, drafts, posix::SyncDepth::tree);
}

}  // namespace

Status write_kept_job(const std::string& directory, JobId id, const attempt::SalvagedJob& job) {
  if (Status removed = posix::remove_tree_at(AT_FDCWD, directory + "/attempts"); !removed.ok())
    return removed;
  const std::string attempt = attempt::AttemptFolder::path_of("attempts", kept_attempt);
  const Result<AttemptResults> results = link_kept_files(directory + "/" + attempt, id, job);
  if (!results.ok()) return results.error();
  const bool has_value = job.files.contains(attempt::spawned_answer_path);
  command::Import record;
  record.request = {posix::some_number(), posix::some_number()};
  record.id = id;
  record.job = job.description;
  // The record goes into the log, which other members get if the queue becomes a cluster.
  for (EnvironmentVariable& each : record.job.spec.env)
    if (config::is_credential(each.name, each.value)) each.value.clear();
  record.job.shape = Single{};
  record.job.tree = command::Import::lost_tree();
  record.job.requirement.data.clear();
  if (record.job.requirement.python) record.job.requirement.python->travels = false;
  if (has_value && !is_spawned_call(record.job.spec)) {
    record.job.spec.calls.emplace();
    record.job.spec.outputs = {".gpl/values"};
  }
  record.submitted_at = job.submitted_at == Instant{} ? job.ended_at : job.submitted_at;
  record.started_at = job.started_at;
  record.at = job.ended_at;
  // A call that has returned its value is not lost, although its end may have reached no log.
  const bool has_returned = has_value && std::holds_alternative<Lost>(job.outcome);
  record.ended = {{TaskRange{}, has_returned ? Outcome{Exited{0}} : job.outcome}};
  record.assignment_count = 1;
  record.stored = {{TaskRange{}, kept_attempt.attempt, {has_value, !results.value().is_empty()}}};
  if (Status added = add_kept_checkpoint(directory, job.checkpoint, record); !added.ok())
    return added;
  artifact::SyncBatch batch;
  for (const char* name : {"/manifest", "/stdout"}) batch.add_file(directory, attempt + name);
  for (const wire::ResultFile& file : results.value().files)
    batch.add_file(directory, attempt + "/files/" + file.path);
  if (Status synced = batch.sync(); !synced.ok()) return synced;
  const Result<posix::Fd> opened = posix::open_folder(directory);
  if (!opened.ok()) return opened.error();
  return posix::replace_file_at(opened.value().get(), kept_record_name,
                                wire::encode(Command(std::move(record))),
                                posix::Durability::synced);
}

Result<std::vector<JobId>> keep_jobs(const std::string& state_directory, PeerId self,
                                     const std::vector<attempt::SalvagedJob>& jobs) {
  const std::string drafts = state_directory + "/jobs/.drafts";
  const std::vector<std::string> earlier = config::list_jobs_to_import(state_directory);
  std::vector<JobId> ids;
  Status status = posix::remove_tree_at(AT_FDCWD, drafts);
  if (status.ok()) status = write_drafts(state_directory, drafts, self, jobs, ids);
  for (const JobId id : ids)
    if (status.ok() && std::rename((drafts + "/" + std::to_string(id.value)).c_str(),
                                   kept_path(state_directory, id).c_str()) != 0)
      status = posix::io_error("cannot create " + kept_path(state_directory, id));
  (void)posix::remove_tree_at(AT_FDCWD, drafts);
  artifact::SyncBatch names;
  names.add_name(state_directory, "jobs/last");
  if (status.ok()) status = names.sync();
  if (!status.ok()) {
    remove_kept_jobs(state_directory, ids);
    return status.error();
  }
  std::set<std::string> origins;
  // Without a record of the job, an earlier directory may have files whose originals are gone.
  for (const attempt::SalvagedJob& job : jobs)
    if (job.submitted_at != Instant{}) origins.insert(origin_of(self, job));
  for (const std::string& path : earlier)
    if (origins.contains(posix::read_file_at(AT_FDCWD, path + "/origin", 100).value_or("")))
      (void)posix::remove_tree_at(AT_FDCWD, path);
  return ids;
}

void remove_kept_jobs(const std::string& state_directory, const std::vector<JobId>& ids) {
  for (const JobId id : ids) (void)posix::remove_tree_at(AT_FDCWD, kept_path(state_directory, id));
}

}  // namespace gpl::peer
