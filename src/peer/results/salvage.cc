#include "peer/results/salvage.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/artifact/file_hashes.h"
#include "gpl/attempt/attempt_folder.h"
#include "gpl/attempt/lent_work.h"
#include "gpl/core/copies.h"
#include "gpl/core/grid.h"
#include "gpl/core/irreplaceable.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "peer/base/task_ranges.h"
#include "peer/results/tree_files.h"
#include "peer/storage/checkpoint_tree.h"

namespace gpl::peer {
namespace {

/// The items of one job that another peer has. That peer is up and stays.
class HandedOverItems {
 public:
  HandedOverItems(const ClusterState& state, const JobRecord* job, PeerId self) {
    if (job == nullptr) return;
    for (const CopyItem& item : copy_items(state, *job))
      if (hand_over_state(state, item, self) == HandOverState::done)
        tasks_[{item.kind, item.placing}].push_back(item.tasks);
  }

  bool has(CopyKind kind, const Fence& attempt) const {
    const auto found = tasks_.find({kind, attempt.placing()});
    return found != tasks_.end() && std::ranges::any_of(found->second, [&](TaskRange tasks) {
             return tasks.contains(attempt.task);
           });
  }

 private:
  std::map<std::pair<CopyKind, PlacingName>, std::vector<TaskRange>> tasks_;
};

/// Adds the attempts whose files a full disk has kept in their work directories, and a call's
/// value.
void add_ended_attempts(const SalvageSources& sources, const ClusterState& state,
                        const HandedOverItems& handed_over, JobHoldings& held) {
  const JobRecord& job = held.job;
  const JobSpec& spec = job.description->spec;
  for (const Fence& fence : sources.attempts.of(job.id)) {
    const LocalAttempt& local = *sources.attempts.find(fence);
    const bool is_own = local.ran_on == PeerId{};
    const std::string directory = attempt::AttemptFolder::path_of(
        sources.local.state_folder + (is_own ? "/attempts" : "/mirrors"), fence);
    if (is_own && !local.collected && spec.staging != StagingMode::none &&
        sources.results.find(job.id, fence) == nullptr) {
      held.attempts.push_back({directory, {}, false});
      held.attempts.back().results.attempt = fence;
    }
    if (!may_be_spawned(job) || local.out_bytes == 0 ||
        std::ranges::count(state.stored(job.id), fence.placing(), &StoredTasks::placing) == 0)
      continue;
    held.value_directory = directory;
    held.value_record = local.record ? std::optional(*local.record) : std::nullopt;
    held.is_value_irreplaceable =
        is_irreplaceable({.kind = ItemKind::spawned_value,
                          .has_other_copy = handed_over.has(CopyKind::output, fence),
                          .is_fetched = sources.results.is_value_fetched(job.id)});
  }
}

/// One version of one of a task's files.
struct FileVersion {
  attempt::SalvagedFile file;  ///< without a directory if it is in a checkpoint
  Fence made_by;
  bool is_needed = false;
  bool is_stored = true;
  bool is_doubtful = false;  ///< a power cut may have emptied or reverted it
};
using FileVersions = std::map<std::string, FileVersion>;  ///< by path

attempt::SalvagedFile salvaged_file(const std::string& directory, const wire::ResultFile& listed) {
  attempt::SalvagedFile file{directory, {}, {}};
  file.entry.path = listed.path;
  file.entry.type = listed.is_link ? artifact::EntryType::symlink : artifact::EntryType::file;
  file.entry.mode = listed.mode;
  file.entry.size_bytes = listed.size_bytes;
  file.entry.mtime_ns = listed.mtime_ns;
  if (*listed.stored) file.content = listed.stored->value().content;
  return file;
}

artifact::TreeEntry tree_entry_at(const std::string& path, const attempt::SalvagedFile& file) {
  const artifact::Entry& entry = file.entry;
  const std::string content = file.content.value_or("");
  if (entry.type == artifact::EntryType::symlink) return {path, entry.type, 0, 0, 0, {}, content};
  std::vector<artifact::Digest> chunks;
  while (const auto chunk = artifact::chunk_id_at(content, chunks.size())) chunks.push_back(*chunk);
  return {path, entry.type, entry.mode, entry.mtime_ns, entry.size_bytes, std::move(chunks), ""};
}

/// Adds the file in place of all that are in its way. Returns false if one of them was different.
bool place_version(FileVersions& files, const std::string& path, const FileVersion& version) {
  const std::size_t before = files.size();
  files.erase(files.lower_bound(path + '/'), files.lower_bound(path + char{'/' + 1}));
  for (std::size_t end = path.find('/'); end != std::string::npos; end = path.find('/', end + 1))
    files.erase(path.substr(0, end));
  const auto old = files.find(path);
  const bool fits = files.size() == before &&
                    (old == files.end() ||
                     (version.file.content && old->second.file.content == version.file.content));
  files.insert_or_assign(path, version);
  return fits;
}

bool is_unverified(const AttemptResults& results) {
  return std::ranges::count(results.problems, wire::MissingFiles::Cause::unverified,
                            &wire::MissingFiles::cause) > 0;
}

/// Whether an output file in a checkpoint was gone when its attempt ended.
bool was_deleted_since(const JobHoldings& held, const wire::ResultFile& saved) {
  return saved.stored->value().is_declared &&
         std::ranges::any_of(held.attempts, [&](const JobHoldings::Attempt& each) {
           return each.results.attempt == saved.attempt && each.is_collected &&
                  !is_unverified(each.results) && !each.results.find(saved.path);
         });
}

bool has_sounder_version(const FileVersions& files, const FileVersion& version) {
  const artifact::Entry& entry = version.file.entry;
  const auto saved = files.find(entry.path);
  return version.is_doubtful && saved != files.end() && saved->second.made_by == version.made_by &&
         (entry.size_bytes == 0 || entry.mtime_ns <= saved->second.file.entry.mtime_ns);
}

void list_collected(const JobHoldings::Attempt& held, std::vector<FileVersion>& versions) {
  const AttemptResults& results = held.results;
  for (std::size_t i = 0; i < results.files.size(); ++i) {
    const wire::ResultFile& file = results.files[i];
    const bool is_declared = *file.stored && file.stored->value().is_declared;
    const bool is_stored = results.presence[i] == FilePresence::stored;
    const bool is_needed = is_irreplaceable(
        {.has_other_copy = held.has_full_copy || (is_declared && held.has_declared_copy),
         .is_fetched = results.use_of(i) != wire::FileUse::none});
    // A file that is safe elsewhere hides its older versions. A lost one does not.
    if (is_stored || !is_needed)
      versions.push_back({salvaged_file(held.directory + "/files", file), results.attempt,
                          is_needed, is_stored, is_unverified(results)});
  }
}

Status list_uncollected(const JobHoldings::Attempt& held, const JobLayout& layout,
                        std::vector<FileVersion>& versions) {
  const auto unless_absent = [](const Error& error) {
    return error.code == Code::not_found ? success() : Status(error);
  };
  const auto directory = attempt::AttemptFolder::open(held.directory);
  if (!directory.ok()) return unless_absent(directory.error());
  const auto add = [&](const std::string& root, const std::vector<artifact::Entry>& entries) {
    for (const artifact::Entry& entry : entries)
      versions.push_back({{root, entry, std::nullopt}, held.results.attempt, true});
  };
  const auto moved = directory.value().files();
  if (!moved.ok()) return moved.error();
  add(directory.value().files_path(), moved.value());
  const auto staged = directory.value().staged();
  if (!staged.ok()) return staged.error();
  const std::string work = attempt::locate_work(held.directory);
  auto made = artifact::made_files(work, {staged.value() ? staged.value()->changed_ns : 0, nullptr},
                                   layout.directory);
  if (!made.ok()) return unless_absent(made.error());
  for (artifact::Entry& file : made.value().files)
    file.source = placed_path(layout.directory, file.path).value_or("");
  add(work, made.value().files);
  return success();
}

/// Chooses among the versions of each path as result_merge.cc does.
Result<std::map<TaskId, FileVersions>> newest_versions(const JobHoldings& held,
                                                       const artifact::ChunkStore& store) {
  const JobDescription& description = *held.job.description;
  std::vector<FileVersion> versions;
  const auto input_id = artifact::Digest::from_bytes(description.tree);
  const artifact::Manifest input = input_id && !held.checkpoints.empty()
                                       ? store.tree(*input_id).value_or({})
                                       : artifact::Manifest();
  std::map<TaskId, Fence> saved_by;
  for (const auto& [saved, has_other_copy] : held.checkpoints) {
    const bool is_needed = is_irreplaceable({ItemKind::checkpoint, has_other_copy});
    if (!is_gang(description) && description.checkpoint && !*saved.has_only_outputs)
      saved_by[saved.attempt.task] = saved.attempt;
    for (const wire::ResultFile& file : list_checkpoint(store, description, saved, input, {}))
      if (file.stored->value().unavailable.empty() && !was_deleted_since(held, file))
        versions.push_back({salvaged_file("", file), file.attempt, is_needed});
  }
  for (const JobHoldings::Attempt& each : held.attempts) {
    if (each.is_collected)
      list_collected(each, versions);
    else if (const Status listed = list_uncollected(each, layout_of(description.spec), versions);
             !listed.ok())
      return listed.error();
  }
  std::ranges::stable_sort(versions, {}, &FileVersion::made_by);
  std::map<TaskId, FileVersions> tasks;
  for (const FileVersion& version : versions) {
    const std::string& path = version.file.entry.path;
    const auto saved = saved_by.find(version.made_by.task);
    const bool is_outdated = saved != saved_by.end() && version.made_by < saved->second &&
                             artifact::covers(*description.checkpoint, path);
    if (is_outdated || (is_attached_call(held.job) && is_value_path(path))) continue;
    FileVersions& files = tasks[version.made_by.task];
    if (!has_sounder_version(files, version)) place_version(files, path, version);
  }
  if (!held.value_directory.empty()) {
    FileVersion answer{{held.value_directory, {}, {}}, {}, held.is_value_irreplaceable};
    answer.file.entry.path = "stdout";
    if (held.value_record) {
      const Result<attempt::OutputRecord> record = held.value_record->read();
      if (!record.ok() && !answer.is_needed) return tasks;
      if (!record.ok())
        return Error{Code::io, "cannot read the value of " + name_of_job(held.job.id) + ": " +
                                   record.error().message};
      answer.file.bytes = record.value().text_of(wire::OutputStream::out);
    }
    place_version(tasks[TaskId{}], attempt::spawned_answer_path, answer);
  }
  return tasks;
}

/// Tasks share one directory unless they belong to a grid, or their files conflict.
FileVersions merge_tasks(const JobRecord& job, const std::map<TaskId, FileVersions>& tasks) {
  const Grid* grid = grid_of(*job.description);
  FileVersions merged;
  bool fits = grid == nullptr;
  for (const auto& [task, files] : tasks)
    for (const auto& [path, version] : files) fits = fits && place_version(merged, path, version);
  if (fits) return merged;
  merged.clear();
  for (const auto& [task, files] : tasks) {
    const std::string prefix = (grid != nullptr && !is_node_id(task)
                                    ? task_directory(*grid, task)
                                    : std::to_string(job.id.value) + "." + format_task_id(task)) +
                               "/";
    for (const auto& [path, version] : files) merged.emplace(prefix + enclosed_path(path), version);
  }
  return merged;
}

attempt::SalvagedJob salvaged_job(const JobHoldings& held,
                                  const std::map<TaskId, FileVersions>& tasks) {
  constexpr std::size_t max_problems = 10;
  attempt::SalvagedJob job;
  job.job = held.job.id;
  job.description = abridged(*held.job.description);
  job.submitted_at = held.job.submitted_at;
  job.started_at = held.job.started_at;
  job.ended_at = held.job.ended_at.value_or(posix::wall_clock());
  job.outcome = held.outcome;
  std::vector<TaskRange> ranges;
  ranges.reserve(tasks.size());
  for (const auto& [task, files] : tasks) ranges.push_back({task, task});
  job.label = describe_tasks(held.job, merge_task_ranges(std::move(ranges)));
  EntriesByPath checkpoint;
  std::set<Fence> used;
  for (const auto& [path, version] : merge_tasks(held.job, tasks)) {
    if (version.file.directory.empty()) {
      place_entry(checkpoint, tree_entry_at(path, version.file));
      continue;
    }
    job.files.emplace(path, version.file);
    used.insert(version.made_by);
  }
  for (auto& [path, entry] : checkpoint) job.checkpoint.entries.push_back(std::move(entry));
  for (const JobHoldings::Attempt& each : held.attempts) {
    const AttemptResults& results = each.results;
    if (!used.contains(results.attempt)) continue;
    for (const wire::MissingFiles& problem : results.problems)
      job.problems.push_back(problem.message);
    for (std::size_t i = 0; i < results.files.size(); ++i)
      if (results.presence[i] == FilePresence::damaged)
        job.problems.push_back("output file " + printable(results.files[i].path) +
                               " was damaged before 'gpl leave'");
  }
  job.problems.resize(std::min(job.problems.size(), max_problems));
  return job;
}

}  // namespace

bool may_be_spawned(const JobRecord& job) {
  return job.description->spec.calls && !is_attached_call(job) && !is_spread(*job.description);
}

Outcome salvaged_outcome(const ClusterState& state, const JobRecord& job) {
  if (!job.has_ended()) return Lost{};
  for (const EndedTasks& ended : state.ended(job.id))
    if (ended.outcome != Outcome{Exited{0}}) return ended.outcome;
  return Exited{0};
}

std::optional<JobHoldings> find_holdings(const SalvageSources& sources, const ClusterState& state,
                                         JobId id) {
  const JobRecord* job = state.find_job(id);
  JobHoldings held;
  if (job != nullptr) {
    held.job = *job;
  } else {
    held.job.id = id;
    JobDescription unknown;
    unknown.spec.name = "discarded-job-" + std::to_string(id.value);
    held.job.description = std::make_shared<const JobDescription>(std::move(unknown));
  }
  const HandedOverItems handed_over(state, job, sources.local.identity.peer);
  for (const AttemptResults* results : sources.results.of_job(id))
    held.attempts.push_back({sources.results.directory_of(*results), *results, true,
                             handed_over.has(CopyKind::files, results->attempt),
                             handed_over.has(CopyKind::all_files, results->attempt)});
  for (const command::Checkpoint& saved : held.job.checkpoints)
    if (sources.trees.is_pinned_for(id, saved.tree))
      held.checkpoints.push_back({saved, handed_over.has(CopyKind::checkpoint, saved.attempt)});
  add_ended_attempts(sources, state, handed_over, held);
  if (!held.is_value_irreplaceable &&
      std::ranges::all_of(held.attempts, &JobHoldings::Attempt::has_full_copy) &&
      std::ranges::all_of(held.checkpoints, &JobHoldings::Checkpoint::has_other_copy))
    return std::nullopt;
  held.outcome = salvaged_outcome(state, held.job);
  return held;
}

Result<std::vector<attempt::SalvagedJob>> select_salvage(const std::vector<JobHoldings>& holdings,
                                                         const artifact::ChunkStore& store) {
  std::vector<attempt::SalvagedJob> jobs;
  for (const JobHoldings& held : holdings) {
    Result<std::map<TaskId, FileVersions>> tasks = newest_versions(held, store);
    if (!tasks.ok()) return tasks.error();
    for (auto& [task, files] : tasks.value())
      std::erase_if(files, [](const auto& file) { return !file.second.is_stored; });
    std::erase_if(tasks.value(), [](const auto& task) {
      return std::ranges::none_of(task.second,
                                  [](const auto& file) { return file.second.is_needed; });
    });
    if (!tasks.value().empty()) jobs.push_back(salvaged_job(held, tasks.value()));
  }
  std::ranges::sort(jobs, {}, &attempt::SalvagedJob::job);
  return jobs;
}

}  // namespace gpl::peer
