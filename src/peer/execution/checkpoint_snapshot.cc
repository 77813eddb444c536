#include "peer/execution/checkpoint_snapshot.h"

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/artifact/intake.h"
#include "gpl/artifact/made_files.h"
#include "gpl/artifact/path_patterns.h"
#include "gpl/artifact/placed_entries.h"
#include "gpl/artifact/tree_snapshot.h"
#include "gpl/artifact/unnamed_environments.h"
#include "gpl/attempt/attempt_folder.h"
#include "gpl/attempt/lent_work.h"
#include "gpl/attempt/output_links.h"
#include "gpl/attempt/saves.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_holders.h"
#include "gpl/posix/privileges.h"
#include "gpl/posix/process_info.h"
#include "peer/storage/checkpoint_tree.h"
#include "peer/storage/edit_selection.h"
#include "peer/storage/tree_intake.h"

namespace gpl::peer {
namespace {

/// A file that the job was writing in this many snapshots, and that is no larger, is taken for a
/// log.
constexpr int max_waits_for_writers = 20;
constexpr std::uint64_t max_log_bytes = std::uint64_t{256} << 20U;
/// A small file that changes more often during one wait reports progress, and is not waited for.
constexpr int max_changes_in_save = 4;
constexpr std::uint64_t max_progress_file_bytes = std::uint64_t{1} << 20U;

/// Where the kernel does not tell, a file that has changed this recently counts as open.
constexpr Duration presumed_open_time = seconds(10);

/// Returns the relative paths of files below this directory that are open for writing, including
/// all such `files`.
std::set<std::string> open_for_writing(const std::string& path,
                                       const std::vector<artifact::Entry>& files,
                                       const CheckpointOrder& order) {
  const std::string& start = layout_of(order.description->spec).directory;
  const std::string project = attempt::AttemptFolder::project_path_in(order.attempt_folder);
  std::error_code gone;
  const std::string real = std::filesystem::weakly_canonical(path, gone).string() + "/";
  std::set<std::string> open;
  // The processes of an isolated job belong to another account, and cannot be inspected. Those of
  // a job with a mounted project report paths that other jobs share.
  if (posix::isolates_jobs() ||
      (!order.has_ended && !project.empty() && !project.starts_with(real))) {
    const Result<posix::Fd> directory = posix::open_folder(path);
    const std::int64_t now_ms = posix::wall_clock().since_epoch_ms;
    for (const artifact::Entry& file : files) {
      if (!directory.ok() || file.type != artifact::EntryType::file) continue;
      const bool is_recent =
          std::abs(now_ms - file.ctime_ns / 1'000'000) < presumed_open_time.count_ms;
      if (posix::is_open_for_writing(directory.value().get(),
                                     placed_path(start, file.path).value_or(""))
              .value_or(!order.has_ended && is_recent))
        open.insert(file.path);
    }
    return open;
  }
  for (const pid_t pid : posix::inspectable_processes().value_or(std::vector<pid_t>{}))
    for (const auto& file : posix::open_files_of(pid, SIZE_MAX, real).written)
      open.insert(stored_path_at(start, file.path.substr(real.size())));
  return open;
}

/// Takes one checkpoint.
class CheckpointSnapshot {
 public:
  CheckpointSnapshot(const artifact::ChunkStore& store, const CheckpointOrder& order,
                     attempt::StagedMark staged, const std::atomic<bool>& interrupted)
      : store_(store),
        order_(order),
        wish_(order.description->checkpoint ? *order.description->checkpoint : CheckpointWish()),
        work_(attempt::locate_work(order.attempt_folder)),
        layout_(layout_of(order.description->spec)),
        staged_(std::move(staged)),
        interrupted_(interrupted) {}

