#include "gpl/client/download_paths.h"

#include <filesystem>

#include "gpl/artifact/path_patterns.h"
#include "gpl/client/project_layout.h"
#include "gpl/client/project_notes.h"
#include "gpl/client/taken_files.h"
#include "gpl/client/upload_check.h"
#include "gpl/core/job_paths.h"
#include "gpl/probe/machine.h"

namespace gpl::client {

std::size_t project_levels_above(const std::string& directory) {
  std::error_code failure;
  const std::string real = std::filesystem::canonical(directory, failure);
  if (failure) return 0;
  return find_project_levels(real);
}

std::vector<std::string> with_equivalent_patterns(std::vector<std::string> patterns) {
  const std::string here = probe::working_folder();
  const auto add = [&](std::string_view pattern) {
    const std::string relative = pattern.empty() ? "." : relative_path(pattern);
    if (std::ranges::count(patterns, relative) == 0) patterns.push_back(relative);
  };
  const std::vector<std::string> given = patterns;
  for (const std::string& pattern : given) {
    std::error_code missing;
    const std::string real = stored_path_at(
        here,
        std::filesystem::weakly_canonical(here + "/" + relative_path(pattern), missing).native());
    if (!missing && real != stored_path(pattern) && is_above(real) &&
        split_level(real).level <= find_project_levels(here))
      add(real);
  }
  for (std::size_t next = 0; next < patterns.size();) {
    const std::string pattern = patterns[next++];
    const auto [level, rest] = split_level(pattern);
    if (level == 0 || rest.empty() || level > depth_of(here)) continue;
    const std::string first(rest.substr(0, rest.find('/')));
    const std::string_view after = rest.substr(std::min(first.size() + 1, rest.size()));
    if (first == "**" && !after.empty()) add(stored_path(level, after));
    if (artifact::PathPatterns({first}).matches(
            std::filesystem::path(ancestor_of(here, level - 1)).filename()))
      add(stored_path(level - 1, first == "**" ? rest : after));
  }
  return patterns;
}

std::vector<std::string> normalize_typed_patterns(std::vector<std::string> patterns) {
  for (std::string& pattern : patterns) {
    pattern = std::filesystem::path(pattern).lexically_normal();
    if (pattern.starts_with('/')) pattern = relative_path(job_path_of(pattern));
  }
  return with_equivalent_patterns(std::move(patterns));
}

std::set<std::string> read_parent_downloads() {
  const std::string note = read_note(probe::working_folder(), "parent downloads");
  const std::vector<std::string_view> stamps = split(note, '\n');
  return {stamps.begin(), stamps.end()};
}

void record_parent_downloads(const std::vector<artifact::Entry>& files) {
  constexpr std::size_t max_note_bytes = std::size_t{4} << 20U;
  std::string note;
  for (const artifact::Entry& file : files)
    if (struct stat status{}; file.path.starts_with("../") &&
                              ::lstat(file.path.c_str(), &status) == 0 &&
                              (S_ISLNK(status.st_mode) || posix::mtime_ns(status) == file.mtime_ns))
      note += artifact::download_stamp(status) + "\n";
  if (note.empty()) return;
  const std::string here = probe::working_folder();
  note += read_note(here, "parent downloads");
  write_note(here, "parent downloads", note.substr(0, max_note_bytes));
}

std::string pattern_argument(const std::string& path) {
  return is_above(path) ? relative_path(path) : "./" + path;
}

void rewrite_path(std::string& text, const std::string& path, const std::string& shown) {
  for (std::size_t at = text.find(path); at != std::string::npos;
       at = text.find(path, at + shown.size()))
    text.replace(at, path.size(), shown);
}

}  // namespace gpl::client
