#include "peer/execution/checkpoint_snapshot.h"

#include <algorithm>
#include <cstdint>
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
#include "gpl/posix/privileges.h"
#include "peer/execution/changed_files.h"
#include "peer/execution/checkpoint_writers.h"
#include "peer/storage/checkpoint_tree.h"
#include "peer/storage/edit_selection.h"
#include "peer/storage/tree_intake.h"

namespace gpl::peer {
namespace {

/// Takes one checkpoint.
class CheckpointSnapshot {
 public:
  CheckpointSnapshot(const artifact::ChunkStore& store, const CheckpointOrder& order,
                     const attempt::AttemptFolder& folder, const StagedFiles& staged,
                     const std::atomic<bool>& interrupted)
      : store_(store),
        order_(order),
        wish_(order.description->checkpoint ? *order.description->checkpoint : CheckpointWish()),
        work_(attempt::locate_work(order.attempt_folder)),
        layout_(layout_of(order.description->spec)),
        folder_(folder),
        staged_(staged),
        interrupted_(interrupted) {}

  Result<StoredCheckpoint> run(attempt::InterruptedSave cut) {
    if (order_.skips_directory) return save_only_edits();
    const bool is_doubtful =
        posix::exists_at(folder_.descriptor(), attempt::AttemptFolder::doubt_name).value_or(false);
    if (is_doubtful && !order_.has_ended)
      return Error{Code::busy, "a process of the job died while it was saving"};
    if (*wish_.is_pattern && staged_.tree() == nullptr)
      return Error{Code::io, "the list of the job's staged files is no longer stored"};
    const bool has_own = !order_.previous.empty() && !order_.follows_first_node;
    const Result<artifact::Manifest> loaded =
        load_or_empty(store_, has_own ? order_.previous : staged_.mark().tree.value_or(""));
    const artifact::Manifest none;
    const artifact::Manifest& before = loaded.ok() ? loaded.value() : none;
    CheckpointWriters writers(order_, work_, staged_, before);
    std::erase_if(cut.paths, [&](const std::string& path) { return writers.is_log(path, true); });
    if (Status moved = folder_.set_aside(cut.paths, layout_); !moved.ok())
      return moved.error().code == Code::not_found ? save_only_outputs() : moved.error();
    // The other changes may depend on the torn files, so the last checkpoint stays.
    if (*wish_.is_pattern && !cut.paths.empty()) return save_only_outputs();
    const Result<ChangedFiles> files = list();
    if (!files.ok())
      return files.error().code == Code::not_found ? save_only_outputs() : files.error();
    if (files.value().entries.empty() && files.value().removed.empty() &&
        !(*wish_.is_pattern && (has_own || !staged_changes().empty())))
      return save_only_outputs();
    if (!loaded.ok() && !cut.paths.empty()) return loaded.error();
    if (writers.is_saving(files.value().entries)) return disturbed();
    Result<artifact::Intake> intake = store_.intake();
    if (!intake.ok()) return intake.error();
    if (Status taken = take_directory(files.value(), writers, intake.value()); !taken.ok())
      return taken.error();
    // Saved as this node's own, the restored files would hide node 0's newer checkpoints from it.
    if (order_.follows_first_node && !*wish_.is_pattern && is_as_staged(loaded))
      return save_only_outputs();
    std::set<std::string> written = writers.written();
    written.insert(cut.logs.begin(), cut.logs.end());
    keep_whole_files(before, !cut.paths.empty(), written);
    const bool is_new = compare_with(before, writers);
    Result<StoredCheckpoint> stored = commit(intake.value(), false);
    if (!stored.ok()) return stored;
    stored.value().is_new_generation = is_new;
    stored.value().is_doubtful = is_doubtful;
    return stored;
  }