  /// `was_cut_short`: the files of an unfinished save have been removed from the directory.
  Result<StoredCheckpoint> run(bool was_cut_short) {
    if (order_.skips_directory) return save_only_edits();
    const Result<artifact::Selection> files = list();
    if (files.ok() ? files.value().files == 0 : files.error().code == Code::not_found)
      return save_only_outputs();
    if (!files.ok()) return files.error();
    const std::set<std::string> open = open_for_writing(work_, files.value().entries, order_);
    for (const artifact::Entry& file : files.value().entries)
      if (open.contains(file.path)) note_writing(file);
    if (may_be_between_files(files.value().entries) || is_disturbed_ || awaits_survival())
      return disturbed();
    Result<artifact::Intake> intake = store_.intake();
    if (!intake.ok()) return intake.error();
    if (Status taken = take_directory(files.value().entries, intake.value()); !taken.ok())
      return taken.error();
    const bool has_own = !order_.previous.empty() && !order_.follows_first_node;
    const Result<artifact::Manifest> before =
        load_or_empty(store_, has_own ? order_.previous : staged_.tree.value_or(""));
    if (!before.ok() && was_cut_short) return before.error();
    // Saved as this node's own, the restored files would hide node 0's newer checkpoints from it.
    if (order_.follows_first_node && is_as_staged(before)) return save_only_outputs();
    if (before.ok()) keep_whole_files(before.value(), was_cut_short);
    return commit(intake.value(), false);
  }

 private:
  Result<StoredCheckpoint> save_only_edits() {
    if (order_.has_resume_point) {
      const Result<artifact::Manifest> previous = load_or_empty(store_, order_.previous);
      if (!previous.ok()) return previous.error();
      carried_ = saved_part_of(previous.value(), wish_);
      for (const auto& [path, entry] : carried_)
        if (!(path + "/").starts_with(attempt::saved_outputs_prefix)) saved_[path] = entry;
    }
    Result<artifact::Intake> intake = store_.intake();
    return intake.ok() ? commit(intake.value(), !order_.has_resume_point) : intake.error();
  }

  Result<StoredCheckpoint> save_only_outputs() {
    if (order_.saves_edits) return save_only_edits();
    if (!order_.follows_first_node || !order_.saves_outputs || !order_.has_resume_point)
      return StoredCheckpoint();
    saved_.clear();
    Result<artifact::Intake> intake = store_.intake();
    return intake.ok() ? commit(intake.value(), true) : intake.error();
  }

  static Error disturbed() {
    return {Code::busy, "the job keeps writing to the checkpoint directory"};
  }

  Result<artifact::Selection> list() const {
    artifact::SelectionOptions options;
    options.always = {placed_path(layout_.directory, wish_.folder).value_or(wish_.folder)};
    options.only_always = true;
    Result<artifact::Selection> files = artifact::select(work_, options);
    if (files.ok()) artifact::store_entries(files.value().entries, layout_.directory);
    return files;
  }

  /// A file that was open a moment ago may have been closed by a kill, which takes time to be
  /// reported.
  bool awaits_survival() {
    constexpr int quiet_calls = 3;
    const auto was_closed = [&](const auto& file) {
      return !file.first.empty() && !logs_.contains(file.first);
    };
    // No file has the empty path.
    return !order_.has_ended && std::ranges::any_of(*order_.written, was_closed) &&
           ++(*order_.written)[""] <= quiet_calls;
  }

