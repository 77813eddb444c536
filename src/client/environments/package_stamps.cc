#include "client/environments/package_stamps.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <set>

#include "gpl/artifact/git_listing.h"
#include "gpl/artifact/path_patterns.h"
#include "gpl/artifact/selection.h"
#include "gpl/core/text.h"
#include "gpl/probe/toml_table.h"

namespace gpl::client {
namespace {

/// A build in the private queue writes these.
bool is_build_product(const std::string& path) {
  return path.starts_with("build/") || path.find(".egg-info/") != std::string::npos ||
         path.ends_with(".pyc");
}

std::string file_stamp(const std::string& path, std::uint64_t size_bytes, std::int64_t mtime) {
  return path + " " + std::to_string(size_bytes) + " " + std::to_string(mtime) + "\n";
}

/// Replaces each glob with alternatives, as in "*.{c,h}", by one glob for each of them.
std::vector<std::string> expand_alternatives(std::vector<std::string> globs) {
  constexpr std::size_t max_globs = 1024;
  std::vector<std::string> expanded;
  while (!globs.empty() && expanded.size() < max_globs) {
    const std::string glob = std::move(globs.back());
    globs.pop_back();
    const std::size_t close = glob.find('}');
    const std::size_t open = close != glob.npos ? glob.rfind('{', close) : glob.npos;
    if (open == glob.npos)
      expanded.push_back(glob.starts_with("./") ? glob.substr(2) : glob);
    else
      for (const std::string_view each :
           split(std::string_view(glob).substr(open + 1, close - open - 1), ','))
        globs.push_back(glob.substr(0, open).append(each).append(glob, close + 1));
  }
  return expanded;
}

/// The files whose change makes uv build an editable package again, relative to it. They may be
/// outside it, or ignored by git. A wildcard does not enter hidden directories, such as .venv.
std::set<std::string> cache_key_files(const std::filesystem::path& directory,
                                      const probe::TomlTable& uv) {
  namespace fs = std::filesystem;
  std::set<std::string> files;
  for (const std::string& glob : expand_alternatives(uv.strings_or_fields("cache-keys", "file"))) {
    std::error_code failure;
    const std::size_t wildcard = glob.find_first_of("*?[");
    if (wildcard == glob.npos) {
      if (fs::is_regular_file(directory / glob, failure)) files.insert(glob);
      continue;
    }
    const std::string prefix = glob.substr(0, glob.rfind('/', wildcard) + 1);
    const artifact::PathPatterns rest({glob.substr(prefix.size())});
    const fs::path root = directory / prefix;
    const bool is_recursive = glob.find("**") != glob.npos;
    const auto max_depth = std::ranges::count(glob.substr(prefix.size()), '/');
    for (fs::recursive_directory_iterator at(root, fs::directory_options::skip_permission_denied,
                                             failure);
         !failure && at != fs::end(at); at.increment(failure)) {
      if (at->path().filename().native().starts_with('.') ||
          (!is_recursive && at.depth() >= max_depth))
        at.disable_recursion_pending();
      const std::string path = at->path().native().substr(root.native().size());
      if (std::error_code vanished;
          rest.matches(path) && at->is_regular_file(vanished) && !is_build_product(prefix + path))
        files.insert(prefix + path);
    }
  }
  return files;
}

}  // namespace

std::string editable_stamps(const std::filesystem::path& directory, const JobSpec& spec) {
  std::string stamps;
  for (const char* name : {"pyproject.toml", "setup.py", "setup.cfg"})
    stamps += probe::read_toml_file(directory / name).value_or("");
  const auto manifest = probe::TomlTable::parse(
      probe::read_toml_file(directory / "pyproject.toml").value_or(""), "pyproject.toml");
  const auto uv = manifest.ok() ? manifest.value().subtable({"tool", "uv"}) : std::nullopt;
  if (!uv) return stamps;
  for (const std::string& path : cache_key_files(directory, *uv)) {
    std::error_code vanished;
    const auto written_at = std::filesystem::last_write_time(directory / path, vanished);
    stamps += file_stamp(
        path, std::filesystem::file_size(directory / path, vanished),
        std::chrono::duration_cast<std::chrono::nanoseconds>(written_at.time_since_epoch())
            .count());
  }
  const std::vector<std::string> variables = uv->strings_or_fields("cache-keys", "env");
  for (const auto& [name, value] : spec.env)
    if (std::ranges::count(variables, name) > 0)
      stamps.append(name).append("=").append(value).append("\n");
  // A build in the private queue inherits them.
  for (const std::string& name : variables)
    if (const char* value = std::getenv(name.c_str()))
      stamps.append(name).append(":").append(value).append("\n");
  if (uv->lists_table_with("cache-keys", "git")) {
    posix::ToolRun git(
        artifact::git_command(directory, {"describe", "--tags", "--always", "--long"}));
    stamps += artifact::answer_of(git).value_or("");
  }
  return stamps;
}

Result<std::string> source_stamps(const std::filesystem::path& directory) {
  const Result<artifact::Selection> files = artifact::select(directory, {});
  if (!files.ok()) return files.error();
  std::string stamps;
  for (const artifact::Entry& file : files.value().entries)
    if (file.type == artifact::EntryType::file && !is_build_product(file.path))
      stamps += file_stamp(file.path, file.size_bytes, file.mtime_ns);
  return stamps;
}

}  // namespace gpl::client
