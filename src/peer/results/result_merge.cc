#include "peer/results/result_merge.h"

#include <algorithm>
#include <cstddef>
#include <format>
#include <iterator>
#include <tuple>
#include <utility>
#include <variant>

#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/core/copies.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/session_edits.h"
#include "gpl/core/text.h"
#include "peer/base/task_ranges.h"
#include "peer/storage/checkpoint_tree.h"
#include "peer/storage/edit_selection.h"

namespace gpl::peer {
namespace {

using MissingCause = wire::MissingFiles::Cause;

bool has_stored_rows(const JobRecord& job) { return !job.rules->has_no_rows; }

bool was_redone(const ResultQuery& query, const Fence& attempt) {
  const JobId job = query.job.id;
  const std::vector<StoredTasks> rows =
      query.state.stored(job, TaskRange{attempt.task, attempt.task});
  return query.state.outcome_of(job, attempt.task) == Outcome{Exited{0}} && !rows.empty() &&
         attempt.placing() < rows.front().placing;
}

/// Without a checkpoint, an attempt starts from scratch, so one that succeeds is whole by itself.
bool is_superseded(const ResultQuery& query, const Fence& attempt) {
  return !query.job.description->checkpoint && was_redone(query, attempt);
}

bool comes_from_checkpoint(const wire::ResultFile& file) {
  return *file.stored && file.stored->value().is_from_checkpoint;
}

/// The ranges among `tasks` that were lost, and whose files are therefore unknown.
std::vector<TaskRange> lost_among(const ResultQuery& query, TaskRange tasks) {
  std::vector<TaskRange> lost;
  if (query.job.failed_count == 0) return lost;
  for (const EndedTasks& ended : query.state.ended(query.job.id, tasks))
    if (std::holds_alternative<Lost>(ended.outcome))
      lost.push_back(*clip_tasks(ended.tasks, tasks));
  return lost;
}

/// For a job without rows: the state has the workers of an array by ID, and the
/// others by name. A name that no member has comes with PeerId{}.
std::map<std::string, PeerId> workers_by_name(const ResultQuery& query) {
  const JobRecord& job = query.job;
  std::map<std::string, PeerId> workers;
  const std::vector<EndedTasks> ended = query.state.ended(job.id, query.tasks);
  if (std::ranges::none_of(ended, [](const EndedTasks& each) { return has_begun(each.outcome); }))
    return workers;
  if (job.gang && job.failed_count == 0)
    for (const std::string& name : job.gang->peers) workers[name];
  if (job.workers.empty() && !job.ran_on.empty()) workers[job.ran_on];
  for (const PeerId peer : query.state.peers())
    if (const auto named = workers.find(query.state.find_peer(peer)->offer.name);
        named != workers.end())
      named->second = peer;
  for (const PeerId peer : job.workers) workers[query.name_of(peer)] = peer;
  return workers;
}

class ResultMerger {
 public:
  ResultMerger(const ResultQuery& query, const ResultListings& listings)
      : query_(query), listings_(listings) {}

  MergedResults run() {
    for (const auto& [peer, listing] : listings_) add_problems(listing);
    for (const auto& [peer, listing] : listings_) add(peer, listing);
    drop_inherited();
    drop_deleted_edits();
    if (!removers_.empty()) drop_deleted_outputs();
    has_stored_rows(query_.job) ? check_rows() : check_named_workers();
    check_earlier_attempts();
    check_saved_outputs();
    check_assigned();
    for (auto& [key, candidate] : files_) emit(candidate);
    for (auto& [key, tasks] : missing_) {
      const auto& [cause, peer, detail] = key;
      wire::MissingFiles row{merge_task_ranges(std::move(tasks)), cause, ""};
      if (!peer.empty() || !detail.empty()) row.message = describe(row, peer, detail);
      merged_.results.missing->push_back(std::move(row));
    }
    merged_.results.lacking = summarize_missing(*merged_.results.missing);
    return std::move(merged_);
  }

 private:
  struct Candidate {
    wire::ResultFile file;
    PeerId listed_by;
  };