  /// A save of several files has moments at which none is open. A job that never pauses has no
  /// saves to tell apart, so the wait is limited.
  bool may_be_between_files(const std::vector<artifact::Entry>& files) {
    if (order_.has_ended || order_.disturbances >= 2 * max_waits_for_writers) return false;
    const std::int64_t now_ms = posix::wall_clock().since_epoch_ms;
    const std::int64_t pause_ms =
        std::min(attempt::max_pause_in_save.count_ms, wish_.every.count_ms / 4);
    bool is_saving = false;
    for (const artifact::Entry& file : files) {
      const std::int64_t age_ms = std::abs(now_ms - file.ctime_ns / 1'000'000);
      if (file.type != artifact::EntryType::file || file.ctime_ns <= staged_.changed_ns ||
          age_ms >= pause_ms || attempt::is_log_name(file.path) || logs_.contains(file.path))
        continue;
      auto& [changed_ns, changes] = (*order_.rewritten)[file.path];
      if (std::exchange(changed_ns, file.ctime_ns) != file.ctime_ns) ++changes;
      if (changes > max_changes_in_save && file.size_bytes <= max_progress_file_bytes) continue;
      is_saving = true;
      // A file that is closed between its saves must not add up to a log.
      if (const auto seen = order_.written->find(file.path); seen != order_.written->end())
        seen->second = 0;
    }
    return is_saving;
  }

  void note_writing(const artifact::Entry& file) {
    logs_.insert(file.path);
    if (++(*order_.written)[file.path] <= max_waits_for_writers || file.size_bytes > max_log_bytes)
      is_disturbed_ = true;
  }

  Result<artifact::TreeSnapshot> snapshot(std::vector<artifact::Entry> entries,
                                          const std::string& cache_key,
                                          artifact::Intake& intake) const {
    auto cache = artifact::StatCache::load(order_.attempt_folder + "/checkpoint", cache_key);
    artifact::place_entries(entries, layout_.directory);
    auto taken = artifact::snapshot_tree(work_, entries, &cache, intake, posix::wall_clock(),
                                         [&] { return interrupted_.load(); });
    if (!taken.ok()) return taken;
    (void)cache.save(posix::wall_clock());
    artifact::store_entries(taken.value().manifest.entries, layout_.directory);
    // The next attempt runs in another directory.
    for (artifact::TreeEntry& entry : taken.value().manifest.entries)
      if (auto target = attempt::relative_link_target(order_.attempt_folder, entry.path,
                                                      entry.link_target, layout_))
        entry.link_target = std::move(*target);
    return taken;
  }

  Status take_directory(const std::vector<artifact::Entry>& before, artifact::Intake& intake) {
    Result<artifact::TreeSnapshot> taken = snapshot(before, "directory", intake);
    if (!taken.ok()) return taken.error();
    const Result<artifact::Selection> after = list();
    if (!after.ok() || after.value().entries.size() != before.size()) return disturbed();
    for (auto was = before.begin(); const artifact::Entry& is : after.value().entries) {
      if (is.path != was->path || is.inode != was->inode) return disturbed();
      if (is.size_bytes > was->size_bytes)
        note_writing(is);
      else if (is.ctime_ns != was->ctime_ns)
        return disturbed();
      ++was;
    }
    if (is_disturbed_) return disturbed();
    for (const artifact::Note& note : taken.value().notes)
      if (note.kind == artifact::Note::Kind::left_out)
        return Error{Code::io, relative_path(stored_path_at(layout_.directory, note.path)) + " " +
                                   note.reason};
    for (const artifact::TreeEntry& entry : taken.value().manifest.entries)
      saved_[entry.path] = entry;
    return success();
  }

  /// Requires a follower of node 0. A checkpoint leaves the store once it is replaced, so the
  /// staged tree may be known only by its name.
  bool is_as_staged(const Result<artifact::Manifest>& staged) const {
    if (!staged.ok()) return !has_changed_directory();
    const auto directory_of = [&](EntriesByPath all) {
      std::erase_if(all, [&](const auto& each) { return !artifact::covers(wish_, each.first); });
      return all;
    };
    return directory_of(saved_part_of(staged.value(), wish_)) == directory_of(saved_);
  }

  bool has_changed_directory() const {
    const Result<artifact::Selection> files = list();
    return !files.ok() ||
           std::ranges::any_of(files.value().entries, [&](const artifact::Entry& file) {
             return file.ctime_ns >= staged_.changed_ns && file.mtime_ns >= staged_.changed_ns;
           });
  }

