#include "gpl/artifact/unpacked_trees.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <tuple>
#include <utility>

#include "artifact/tree/tree_diff.h"
#include "gpl/artifact/folder.h"
#include "gpl/artifact/materialise.h"
#include "gpl/artifact/placed_entries.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"

namespace gpl::artifact {
namespace {

constexpr const char* unfinished = ".part";
constexpr std::size_t max_recent_trees = 8;

/// The link `beside` such a tree has the directory itself.
std::string plain_form_for(const std::string& directory) {
  return directory.empty() ? "" : "@" + digest_of(directory).hex().substr(0, 32);
}

std::string family_of_form(const std::string& form) {
  return form.starts_with('@') && !form.ends_with(unfinished) ? "" : form;
}

std::vector<std::string> names_or_none(const std::string& path) {
  const Result<posix::Fd> folder = posix::open_folder(path);
  if (!folder.ok()) return {};
  Result<std::vector<std::string>> names = posix::names_in(folder.value().get());
  return names.ok() ? std::move(names).value() : std::vector<std::string>();
}

/// A form may be read-only, and macOS renames only writable directories.
bool set_tree_aside(const std::string& path) {
  ::chmod(path.c_str(), 0700);
  return ::rename(path.c_str(), (path + unfinished).c_str()) == 0;
}

bool is_as_made(const std::string& path, const TreeEntry& entry) {
  struct stat status;
  return ::lstat(path.c_str(), &status) == 0 && posix::mtime_ns(status) == entry.mtime_ns &&
         static_cast<std::uint64_t>(status.st_size) == entry.size_bytes;
}

/// Whether a large file keeps most of its chunks, so that the store can convert it in place.
bool is_small_edit(const TreeEntry& before, const TreeEntry& after) {
  if (before.path != after.path || !FilePosition::applies_to(after.size_bytes)) return false;
  std::size_t same = 0;
  for (std::size_t i = 0; i < std::min(before.chunks.size(), after.chunks.size()); ++i)
    if (before.chunks[i] == after.chunks[i]) ++same;
  return 4 * same >= 3 * std::max(before.chunks.size(), after.chunks.size());
}

/// A large difference is left to `make`, which links files that have only moved.
bool is_worth_updating(const TreeDiff& diff, const Manifest& manifest) {
  constexpr std::uint64_t max_added_bytes = std::uint64_t{64} << 20U;
  constexpr std::size_t few_steps = 64;
  std::uint64_t bytes = 0;
  bool has_small_edit = false;
  auto old = diff.removed.begin();
  for (const TreeEntry& entry : diff.added) {
    while (old != diff.removed.end() && old->path < entry.path) ++old;
    if (old != diff.removed.end() && is_small_edit(*old, entry))
      has_small_edit = true;
    else
      bytes += entry.size_bytes;
  }
  const std::size_t steps = diff.added.size() + diff.removed.size();
  return bytes <= max_added_bytes &&
         (steps <= manifest.entries.size() / 4 || (has_small_edit && steps <= few_steps));
}

/// Checking the small files too would take most of the time that an update saves.
bool has_intact_large_files(const std::string& root, const Manifest& manifest) {
  constexpr std::uint64_t large_bytes = std::uint64_t{1} << 20U;
  return std::all_of(manifest.entries.begin(), manifest.entries.end(), [&](const TreeEntry& entry) {
    return entry.size_bytes < large_bytes || is_as_made(root + "/" + entry.path, entry);
  });
}

/// The store changes the time of a file that it finds damaged. Form::finish may have replaced
/// others.
bool has_damaged_link(const std::string& root, const Manifest& manifest) {
  return std::ranges::any_of(manifest.entries, [&](const TreeEntry& entry) {
    struct stat status;
    return FilePosition::applies_to(entry.size_bytes) &&
           (::lstat((root + "/" + entry.path).c_str(), &status) != 0 ||
            (status.st_nlink > 1 && posix::mtime_ns(status) > entry.mtime_ns));
  });
}

struct ByContent {
  bool operator()(const TreeEntry* one, const TreeEntry* other) const {
    return std::tie(one->size_bytes, one->mtime_ns, one->mode, one->chunks) <
           std::tie(other->size_bytes, other->mtime_ns, other->mode, other->chunks);
  }
};

}  // namespace

UnpackedTrees::UnpackedTrees(const ChunkStore& store, std::string folder, const std::string& boot)
    : store_(store),
      above_(std::move(folder)),
      folder_(above_ + "/" + digest_of(boot).hex().substr(0, 8)) {}

UnpackedTrees::Form UnpackedTrees::arguments_form() {
  const auto make_read_only = [](Manifest& manifest) {
    for (TreeEntry& entry : manifest.entries)
      if (FilePosition::applies_to(entry.size_bytes)) entry.mode &= ~0222U;
  };
  return {"in", make_read_only, {}, {}, true};
}

std::string UnpackedTrees::path_of(const Digest& tree, const std::string& form) const {
  return folder_ + "/" + tree.hex() + form;
}

bool UnpackedTrees::use(const std::string& path) {
  if (busy_.contains(path) || ::utimensat(AT_FDCWD, path.c_str(), nullptr, 0) != 0) return false;
  given_out_[path] = std::max(given_out_[path], posix::awake_clock());
  return true;
}

bool UnpackedTrees::reserve(const std::string& path) {
  const std::lock_guard lock(mutex_);
  if (!use(path)) return false;
  given_out_[path] = posix::awake_clock() + seconds(30);
  return true;
}

std::optional<UnpackedTrees::Similar> UnpackedTrees::find_similar(
    const Manifest& manifest, const std::optional<Usage>& usage) {
  for (const Found& other : recent("")) {
    const std::shared_ptr<const Manifest> old = manifest_of(other);
    const std::string path = path_of(other.tree, other.form);
    if (!old || !is_worth_updating(diff_trees(*old, manifest), manifest) ||
        !has_intact_large_files(path, *old))
      continue;
    const std::lock_guard lock(mutex_);
    if (usage && !usage->trees.contains(other.tree) && given_out_[path] < usage->since) break;
    return Similar{other.tree, path, old};
  }
  return std::nullopt;
}

std::optional<std::string> UnpackedTrees::find(const Digest& tree, const std::string& directory) {
  const std::lock_guard lock(mutex_);
  const std::string path = path_of(tree, plain_form_for(directory));
  return use(path) ? std::optional(path) : std::nullopt;
}

bool UnpackedTrees::is_damaged(const Digest& tree, const Manifest& manifest,
                               const std::string& directory) const {
  const std::string path = path_of(tree, plain_form_for(directory));
  return ::access(path.c_str(), F_OK) == 0 && !has_intact_large_files(path, manifest);
}

Result<std::string> UnpackedTrees::unpack(const Digest& tree, const Form& form,
                                          const std::function<bool()>& interrupted) {
  const std::string path = path_of(tree, form.name);
  Form checked = form;
  const std::uint64_t misses = form.links_into_store ? store_.misses() : 0;
  const auto is_checked = [&] {
    const std::lock_guard lock(mutex_);
    return checked_ == std::pair(path, misses);
  };
  if (misses > 0 && !is_checked())
    checked.is_intact = [&, stored = store_.tree(tree)](const std::string& root) {
      if (form.finish && stored.ok()) checked_ = {path, misses};
      return (!form.is_intact || form.is_intact(root)) &&
             (!stored.ok() || !has_damaged_link(root, stored.value()));
    };
  return find_or_make(path, checked, [&]() -> Status {
    Result<Manifest> manifest = store_.tree(tree);
    if (!manifest.ok()) return std::move(manifest).error();
    if (form.adjust) form.adjust(manifest.value());
    return make(manifest.value(), path, form, interrupted);
  });
}

Result<std::string> UnpackedTrees::unpack(const Digest& tree,
                                          std::shared_ptr<const Manifest> manifest,
                                          const std::optional<Usage>& usage,
                                          const std::function<bool()>& interrupted,
                                          const std::string& directory) {
  constexpr std::size_t max_cached_entries = 100'000;
  const std::string path = path_of(tree, plain_form_for(directory));
  Result<std::string> unpacked = find_or_make(path, {}, [&]() -> Status {
    if (Status made = posix::make_folders(folder_, 0700); !made.ok()) return made;
    if (!directory.empty() && ::symlink(directory.c_str(), (path + beside).c_str()) != 0 &&
        errno != EEXIST)
      return posix::io_error("cannot create " + path + beside);
    if (usage && make_by_update(*manifest, path, *usage, interrupted)) return success();
    return make(*manifest, path, {}, interrupted);
  });
  if (unpacked.ok() && manifest->entries.size() <= max_cached_entries) {
    const std::lock_guard lock(mutex_);
    latest_.first = path;
    latest_.second.swap(manifest);
  }
  return unpacked;
}

Result<std::string> UnpackedTrees::find_or_make(const std::string& path, const Form& form,
                                                const std::function<Status()>& maker) {
  std::unique_lock lock(mutex_);
  if (!changed_.wait_for(lock, std::chrono::milliseconds(50),
                         [&] { return !busy_.contains(path); }))
    return Error{Code::busy, "the tree is still being unpacked"};
  if (use(path) && (!form.is_intact || form.is_intact(path))) return path;
  busy_.insert(path);
  lock.unlock();
  const Status made = maker();
  if (!made.ok())
    for (const char* rest : {unfinished, beside})
      (void)posix::remove_tree_at(AT_FDCWD, path + rest);
  lock.lock();
  busy_.erase(path);
  changed_.notify_all();
  if (!made.ok()) return made.error();
  use(path);
  return path;
}

Status UnpackedTrees::make(const Manifest& manifest, const std::string& path, const Form& form,
                           const std::function<bool()>& interrupted) const {
  // Jobs reach the plain form only through an overlay or a copy.
  const StoreLinks links =
      form.name.empty() || form.links_into_store ? StoreLinks::allowed : StoreLinks::forbidden;
  const std::string part = path + unfinished;
  Status made = posix::remove_tree_at(AT_FDCWD, part);
  // One that is there has been written to.
  if (made.ok() && set_tree_aside(path)) made = posix::remove_tree_at(AT_FDCWD, part);
  if (made.ok()) made = posix::make_folders(part, 0700);
  if (made.ok())
    made = materialise_tree(manifest, store_, part, interrupted, twins_of(manifest, form), links);
  if (made.ok() && form.finish) made = form.finish(manifest, part, path);
  if (made.ok() && ::rename(part.c_str(), path.c_str()) != 0)
    made = posix::io_error("cannot create " + path);
  return made;
}

bool UnpackedTrees::make_by_update(const Manifest& manifest, const std::string& path,
                                   const Usage& usage, const std::function<bool()>& interrupted) {
  const std::string part = path + unfinished;
  for (const Found& other : recent("")) {
    if (usage.trees.contains(other.tree)) continue;
    const std::shared_ptr<const Manifest> old = manifest_of(other);
    if (!old) continue;
    const TreeDiff diff = diff_trees(*old, manifest);
    if (!is_worth_updating(diff, manifest) ||
        !has_intact_large_files(path_of(other.tree, other.form), *old) ||
        !take(path_of(other.tree, other.form), usage.since, part))
      continue;
    return update_tree(diff, store_, part, interrupted).ok() &&
           ::rename(part.c_str(), path.c_str()) == 0;
  }
  return false;
}

bool UnpackedTrees::take(const std::string& path, Instant since, const std::string& to) {
  const std::lock_guard lock(mutex_);
  const auto given = given_out_.find(path);
  if ((given != given_out_.end() && given->second >= since) || busy_.contains(path) ||
      ::rename(path.c_str(), to.c_str()) != 0)
    return false;
  given_out_.erase(path);
  ::unlink((path + beside).c_str());
  return true;
}

Result<Manifest> UnpackedTrees::load(const Found& tree) const {
  Result<Manifest> manifest = store_.tree(tree.tree);
  if (!manifest.ok() || !tree.form.starts_with('@')) return manifest;
  const auto directory = read_link(AT_FDCWD, (path_of(tree.tree, tree.form) + beside).c_str());
  if (!directory) return Error{Code::not_found, "the tree is being removed"};
  place_entries(manifest.value().entries, *directory);
  return manifest;
}

std::shared_ptr<const Manifest> UnpackedTrees::manifest_of(const Found& tree) {
  if (const std::lock_guard lock(mutex_); latest_.first == path_of(tree.tree, tree.form))
    return latest_.second;
  Result<Manifest> manifest = load(tree);
  return manifest.ok() ? std::make_shared<const Manifest>(std::move(manifest).value()) : nullptr;
}

std::vector<UnpackedTrees::Found> UnpackedTrees::recent(const std::string& form) const {
  std::vector<Found> found = list();
  std::erase_if(found, [&](const Found& each) { return family_of_form(each.form) != form; });
  found.resize(std::min(found.size(), max_recent_trees));
  return found;
}

/// Files that are alike have their twins in one tree, each its own: no two of a tree are one file.
std::vector<std::string> UnpackedTrees::twins_of(const Manifest& manifest, const Form& form) const {
  const std::vector<Found> others = recent(form.name);
  if (others.empty()) return {};
  std::vector<std::string> twins(manifest.entries.size());
  struct Alike {
    std::vector<std::size_t> entries;
    const Found* from = nullptr;
  };
  std::map<const TreeEntry*, Alike, ByContent> wanted;
  for (std::size_t i = 0; i < twins.size(); ++i)
    if (manifest.entries[i].type == EntryType::file)
      wanted[&manifest.entries[i]].entries.push_back(i);
  for (const Found& other : others) {
    Result<Manifest> has = load(other);
    if (!has.ok()) continue;
    if (form.adjust) form.adjust(has.value());
    const std::string root = path_of(other.tree, other.form) + "/";
    for (const TreeEntry& entry : has.value().entries) {
      const auto alike = entry.type == EntryType::file ? wanted.find(&entry) : wanted.end();
      if (alike == wanted.end() || (alike->second.from != nullptr && alike->second.from != &other))
        continue;
      if (!is_as_made(root + entry.path, entry)) continue;
      alike->second.from = &other;
      twins[alike->second.entries.back()] = root + entry.path;
      alike->second.entries.pop_back();
      if (alike->second.entries.empty()) wanted.erase(alike);
    }
  }
  return twins;
}

std::vector<UnpackedTrees::Found> UnpackedTrees::list() const {
  constexpr std::size_t digits = 2 * Digest::size_bytes;
  std::vector<Found> found;
  for (const std::string& name : names_or_none(folder_)) {
    const std::optional<Digest> tree = Digest::from_hex(std::string_view(name).substr(0, digits));
    struct stat status;
    if (tree && !name.ends_with(beside) && ::stat((folder_ + "/" + name).c_str(), &status) == 0)
      found.push_back({*tree, name.substr(digits), posix::mtime_ns(status)});
  }
  std::sort(found.begin(), found.end(),
            [](const Found& one, const Found& other) { return one.used_ns > other.used_ns; });
  return found;
}

/// What cannot be removed is tried the next time.
void UnpackedTrees::sweep(Instant since,
                          const std::function<bool(const Digest&, std::size_t, Duration)>& goes) {
  for (const std::string& boot : names_or_none(above_))
    if (const std::string path = above_ + "/" + boot; path != folder_)
      (void)posix::remove_tree_at(AT_FDCWD, path);
  std::map<std::string, std::size_t> newer;
  for (const Found& each : list()) {
    const bool is_whole = !each.form.ends_with(unfinished);
    const Duration idle = posix::wall_clock() - Instant{each.used_ns / 1'000'000};
    if (is_whole && !goes(each.tree, newer[family_of_form(each.form)]++, idle)) continue;
    const std::string path = path_of(each.tree, each.form.substr(0, each.form.find('.')));
    std::unique_lock lock(mutex_);
    const auto given = given_out_.find(path);
    if ((given != given_out_.end() && given->second >= since) || !busy_.insert(path).second)
      continue;
    given_out_.erase(path);
    lock.unlock();
    if (is_whole) set_tree_aside(path);
    (void)posix::remove_tree_at(AT_FDCWD, path + beside);
    (void)posix::remove_tree_at(AT_FDCWD, path + unfinished);
    lock.lock();
    busy_.erase(path);
    changed_.notify_all();
  }
}

}  // namespace gpl::artifact