  bool is_wanted(TaskId task) const { return !query_.tasks || selects_id(*query_.tasks, task); }

  /// Once a later attempt has succeeded, the problems of an earlier one no longer matter, and its
  /// unverified files are not results.
  void add_problems(const wire::Results& listing) {
    for (const wire::MissingFiles& problem : *listing.missing) {
      if (!problem.attempt || !is_wanted(problem.attempt->task)) continue;
      const Fence& attempt = *problem.attempt;
      listed_attempts_.insert(attempt);
      if (problem.cause == MissingCause::unverified) unverified_attempts_.insert(attempt);
      if (!was_redone(query_, attempt))
        missing_[{problem.cause, "", problem.message}].push_back({attempt.task, attempt.task});
      else if (problem.cause == MissingCause::unverified)
        discarded_attempts_.insert(attempt);
    }
  }

  void add(PeerId peer, const wire::Results& listing) {
    for (const wire::ResultFile& file : listing.files) {
      if (!is_wanted(file.task)) continue;
      if (*file.is_removed || file.is_folder) {
        file.is_folder ? add_directory(file) : add_removal(file);
        continue;
      }
      if (comes_from_checkpoint(file)) listed_checkpoints_.insert(file.task);
      if (discarded_attempts_.contains(file.attempt) && !comes_from_checkpoint(file)) continue;
      const std::optional<wire::StoredFile>& stored = *file.stored;
      const bool was_not_copied = stored && stored->holders.empty() && stored->unavailable.empty();
      if (was_not_copied && is_superseded(query_, file.attempt)) continue;
      if (!comes_from_checkpoint(file)) listed_attempts_.insert(file.attempt);
      if (!is_replaced_by_checkpoint(file))
        add(peer, file);
      else if (stored && stored->is_declared)
        add_earlier(peer, file);
    }
    std::optional<Instant>& until = merged_.results.kept_until;
    if (listing.kept_until)
      until = std::min(until.value_or(*listing.kept_until), *listing.kept_until);
  }

  void add_earlier(PeerId peer, wire::ResultFile file) {
    if (!query_.with_earlier) return;
    file.path.insert(0, earlier_prefix(file.attempt));
    file.was_restarted = false;
    add(peer, file);
  }

  void add_directory(const wire::ResultFile& directory) {
    listed_attempts_.insert(directory.attempt);
    if (is_superseded(query_, directory.attempt) || is_replaced_by_checkpoint(directory)) return;
    wire::ResultFile& kept = merged_.directories[{directory.task, directory.path}];
    if (kept.attempt <= directory.attempt) kept = directory;
  }

  void add_removal(const wire::ResultFile& file) {
    if (comes_from_checkpoint(file))
      return static_cast<void>(merged_.removed.emplace(file.task, file.path));
    listed_attempts_.insert(file.attempt);
    const auto& checkpoint = query_.job.description->checkpoint;
    // The deletion may belong to a save that was dropped.
    if (checkpoint && artifact::covers(*checkpoint, file.path) &&
        query_.job.checkpoint_of(file.task) != nullptr &&
        query_.state.outcome_of(query_.job.id, file.task) != Outcome{Exited{0}})
      return;
    if (checkpoint) {
      Fence& remover = removers_[{file.task, file.path}];
      remover = std::max(remover, file.attempt);
    }
    if (!unverified_attempts_.contains(file.attempt) &&
        (!was_redone(query_, file.attempt) ||
         (checkpoint && artifact::covers(*checkpoint, file.path))))
      merged_.removed.emplace(file.task, file.path);
  }

  /// A checkpoint has all that its directory held, so older files in there were deleted since.
  bool is_replaced_by_checkpoint(const wire::ResultFile& file) const {
    const JobRecord& job = query_.job;
    const command::Checkpoint* saved =
        is_gang(*job.description) ? nullptr : job.checkpoint_of(file.task);
    return saved != nullptr && file.attempt < saved->attempt &&
           artifact::covers(*job.description->checkpoint, file.path);
  }

