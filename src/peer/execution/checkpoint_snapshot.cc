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
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/posix/privileges.h"
#include "peer/base/disk_space.h"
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
      return Error{Code::busy, "the job's last save looks incomplete"};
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
    for (const std::string& path : cut.paths)
      if (!path.ends_with('/')) dropped_.insert(path);
    const Result<ChangedFiles> files = list();
    if (!files.ok())
      return files.error().code == Code::not_found ? save_only_outputs() : files.error();
    if (files.value().entries.empty() && files.value().removed.empty() &&
        !(*wish_.is_pattern && (has_own || !staged_changes().empty())))
      return save_only_outputs();
    if (!loaded.ok() && !cut.paths.empty()) return loaded.error();
    if (writers.is_saving(files.value().entries)) return disturbed();
    if (Status fits = plan_room(files.value().entries, before); !fits.ok()) return fits.error();
    if (Status taken = take_directory(files.value(), writers); !taken.ok()) return taken.error();
    // Saved as this node's own, the restored files would hide node 0's newer checkpoints from it.
    if (order_.follows_first_node && !*wish_.is_pattern && is_as_staged(loaded))
      return save_only_outputs();
    std::set<std::string> written = writers.written();
    written.insert(cut.logs.begin(), cut.logs.end());
    keep_whole_files(before, written);
    const bool is_new = compare_with(before, writers);
    Result<StoredCheckpoint> stored = commit(false);
    if (!stored.ok()) return stored;
    stored.value().is_new_generation = is_new;
    stored.value().is_doubtful = is_doubtful;
    stored.value().changed_bytes = changed_bytes_;
    return stored;
  }

 private:
  using Paths = std::set<std::string, std::less<>>;

  artifact::Intake& intake() const { return **order_.intake; }

  /// The job's next save must fit once the files that this copy replaces are freed. Until then,
  /// the copy gives way as soon as the job uses more of the disk.
  Status plan_room(const std::vector<artifact::Entry>& files, const artifact::Manifest& before) {
    constexpr std::uint64_t slack_bytes = std::uint64_t{8} << 20U;
    std::uint64_t kept_bytes = 0;
    std::uint64_t stored_bytes = 0;
    for (const artifact::Entry& file : files) {
      const artifact::TreeEntry* was = before.find(file.path);
      const bool is_same = was != nullptr && was->mtime_ns == file.mtime_ns;
      (is_same ? kept_bytes : changed_bytes_) += std::min(file.size_bytes, file.disk_bytes);
    }
    for (const artifact::TreeEntry& entry : before.entries)
      if (artifact::covers(wish_, entry.path)) stored_bytes += entry.size_bytes;
    const DiskSpace disk = DiskSpace::of(order_.attempt_folder);
    if (disk.total_bytes == 0 || changed_bytes_ <= slack_bytes) return success();
    const std::uint64_t freed_bytes = stored_bytes - std::min(stored_bytes, kept_bytes);
    const std::uint64_t job_bytes =
        order_.has_ended ? 0 : changed_bytes_ - std::min(changed_bytes_, freed_bytes);
    // The earlier tries of this save have stored most of it.
    const std::uint64_t copy_bytes =
        changed_bytes_ - std::min(changed_bytes_, *order_.intake_bytes);
    if (disk.free_bytes < copy_bytes + job_bytes + 2 * slack_bytes) return no_room();
    *order_.intake_bytes = changed_bytes_;
    min_free_bytes_ = std::min(disk.free_bytes - copy_bytes - slack_bytes, changed_bytes_);
    return success();
  }

  bool lacks_room() const {
    return min_free_bytes_ > 0 && DiskSpace::of(order_.attempt_folder).free_bytes < min_free_bytes_;
  }

  Error no_room() const {
    return {Code::too_large, "the disk has no room for a copy of " +
                                 format_file_size(changed_bytes_) + " beside the job's next save"};
  }

  static bool is_within(const Paths& paths, std::string_view path) {
    while (!path.empty() && !paths.contains(path)) path = ancestor_of(path, 1);
    return !path.empty();
  }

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
        if (!is_among_saved_outputs(path)) saved_[path] = entry;
    }
    return commit(!order_.has_resume_point);
  }

  Result<StoredCheckpoint> save_only_outputs() {
    if (order_.saves_edits) return save_only_edits();
    if (!order_.follows_first_node || !order_.saves_outputs || !order_.has_resume_point)
      return StoredCheckpoint();
    saved_.clear();
    return commit(true);
  }

  static Error disturbed() {
    return {Code::busy, "the job keeps writing to the checkpoint directory"};
  }

  Result<ChangedFiles> list() const {
    if (*wish_.is_pattern) {
      Result<ChangedFiles> changed = find_changed_files(*order_.description, work_, staged_);
      if (!changed.ok()) return changed;
      std::erase_if(changed.value().entries, [](const artifact::Entry& entry) {
        return is_at_or_below(entry.path, attempt::AttemptFolder::interrupted_directory);
      });
      std::erase_if(changed.value().removed, [&](const std::string& path) {
        const auto below = dropped_.lower_bound(path + "/");
        return is_within(dropped_, path) ||
               (below != dropped_.end() && is_at_or_below(*below, path));
      });
      return changed;
    }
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
                                          const std::string& cache_key) const {
    auto cache = artifact::StatCache::load(order_.attempt_folder + "/checkpoint", cache_key);
    artifact::place_entries(entries, layout_.directory);
    std::uint64_t polls = 0;
    bool is_full = false;
    // The first polls come with each listed file, and the others with what is read.
    const auto should_stop = [&] {
      is_full = ++polls > entries.size() && lacks_room();
      return is_full || interrupted_.load();
    };
    auto taken =
        artifact::snapshot_tree(work_, entries, &cache, intake(), posix::wall_clock(), should_stop);
    if (!taken.ok()) return is_full ? no_room() : taken.error();
    (void)cache.save(posix::wall_clock());
    artifact::store_entries(taken.value().manifest.entries, layout_.directory);
    // The next attempt runs in another directory.
    for (artifact::TreeEntry& entry : taken.value().manifest.entries)
      if (auto target = attempt::relative_link_target(order_.attempt_folder, entry.path,
                                                      entry.link_target, layout_))
        entry.link_target = std::move(*target);
    return taken;
  }

  /// The logs come last. They are then read only once, and reach at least as far as the state.
  Status take_directory(const ChangedFiles& before, CheckpointWriters& writers) {
    if (Status carried = *wish_.is_pattern ? carry_changes(before) : success(); !carried.ok())
      return carried;
    const std::set<std::string> logs = writers.find_logs(before.entries);
    for (const bool takes_logs : {false, true}) {
      if (takes_logs && logs.empty()) break;
      std::vector<artifact::Entry> entries = before.entries;
      std::erase_if(entries, [&](const artifact::Entry& entry) {
        return entry.type != artifact::EntryType::directory &&
               (logs.contains(entry.path) != takes_logs ||
                writers.postponed().contains(entry.path));
      });
      const auto taken = snapshot(std::move(entries), takes_logs ? "logs" : "directory");
      if (!taken.ok()) return taken.error();
      if (const Result<ChangedFiles> after = takes_logs ? before : list();
          !after.ok() || after.value().removed != before.removed ||
          writers.has_interfered(before.entries, after.value().entries, taken.value().manifest))
        return disturbed();
      for (const artifact::Note& note : taken.value().notes)
        if (note.kind == artifact::Note::Kind::left_out)
          return Error{Code::io, relative_path(stored_path_at(layout_.directory, note.path)) + " " +
                                     note.reason};
      for (const artifact::TreeEntry& entry : taken.value().manifest.entries)
        place_entry(saved_, entry);
    }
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

  Status take_outputs() {
    const std::vector<std::string>& patterns = order_.description->spec.outputs;
    if (!order_.saves_outputs) return success();
    Result<artifact::MadeFiles> made =
        artifact::made_files(work_, staged_.start_mark(work_), layout_.directory);
    if (!made.ok()) return made.error();
    for (const artifact::Entry& file : made.value().files) replaced_.insert(file.path);
    replaced_.insert_range(made.value().removed);
    const artifact::PathPatterns declared(patterns);
    const artifact::UnnamedEnvironments environments(made.value().files, patterns);
    std::erase_if(made.value().files, [&](const artifact::Entry& file) {
      return artifact::covers(wish_, file.path) || environments.contains(file.path) ||
             file.path.starts_with(attempt::AttemptFolder::interrupted_directory +
                                   std::string("/")) ||
             tree_path_of({order_.attempt, file.path}).size() > artifact::max_path_bytes;
    });
    const std::set<std::string> edits =
        order_.saves_edits || saves_unnamed_outputs(*order_.description)
            ? select_edits(made.value().files)
            : std::set<std::string>();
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
    Result<artifact::TreeSnapshot> taken = snapshot(std::move(entries), "outputs");
    if (!taken.ok()) return taken.error();
    for (artifact::TreeEntry& entry : taken.value().manifest.entries) {
      if (entry.type == artifact::EntryType::directory) continue;
      entry.path = tree_path_of({order_.attempt, entry.path});
      place_entry(saved_, entry);
    }
    return success();
  }

  /// Carries on the output files of earlier attempts, unless this one has changed or deleted them.
  Status keep_earlier_outputs(const ContentId& from) {
    if (!order_.saves_outputs) return success();
    const Result<artifact::Manifest> previous = load_or_empty(store_, from);
    if (!previous.ok()) return previous.error();
    for (const artifact::TreeEntry& entry : previous.value().entries)
      if (const std::optional<SavedOutput> output = saved_output_at(entry.path);
          output && entry.type != artifact::EntryType::directory &&
          output->attempt != order_.attempt &&
          (order_.saves_edits || !is_within(replaced_, output->path)))
        place_entry(saved_, entry);
    return success();
  }

  void keep_whole_files(const artifact::Manifest& before, const std::set<std::string>& written) {
    // Without a checkpoint of its own, a pattern's `before` is the staged tree, which remains.
    const bool restores = !*wish_.is_pattern || !order_.previous.empty();
    for (const artifact::TreeEntry& entry : before.entries) {
      const auto current = saved_.find(entry.path);
      if (restores && is_within(dropped_, entry.path) && artifact::covers(wish_, entry.path)) {
        place_entry(saved_, entry);
      } else if (current != saved_.end() && written.contains(entry.path) &&
                 current->second.size_bytes < entry.size_bytes) {
        // A log does not shrink, so this is a slow save over the old file.
        current->second = entry;
      }
    }
  }

  std::string staged_last_save() const {
    const artifact::TreeEntry* link = staged_.tree() != nullptr
                                          ? staged_.tree()->manifest.find(attempt::last_save_link)
                                          : nullptr;
    return link != nullptr ? link->link_target : "";
  }

  void add_note(std::string_view path, std::string target) {
    if (target.empty() || target.size() > artifact::max_path_bytes) return;
    place_entry(saved_,
                {std::string(path), artifact::EntryType::symlink, 0, 0, 0, {}, std::move(target)});
  }

  /// The outputs come last, so that they are at least as new as the state that has produced them.
  Result<StoredCheckpoint> commit(bool has_only_outputs) {
    const std::size_t without_outputs = saved_.size();
    if (Status taken = take_outputs(); !taken.ok()) return taken.error();
    for (const ContentId& from : {order_.previous, staged_changes()})
      if (Status kept = keep_earlier_outputs(from); !kept.ok()) return kept.error();
    const bool is_only_edits = order_.saves_edits && has_only_outputs;
    // An empty tree records that a session has deleted all of its edits.
    if (saved_.empty() &&
        ((!is_only_edits && (!*wish_.is_pattern || has_only_outputs)) || order_.previous.empty()))
      return StoredCheckpoint();
    const bool has_outputs = saved_.size() > without_outputs || *wish_.is_pattern;
    if (!has_only_outputs) {
      using attempt::AttemptFolder;
      add_note(former_path_link, AttemptFolder::project_path_in(order_.attempt_folder));
      add_note(attempt::last_save_link,
               posix::read_file_at(folder_.descriptor(), AttemptFolder::last_save_name,
                                   artifact::max_path_bytes)
                   .value_or(staged_last_save()));
    }
    const Result<artifact::Digest> id = intake().put_tree(manifest_of(saved_));
    if (!id.ok()) return id.error();
    const ContentId name(id.value().bytes());
    if (const auto kept = intake().commit(); !kept.ok()) return kept.error();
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
  Paths dropped_;          ///< of an incomplete save
  Paths replaced_;         ///< the files that this attempt has written or deleted
  std::uint64_t changed_bytes_ = 0;
  std::uint64_t min_free_bytes_ = 0;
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
  if (!*order.intake) {
    Result<artifact::Intake> intake = store.intake();
    if (!intake.ok()) return intake.error();
    order.intake->emplace(std::move(intake).value());
    *order.intake_bytes = 0;
  }
  const std::string work = attempt::locate_work(order.attempt_folder);
  Result<StoredCheckpoint> stored =
      CheckpointSnapshot(store, order, folder.value(), staged, interrupted).run(cut.value());
  if (attempt::locate_work(order.attempt_folder) != work)
    stored = Error{Code::busy, "the job ended while its checkpoint was read"};
  if (stored.ok() || stored.error().code != Code::busy) order.intake->reset();
  return stored;
}

}  // namespace gpl::peer
