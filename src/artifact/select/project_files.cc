#include "gpl/artifact/project_files.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "gpl/artifact/git_listing.h"
#include "gpl/artifact/placed_entries.h"

namespace gpl::artifact {

void merge_selection(Selection& selection, const std::string& directory, Selection other,
                     const std::string& root) {
  const std::string base = root.ends_with('/') ? root : root + "/";
  const auto stored = [&](const std::string& path) {
    return stored_path_at(directory, base + path);
  };
  std::vector<Entry>& added = other.entries;
  for (Entry& entry : added) {
    if (entry.source.empty()) entry.source = base + entry.path;
    entry.path = stored(entry.path);
  }
  std::erase_if(added, [](const Entry& entry) { return is_scaffolding(entry.path); });
  std::set<std::string, std::less<>> parents;
  for (const Entry& entry : added)
    for (std::string_view path = ancestor_of(entry.path, 1);
         !path.empty() && !parents.contains(path); path = ancestor_of(path, 1))
      parents.emplace(path);
  for (const std::string& path : parents) {
    const std::string source = placed_path(directory, path).value_or("");
    struct stat status = {};
    if (::stat(source.c_str(), &status) != 0) status.st_mode = S_IFDIR | 0755;
    added.emplace_back(entry_of(path, status)).source = source;
  }
  std::ranges::stable_sort(added, {}, &Entry::path);
  std::erase_if(selection.ignored, [&](const Ignored& each) {
    return std::ranges::binary_search(added, each.path, {}, &Entry::path) &&
           (!each.is_folder || !other.packages.empty());
  });
  const auto old = added.insert(added.end(), std::make_move_iterator(selection.entries.begin()),
                                std::make_move_iterator(selection.entries.end()));
  std::ranges::inplace_merge(added, old, {}, &Entry::path);
  added.erase(std::unique(added.begin(), added.end(),
                          [](const Entry& a, const Entry& b) { return a.path == b.path; }),
              added.end());
  selection.entries = std::move(added);
  std::ranges::move(other.packages, std::back_inserter(selection.packages));
  std::ranges::transform(other.untracked, std::back_inserter(selection.untracked), stored);
  for (Note& note : other.notes) {
    if (!note.path.starts_with('/')) note.path = stored(note.path);
    if (is_above(note.path)) selection.notes.push_back(std::move(note));
  }
  for (Ignored& each : other.ignored)
    if (each.path = stored(each.path); is_above(each.path))
      selection.ignored.push_back(std::move(each));
  std::vector<Ignored>& ignored = selection.ignored;
  std::ranges::stable_sort(ignored, {}, &Ignored::path);
  ignored.erase(std::unique(ignored.begin(), ignored.end(),
                            [](const Ignored& a, const Ignored& b) { return a.path == b.path; }),
                ignored.end());
}

void complete_selection(Selection& selection, const std::string& directory, Selection other,
                        const std::string& root) {
  const auto is_settled = [&](const auto& item) {
    const std::string stored = stored_path_at(directory, root + "/" + item.path);
    return !is_above(stored) || stored.find("__pycache__") != std::string::npos ||
           std::ranges::binary_search(selection.entries, stored, {}, &Entry::path);
  };
  std::erase_if(other.entries, is_settled);
  std::erase_if(other.ignored, is_settled);
  other.notes.clear();
  std::erase_if(other.untracked, [&](const std::string& path) {
    return !std::ranges::binary_search(other.entries, path, {}, &Entry::path);
  });
  merge_selection(selection, directory, std::move(other), root);
}

void settle_link_notes(Selection& selection, const std::string& directory) {
  if (std::ranges::count(selection.notes, Note::Kind::link, &Note::kind) == 0) return;
  const std::string start = directory.substr(1);
  std::vector<Entry> placed = selection.entries;
  place_entries(placed, start);
  std::erase_if(selection.notes, [&](const Note& note) {
    return note.kind == Note::Kind::link &&
           leads_to_entry(placed, placed_path(start, note.path).value_or(""));
  });
}

ProjectFiles::ProjectFiles(const std::string& directory, std::size_t levels,
                           const std::vector<std::string>& never)
    : top_(ancestor_of(directory, levels)), subdirectory_(directory.substr(top_.size() + 1)) {
  options_.max_files = max_project_files;
  options_.max_bytes = max_project_bytes;
  options_.is_implied = true;
  options_.never = {subdirectory_};
  for (const std::string& path : never)
    options_.never.push_back(placed_path(subdirectory_, path).value_or(""));
  if (is_work_tree(AT_FDCWD, top_ + "/")) options_.listing = std::make_shared<GitListing>(top_);
}

Result<Selection> ProjectFiles::select_all() {
  if (GitListing* git = options_.listing.get()) {
    if (Status listed = git->wait(); !listed.ok()) return listed.error();
    // One path of the subdirectory stays, so that the walk enters the directories above it.
    const std::string inside = subdirectory_ + "/";
    git->remove_if([&, is_first = true](std::string_view path) mutable {
      return path.starts_with(inside) && !std::exchange(is_first, false);
    });
    if (git->paths().size() > max_project_files + 1) git->remove_untracked();
    // Only a .gplignore could bring more files back within the budget.
    const auto has_rules = [](std::string_view path) { return path.ends_with(".gplignore"); };
    if (git->paths().size() > max_project_files + 1 &&
        std::ranges::none_of(git->paths(), has_rules) &&
        ::access((top_ + "/.gplignore").c_str(), F_OK) != 0)
      return Error{Code::too_large, "the project has too many files"};
  }
  Result<Selection> files = select(top_, options_);
  if (files.ok() || !options_.listing || options_.listing->is_tracked_only()) return files;
  options_.listing->remove_untracked();
  return select_all();
}

std::vector<Ignored> ProjectFiles::list_rest() const {
  std::vector<Ignored> rest;
  const std::string directory = top_ + "/" + subdirectory_;
  for (std::size_t level = depth_of(subdirectory_); level > 0; --level) {
    SelectionOptions options;
    options.takes_nothing = true;
    options.project_levels = depth_of(subdirectory_) - level;
    const std::string parent(ancestor_of(directory, level));
    options.never = {std::string(ancestor_of(directory, level - 1).substr(parent.size() + 1))};
    for (Ignored& each : select(parent, options).value_or({}).ignored)
      rest.emplace_back(std::move(each)).path.insert(0, stored_path(level, "") + "/");
  }
  return rest;
}

Result<Selection> ProjectFiles::select_only(const std::vector<std::string>& paths) {
  GitListing* git = options_.listing.get();
  if (git == nullptr || !git->wait().ok()) return Selection();
  std::set<std::string, std::less<>> wanted = {".gitmodules"};
  for (const std::string& path : paths)
    if (!path.starts_with(subdirectory_ + "/")) wanted.insert(path);
  for (std::size_t level = depth_of(subdirectory_); level > 0; --level)
    for (const char* name : {".gitignore", ".gitattributes"})
      wanted.insert(placed_path(subdirectory_, stored_path(level, name)).value_or(""));
  git->remove_untracked();
  git->remove_if([&](std::string_view path) { return !wanted.contains(path); });
  if (git->paths().empty()) return Selection();
  Result<Selection> files = select(top_, options_);
  if (files.ok()) files.value().ignored.clear();
  return files;
}

}  // namespace gpl::artifact