  /// Whether the attempt that wrote `later` did not find `earlier` in its place.
  bool starts_again(const wire::ResultFile& later, const wire::ResultFile& earlier) const {
    const JobDescription& job = *query_.job.description;
    const bool was_restored =
        job.checkpoint && ((*earlier.stored && (*earlier.stored)->is_declared) ||
                           (saves_unnamed_outputs(job) && earlier.size_bytes <= max_edit_bytes));
    return !was_restored && replaces(later, earlier);
  }

  bool replaces(const wire::ResultFile& later, const wire::ResultFile& earlier) const {
    const auto& checkpoint = query_.job.description->checkpoint;
    if (*later.stored && *earlier.stored && (*later.stored)->content == (*earlier.stored)->content)
      return false;
    return later.attempt != earlier.attempt && earlier.size_bytes > 0 &&
           (checkpoint ? !artifact::covers(*checkpoint, later.path)
                       : query_.job.description->spec.batch->has_value());
  }

  bool is_saved_edit(const wire::ResultFile& file) const {
    const auto& directory = query_.job.description->checkpoint;
    return saves_edits(query_.job) && comes_from_checkpoint(file) &&
           !(directory && artifact::covers(*directory, file.path));
  }

  /// A power cut can empty or revert a file of which a checkpoint has the content.
  bool repairs(const wire::ResultFile& saved, const wire::ResultFile& found) const {
    return is_saved_edit(saved) && !saved.stored->value().holders.empty() &&
           saved.attempt == found.attempt && unverified_attempts_.contains(found.attempt) &&
           *found.stored && found.stored->value().content != saved.stored->value().content &&
           (found.size_bytes == 0 || found.mtime_ns <= saved.mtime_ns);
  }

  /// A session has deleted the files that its checkpoint has and its own listing lacks.
  void drop_deleted_edits() {
    std::erase_if(files_, [this](const auto& each) {
      const wire::ResultFile& file = each.second.file;
      return is_saved_edit(file) && listed_attempts_.contains(file.attempt) &&
             !unverified_attempts_.contains(file.attempt);
    });
  }

  /// An attempt that resumes may delete the output files of earlier ones.
  void drop_deleted_outputs() {
    std::erase_if(files_, [this](const auto& each) {
      const wire::ResultFile& file = each.second.file;
      for (std::string_view path = file.path; !path.empty(); path = ancestor_of(path, 1))
        if (const auto remover = removers_.find({file.task, std::string(path)});
            remover != removers_.end() && file.attempt < remover->second &&
            !unverified_attempts_.contains(remover->second))
          return !artifact::covers(*query_.job.description->checkpoint, file.path);
      return false;
    });
  }

  void add(PeerId peer, const wire::ResultFile& file) {
    const auto [at, is_new] = files_.try_emplace({file.task, file.path}, Candidate{file, peer});
    if (is_new) return;
    Candidate other{file, peer};
    Candidate& kept = at->second;
    const auto rank = [](const wire::ResultFile& each) {
      return std::tuple(each.attempt, !comes_from_checkpoint(each), each.mtime_ns);
    };
    if (rank(kept.file) < rank(other.file)) std::swap(kept, other);
    if (repairs(other.file, kept.file)) std::swap(kept, other);
    std::optional<wire::StoredFile>& stored = *kept.file.stored;
    const std::optional<wire::StoredFile>& same = *other.file.stored;
    if (*other.file.was_restarted || starts_again(kept.file, other.file))
      kept.file.was_restarted = true;
    if (same && replaces(kept.file, other.file) && (same->is_declared || !same->holders.empty()))
      add_earlier(other.listed_by, other.file);
    if (kept.file.attempt != other.file.attempt || !stored || !same ||
        stored->content != same->content)
      return;
    if (stored->holders.empty()) kept.listed_by = other.listed_by;
    for (const PeerId holder : same->holders)
      if (std::ranges::count(stored->holders, holder) == 0) stored->holders.push_back(holder);
    stored->use = std::max(stored->use, same->use);
    if (stored->unavailable.empty()) stored->unavailable = same->unavailable;
  }