 private:
  /// Tells the keeper which files are logs, and returns whether the others make a new generation.
  bool compare_with(const artifact::Manifest& before, const CheckpointWriters& writers) const {
    std::set<std::string> logs;
    for (const auto& [path, entry] : saved_) {
      const artifact::TreeEntry* was = before.find(path);
      const bool is_same = was == nullptr || was->size_bytes == 0 || was->chunks == entry.chunks;
      if (is_same ? writers.written().contains(path) : writers.has_grown(path)) logs.insert(path);
    }
    // Without the list, the keeper only suspects more files.
    (void)folder_.write_logs(logs);
    const std::optional<std::uint64_t> change = largest_change(before, manifest_of(saved_), logs);
    // A status file that changes soon after a torn save must not displace the whole one.
    constexpr std::uint64_t max_side_file_bytes = std::uint64_t{1} << 20U;
    constexpr std::uint64_t max_size_ratio = 10;
    if (!change || *change > max_side_file_bytes || order_.older.empty()) return change.has_value();
    const artifact::Manifest older = load_or_empty(store_, order_.older).value_or({});
    return *change >= largest_change(older, before, logs).value_or(0) / max_size_ratio;
  }

  /// The size of the largest file that differs, in either version.
  std::optional<std::uint64_t> largest_change(const artifact::Manifest& from,
                                              const artifact::Manifest& to,
                                              const std::set<std::string>& logs) const {
    std::optional<std::uint64_t> largest;
    for (const auto& [one, other] : {std::pair(&from, &to), std::pair(&to, &from)})
      for (const artifact::TreeEntry& entry : one->entries)
        if (const artifact::TreeEntry* same = other->find(entry.path);
            (same == nullptr || same->chunks != entry.chunks) && !logs.contains(entry.path) &&
            artifact::covers(wish_, entry.path))
          largest = std::max(largest.value_or(0), entry.size_bytes);
    return largest;
  }

  /// The checkpoint of a pattern, or the unsaved files, that the attempt started with.
  ContentId staged_changes() const {
    return staged_.tree() != nullptr &&
                   (*wish_.is_pattern || *wish_.generation == Generation::unsaved)
               ? applied_changes(staged_.tree()->manifest)
               : "";
  }

  /// Starts from the changes that earlier attempts have made.
  Status carry_changes(const ChangedFiles& own) {
    const Result<artifact::Manifest> earlier = load_or_empty(store_, staged_changes());
    if (!earlier.ok()) return earlier.error();
    for (const artifact::TreeEntry& entry : earlier.value().entries)
      if (describes_change(entry) || artifact::covers(wish_, entry.path))
        place_entry(saved_, entry);
    for (const std::string& path : own.removed) add_removal(saved_, path);
    for (const artifact::Entry& entry : own.entries)
      if (const artifact::TreeEntry* staged = staged_.tree()->manifest.find(entry.path);
          staged != nullptr && staged->type == artifact::EntryType::file &&
          !saved_.contains(entry.path))
        add_original(saved_, *staged);
    return success();
  }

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