  void note_omitted(const artifact::Entry& file) {
    constexpr int max_named_files = 100;
    artifact::TreeEntry link;
    link.path = std::string(omitted_files_prefix) + file.path;
    link.type = artifact::EntryType::symlink;
    link.link_target = std::to_string(file.size_bytes);
    link.mode = 0;
    if (link.path.size() <= artifact::max_path_bytes && ++omitted_count_ <= max_named_files)
      place_entry(saved_, link);
  }

  Status take_outputs(artifact::Intake& intake) {
    const std::vector<std::string>& patterns = order_.description->spec.outputs;
    if (!order_.saves_outputs) return success();
    Result<artifact::MadeFiles> made =
        artifact::made_files(work_, {staged_.changed_ns}, layout_.directory);
    if (!made.ok()) return made.error();
    const artifact::PathPatterns declared(patterns);
    const artifact::UnnamedEnvironments environments(made.value().files, patterns);
    std::erase_if(made.value().files, [&](const artifact::Entry& file) {
      return artifact::covers(wish_, file.path) || environments.contains(file.path) ||
             file.path.starts_with(attempt::AttemptFolder::interrupted_directory +
                                   std::string("/")) ||
             tree_path_of({order_.attempt, file.path}).size() > artifact::max_path_bytes;
    });
    const std::set<std::string> edits =
        order_.saves_edits ? select_edits(made.value().files) : std::set<std::string>();
    std::map<std::string, artifact::Entry> wanted;
    for (const artifact::Entry& file : made.value().files) {
      if (!edits.contains(file.path) && (order_.skips_directory || !declared.matches(file.path))) {
        const auto earlier = carried_.find(tree_path_of({order_.attempt, file.path}));
        if (earlier != carried_.end() && declared.matches(file.path))
          place_entry(saved_, earlier->second);
        else if (order_.saves_edits)
          note_omitted(file);
        continue;
      }
      wanted[file.path] = file;
      for (std::string path = file.path; path.find('/') != std::string::npos;) {
        path.resize(path.rfind('/'));
        wanted[path].path = path;
        wanted[path].type = artifact::EntryType::directory;
      }
    }
    std::vector<artifact::Entry> entries;
    entries.reserve(wanted.size());
    for (auto& [path, entry] : wanted) entries.push_back(std::move(entry));
    Result<artifact::TreeSnapshot> taken = snapshot(std::move(entries), "outputs", intake);
    if (!taken.ok()) return taken.error();
    for (artifact::TreeEntry& entry : taken.value().manifest.entries) {
      if (entry.type == artifact::EntryType::directory) continue;
      entry.path = tree_path_of({order_.attempt, entry.path});
      place_entry(saved_, entry);
    }
    return success();
  }

  /// Carries on the output files of earlier attempts, unless this one has written them again.
  Status keep_earlier_outputs() {
    if (!order_.saves_outputs) return success();
    const Result<artifact::Manifest> previous = load_or_empty(store_, order_.previous);
    if (!previous.ok()) return previous.error();
    for (const artifact::TreeEntry& entry : previous.value().entries)
      if (const std::optional<SavedOutput> output = saved_output_at(entry.path);
          output && entry.type != artifact::EntryType::directory &&
          output->attempt != order_.attempt &&
          !saved_.contains(tree_path_of({order_.attempt, output->path})))
        place_entry(saved_, entry);
    return success();
  }

  void keep_whole_files(const artifact::Manifest& before, bool was_cut_short) {
    for (const artifact::TreeEntry& entry : before.entries) {
      const auto current = saved_.find(entry.path);
      if (current == saved_.end()) {
        if (was_cut_short && artifact::covers(wish_, entry.path) && has_parent(entry.path))
          saved_[entry.path] = entry;
      } else if (logs_.contains(entry.path) && current->second.size_bytes < entry.size_bytes) {
        // A log does not shrink, so this is a slow save over the old file.
        current->second = entry;
      }
    }
  }