  /// A node without a checkpoint of its own starts from that of node 0, and later saves it again.
  void drop_inherited() {
    if (!is_gang(*query_.job.description)) return;
    for (auto at = files_.begin(); at != files_.end();) {
      const wire::ResultFile& file = at->second.file;
      const TaskId first = first_node_of(*query_.job.description, file.task);
      const bool is_inherited =
          file.task != first && comes_from_checkpoint(file) && files_.contains({first, file.path});
      at = is_inherited ? files_.erase(at) : std::next(at);
    }
  }

  MissingCause cause_of_absence(PeerId peer) const {
    if (listings_.contains(peer)) return MissingCause::deleted;
    return query_.state.find_peer(peer) != nullptr ? MissingCause::unreachable : MissingCause::lost;
  }

  void add_missing(MissingCause cause, PeerId peer, TaskRange tasks) {
    missing_[{cause, query_.name_of(peer), ""}].push_back(tasks);
  }

  void check_rows() {
    for (const StoredTasks& row : selected_rows(query_.state, query_.job.id, query_.tasks)) {
      if (!row.results.has_files) {
        if (listings_.contains(row.worker)) continue;
        for (const TaskRange& lost : lost_among(query_, row.tasks))
          add_missing(MissingCause::interrupted, row.worker, lost);
        continue;
      }
      for (TaskId task = row.tasks.first; task <= row.tasks.last; ++task.value)
        if (!listed_attempts_.contains({row.placing.epoch, row.placing.attempt, task}) &&
            (!listings_.contains(row.worker) || !query_.ended_before ||
             has_task(*query_.ended_before, task)))
          add_missing(cause_of_absence(row.worker), row.worker, {task, task});
    }
  }

  /// A later attempt may have resumed from a checkpoint, and not written these files again.
  void check_earlier_attempts() {
    for (const StoredTasks& row : *query_.job.earlier_attempts) {
      const TaskId task = row.tasks.first;
      const Fence attempt{row.placing.epoch, row.placing.attempt, task};
      if (row.results.has_declared_files && is_wanted(task) &&
          !listed_attempts_.contains(attempt) && !is_superseded(query_, attempt) &&
          !is_in_checkpoint(attempt))
        add_missing(cause_of_absence(row.worker), row.worker, row.tasks);
    }
  }

  /// The attempt that succeeded has written again whatever the checkpoint lacks.
  bool is_in_checkpoint(const Fence& attempt) const {
    return listed_checkpoints_.contains(attempt.task) && was_redone(query_, attempt) &&
           query_.job.latest_save_of(attempt.task) != nullptr &&
           *query_.job.latest_save_of(attempt.task)->has_outputs;
  }

  /// Only the checkpoint has the output files of a lost attempt, or of the job that this one
  /// resumes.
  void check_saved_outputs() {
    for (const command::Checkpoint& saved : query_.job.checkpoints) {
      const TaskId task = saved.attempt.task;
      const auto& wish = query_.job.description->checkpoint;
      const bool has_resumed =
          (wish && *wish->resumes) || query_.state.try_of(query_.job.id, task) > 1;
      if (!*saved.has_outputs || !has_resumed || !is_wanted(task) ||
          listed_checkpoints_.contains(task))
        continue;
      const auto is_away = [&](PeerId peer) {
        return cause_of_absence(peer) == MissingCause::unreachable;
      };
      const auto away = std::ranges::find_if(saved.holders, is_away);
      const PeerId holder = away != saved.holders.end() ? *away : saved.holders.front();
      // While the job runs, a newer checkpoint may just have replaced this one.
      if (cause_of_absence(holder) != MissingCause::deleted)
        add_missing(cause_of_absence(holder), holder, {task, task});
    }
  }