  Result<ChangedFiles> list() const {
    if (*wish_.is_pattern) return find_changed_files(*order_.description, work_, staged_);
    artifact::SelectionOptions options;
    options.always = {placed_path(layout_.directory, wish_.folder).value_or(wish_.folder)};
    options.only_always = true;
    Result<artifact::Selection> files = artifact::select(work_, options);
    if (!files.ok()) return files.error();
    if (files.value().files == 0) return ChangedFiles();
    artifact::store_entries(files.value().entries, layout_.directory);
    return ChangedFiles{std::move(files.value().entries), {}};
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

  Status take_directory(const ChangedFiles& before, CheckpointWriters& writers,
                        artifact::Intake& intake) {
    if (Status carried = *wish_.is_pattern ? carry_changes(before) : success(); !carried.ok())
      return carried;
    Result<artifact::TreeSnapshot> taken = snapshot(before.entries, "directory", intake);
    if (!taken.ok()) return taken.error();
    const Result<ChangedFiles> after = list();
    if (!after.ok() || after.value().removed != before.removed ||
        writers.has_interfered(before.entries, after.value().entries, taken.value().manifest))
      return disturbed();
    for (const artifact::Note& note : taken.value().notes)
      if (note.kind == artifact::Note::Kind::left_out)
        return Error{Code::io, relative_path(stored_path_at(layout_.directory, note.path)) + " " +
                                   note.reason};
    for (const artifact::TreeEntry& entry : taken.value().manifest.entries)
      place_entry(saved_, entry);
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
    const Result<ChangedFiles> files = list();
    return !files.ok() ||
           std::ranges::any_of(files.value().entries, [&](const artifact::Entry& file) {
             return file.ctime_ns >= staged_.mark().changed_ns &&
                    file.mtime_ns >= staged_.mark().changed_ns;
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
        artifact::made_files(work_, staged_.start_mark(work_), layout_.directory);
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

  /// Carries on the output files of earlier attempts, unless this one has written them again
  /// and the earlier version is stored as a result.
  Status keep_earlier_outputs(const ContentId& from) {
    if (!order_.saves_outputs) return success();
    const Result<artifact::Manifest> previous = load_or_empty(store_, from);
    if (!previous.ok()) return previous.error();
    for (const artifact::TreeEntry& entry : previous.value().entries)
      if (const std::optional<SavedOutput> output = saved_output_at(entry.path);
          output && entry.type != artifact::EntryType::directory &&
          output->attempt != order_.attempt &&
          (!saved_.contains(tree_path_of({order_.attempt, output->path})) ||
           !order_.attempts_with_results.contains(output->attempt)))
        place_entry(saved_, entry);
    return success();
  }

  void keep_whole_files(const artifact::Manifest& before, bool was_cut_short,
                        const std::set<std::string>& written) {
    for (const artifact::TreeEntry& entry : before.entries) {
      const auto current = saved_.find(entry.path);
      if (current == saved_.end()) {
        if (was_cut_short && artifact::covers(wish_, entry.path) && has_parent(entry.path))
          saved_[entry.path] = entry;
      } else if (written.contains(entry.path) && current->second.size_bytes < entry.size_bytes) {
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
    for (const ContentId& from : {order_.previous, staged_changes()})
      if (Status kept = keep_earlier_outputs(from); !kept.ok()) return kept.error();
    const bool is_only_edits = order_.saves_edits && has_only_outputs;
    // An empty tree records that a session has deleted all of its edits.
    if (saved_.empty() &&
        ((!is_only_edits && (!*wish_.is_pattern || has_only_outputs)) || order_.previous.empty()))
      return StoredCheckpoint();
    const bool has_outputs = saved_.size() > without_outputs || *wish_.is_pattern;
    if (!has_only_outputs) add_former_path();
    // Nothing resumes from edits, so their holder does not need the job's input.
    Result<artifact::Manifest> tree = is_only_edits || *wish_.is_pattern
                                          ? manifest_of(saved_)
                                          : with_checkpoint(store_, *order_.description, saved_);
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
  const attempt::AttemptFolder& folder_;
  const StagedFiles& staged_;
  const std::atomic<bool>& interrupted_;
  EntriesByPath saved_;
  EntriesByPath carried_;  ///< the previous checkpoint, if only edits are saved
  int omitted_count_ = 0;
};

}  // namespace

Result<StoredCheckpoint> store_checkpoint(const artifact::ChunkStore& store,
                                          const CheckpointOrder& order,
                                          const std::atomic<bool>& interrupted) {
  const auto folder = attempt::AttemptFolder::open(order.attempt_folder);
  const auto mark = folder.ok() ? folder.value().staged() : folder.error();
  const auto cut = mark.ok() ? folder.value().interrupted() : mark.error();
  if (!cut.ok())
    return cut.error().code == Code::not_found ? Result<StoredCheckpoint>(StoredCheckpoint())
                                               : cut.error();
  TreeListings listings(store);
  const StagedFiles staged(listings, folder.value(), mark.value().value_or(attempt::StagedMark()),
                           layout_of(order.description->spec).directory);
  if (order.has_resume_point)
    if (Status kept = staged.keep_manifest(folder.value()); !kept.ok()) return kept.error();
  const std::string work = attempt::locate_work(order.attempt_folder);
  Result<StoredCheckpoint> stored =
      CheckpointSnapshot(store, order, folder.value(), staged, interrupted).run(cut.value());
  if (attempt::locate_work(order.attempt_folder) == work) return stored;
  return Error{Code::busy, "the job ended while its checkpoint was read"};
}

}  // namespace gpl::peer