  bool has_parent(const std::string& path) const {
    const auto parent = saved_.find(path.substr(0, path.rfind('/')));
    return parent != saved_.end() && parent->second.type == artifact::EntryType::directory;
  }

  void add_former_path() {
    artifact::TreeEntry link;
    link.path = former_path_link;
    link.type = artifact::EntryType::symlink;
    link.link_target = attempt::AttemptFolder::project_path_in(order_.attempt_folder);
    if (!link.link_target.empty()) saved_.try_emplace(link.path, link);
  }

  /// The outputs come last, so that they are at least as new as the state that has produced them.
  Result<StoredCheckpoint> commit(artifact::Intake& intake, bool has_only_outputs) {
    const std::size_t without_outputs = saved_.size();
    if (Status taken = take_outputs(intake); !taken.ok()) return taken.error();
    if (Status kept = keep_earlier_outputs(); !kept.ok()) return kept.error();
    const bool is_only_edits = order_.saves_edits && has_only_outputs;
    // An empty tree records that a session has deleted all of its edits.
    if (saved_.empty() && (!is_only_edits || order_.previous.empty())) return StoredCheckpoint();
    const bool has_outputs = saved_.size() > without_outputs;
    if (!has_only_outputs) add_former_path();
    // Nothing resumes from edits, so their holder does not need the job's input.
    Result<artifact::Manifest> tree =
        is_only_edits ? artifact::Manifest() : with_checkpoint(store_, *order_.description, saved_);
    if (is_only_edits)
      for (const auto& [path, entry] : saved_) tree.value().entries.push_back(entry);
    const Result<artifact::Digest> id = tree.ok() ? intake.put_tree(tree.value()) : tree.error();
    if (!id.ok()) return id.error();
    const ContentId name(id.value().bytes());
    if (const auto kept = intake.commit(); !kept.ok()) return kept.error();
    if (Status pinned = store_.pin(job_pin(order_.job, name), posix::Durability::none);
        !pinned.ok())
      return pinned.error();
    return StoredCheckpoint{name, has_only_outputs, has_outputs};
  }

  const artifact::ChunkStore& store_;
  const CheckpointOrder& order_;
  const CheckpointWish wish_;  ///< without a directory, it covers no path
  const std::string work_;
  const JobLayout& layout_;
  const attempt::StagedMark staged_;
  const std::atomic<bool>& interrupted_;
  EntriesByPath saved_;
  EntriesByPath carried_;       ///< the previous checkpoint, if only edits are saved
  std::set<std::string> logs_;  ///< the files that the job was writing
  bool is_disturbed_ = false;
  int omitted_count_ = 0;
};

}  // namespace

Result<StoredCheckpoint> store_checkpoint(const artifact::ChunkStore& store,
                                          const CheckpointOrder& order,
                                          const std::atomic<bool>& interrupted) {
  const auto folder = attempt::AttemptFolder::open(order.attempt_folder);
  const auto staged = folder.ok() ? folder.value().staged() : folder.error();
  const Result<bool> was_cut_short =
      staged.ok() ? folder.value().set_aside_interrupted(layout_of(order.description->spec))
                  : staged.error();
  if (!was_cut_short.ok())
    return was_cut_short.error().code == Code::not_found
               ? Result<StoredCheckpoint>(StoredCheckpoint())
               : was_cut_short.error();
  const std::string work = attempt::locate_work(order.attempt_folder);
  Result<StoredCheckpoint> stored =
      CheckpointSnapshot(store, order, staged.value().value_or(attempt::StagedMark()), interrupted)
          .run(was_cut_short.value());
  if (attempt::locate_work(order.attempt_folder) == work) return stored;
  return Error{Code::busy, "the job ended while its checkpoint was read"};
}

}  // namespace gpl::peer