  void check_named_workers() {
    const std::optional<TaskRange>& tasks = query_.tasks;
    // A task that ran once has all its files in one place.
    if (tasks && tasks->count() == 1 && !listed_attempts_.empty() &&
        query_.state.try_of(query_.job.id, tasks->first) == 1)
      return;
    const std::map<std::string, PeerId> workers = workers_by_name(query_);
    // A peer that lists files, but has none of the recorded names, is a worker that was renamed.
    auto renamed = std::ranges::count_if(listings_, [&](const auto& listing) {
      const auto is_lister = [&](const auto& worker) { return worker.second == listing.first; };
      return !std::ranges::all_of(listing.second.files, comes_from_checkpoint) &&
             std::ranges::none_of(workers, is_lister);
    });
    if (query_.state.try_of(query_.job.id, {}) > 1) renamed = 0;  // it may have an earlier attempt
    for (const auto& [name, peer] : workers) {
      if (listings_.contains(peer) || (peer == PeerId{} && renamed-- > 0)) continue;
      const bool was_lost = !lost_among(query_, tasks_of(query_.job.description->shape)).empty();
      const bool has_checkpoint_only = was_lost && !is_spread(*query_.job.description);
      missing_[{has_checkpoint_only ? MissingCause::interrupted : cause_of_absence(peer), name,
                ""}];
    }
  }

  void check_assigned() {
    const MissingCause cause =
        query_.accepts_running ? MissingCause::interrupted : MissingCause::unreachable;
    for (const AttemptId id : query_.state.placed_of(query_.job.id)) {
      const PlacedTasks& placed = *query_.state.find_placed(id);
      if (listings_.contains(placed.peer)) continue;
      for (const TaskRange& range : placed.tasks)
        if (const auto tasks = clip_tasks(range, query_.tasks))
          add_missing(cause, placed.peer, *tasks);
    }
  }

  /// Explains a file that only a manifest still names.
  void explain_unavailable(const wire::ResultFile& file, wire::StoredFile& stored) {
    const TaskRange task{file.task, file.task};
    std::vector<StoredTasks> rows = query_.state.stored_files(query_.job.id, task);
    std::erase_if(rows,
                  [&](const StoredTasks& row) { return row.placing != file.attempt.placing(); });
    if (rows.empty()) rows = query_.state.stored(query_.job.id, task);
    MissingCause cause = is_saved_edit(file) ? MissingCause::interrupted : MissingCause::damaged;
    if (stored.unavailable.empty() && rows.empty()) {
      stored.unavailable = "is no longer stored";
    } else if (stored.unavailable.empty()) {
      cause = cause_of_absence(rows.front().worker);
      stored.unavailable = whereabouts(cause, query_.name_of(rows.front().worker), false);
    }
    if (stored.use != wire::FileUse::delivered)
      missing_[{cause, "", ""}].push_back({file.task, file.task});
  }

  void emit(Candidate& candidate) {
    std::optional<wire::StoredFile>& stored = *candidate.file.stored;
    const bool is_available = !stored || !stored->holders.empty();
    if (!is_available)
      explain_unavailable(candidate.file, *stored);
    else if (stored)
      stored->unavailable.clear();
    merged_.listed_by.push_back(is_available ? std::optional(candidate.listed_by) : std::nullopt);
    merged_.results.files.push_back(std::move(candidate.file));
  }

  /// The predicate of a sentence about one file, or about several.
  static std::string whereabouts(MissingCause cause, const std::string& peer, bool several) {
    const std::string is = several ? "are" : "is";
    if (cause == MissingCause::unreachable)
      return is + " on " + peer + ", which is unreachable. Try again when it is back";
    if (cause == MissingCause::lost) return is + " lost with " + peer + ", which left the cluster";
    return is + " no longer stored on " + peer +
           ". Files are deleted by 'gpl forget', or when they expire";
  }

  std::string describe(const wire::MissingFiles& row, const std::string& peer,
                       const std::string& detail) const {
    const JobRecord& job = query_.job;
    const std::string tasks = describe_tasks(job, row.tasks);
    if (!detail.empty()) return tasks + ": " + detail;
    if (row.cause == MissingCause::interrupted)
      return "cannot list the output files of " + tasks + " on " + peer +
             ", which became unreachable before the end" +
             (job.checkpoints.empty() ? ""
              : saves_edits(job) ? ". Only the second copy of the session's edits is available, "
                                   "which may lack the latest ones"
                                 : ". Only the job's checkpoint is available");
    const bool is_unspecific = row.tasks.empty();
    std::string text = (is_unspecific && is_spread(*job.description) ? "some" : "the") +
                       (" output files of " + tasks);
    text += " " + whereabouts(row.cause, peer, true);
    if (row.cause != MissingCause::lost || is_unspecific || is_dev_session(job.description->spec))
      return text;
    const std::string number = std::to_string(job.id.value);
    if (query_.is_for_input)
      return text + ". Run 'gpl rerun " + number + "', and name the new job in --data";
    return text + ". Run 'gpl rerun --missing " + number + "' to create them again";
  }

  const ResultQuery& query_;
  const ResultListings& listings_;
  std::map<std::pair<TaskId, std::string>, Candidate> files_;
  std::map<std::pair<TaskId, std::string>, Fence> removers_;
  std::set<Fence> listed_attempts_;
  std::set<Fence> discarded_attempts_;
  std::set<Fence> unverified_attempts_;
  std::set<TaskId> listed_checkpoints_;
  /// By cause, peer name, and the message that a manifest recorded.
  std::map<std::tuple<MissingCause, std::string, std::string>, std::vector<TaskRange>> missing_;
  MergedResults merged_;
};

}  // namespace

ResultSources find_result_sources(const ResultQuery& query) {
  const JobRecord& job = query.job;
  ResultSources sources;
  if (has_stored_rows(job)) {
    for (const JobWorker& worker : *job.attempt_peers)
      if (!query.state.roster().is_ephemeral(worker.id)) sources.optional.insert(worker.id);
    for (const StoredTasks& row : selected_rows(query.state, job.id, query.tasks)) {
      if (row.results.has_files)
        sources.required.insert(row.worker);
      else if (!lost_among(query, row.tasks).empty())
        sources.optional.insert(row.worker);
    }
    for (const TaskRange& ids : selected_ids(query.tasks))
      for (const StoredTasks& row : query.state.stored_files(job.id, ids)) {
        if (row.results.has_declared_files &&
            !is_superseded(query, {row.placing.epoch, row.placing.attempt, row.tasks.first}))
          sources.required.insert(row.worker);
        for (const PeerId holder : copies_of(row, CopyKind::files)) sources.optional.insert(holder);
      }
  } else {
    for (const PeerId peer : query.state.peers()) sources.optional.insert(peer);
    for (const auto& [name, peer] : workers_by_name(query))
      if (peer != PeerId{}) sources.required.insert(peer);
  }
  for (const command::Checkpoint& checkpoint : job.checkpoints)
    for (const PeerId holder : checkpoint.holders)
      if (!query.state.roster().is_ephemeral(holder)) sources.optional.insert(holder);
  for (const AttemptId id : query.state.placed_of(job.id)) {
    const PlacedTasks& placed = *query.state.find_placed(id);
    if (clip_tasks({placed.tasks.front().first, placed.tasks.back().last}, query.tasks))
      sources.required.insert(placed.peer);
  }
  return sources;
}

MergedResults merge_results(const ResultQuery& query, const ResultListings& listings) {
  return ResultMerger(query, listings).run();
}

std::string summarize_missing(const std::vector<wire::MissingFiles>& missing) {
  constexpr std::size_t max_messages = 10;
  std::vector<std::string> messages;
  for (const wire::MissingFiles& row : missing)
    if (!row.message.empty()) messages.push_back(row.message);
  if (messages.size() > max_messages) {
    const std::size_t more = messages.size() - max_messages;
    messages.resize(max_messages);
    messages.push_back("and " + counted(more, "more problem"));
  }
  return joined(messages, "\n");
}

std::string earlier_prefix(const Fence& attempt) {
  // The padding makes the names sort by age.
  return std::format("{}/{:06}/", wire::earlier_directory, attempt.attempt.value);
}

}  // namespace gpl::peer
