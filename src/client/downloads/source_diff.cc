#include "gpl/client/source_diff.h"

#include <sys/wait.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "gpl/artifact/git_listing.h"
#include "gpl/attempt/attachments.h"
#include "gpl/attempt/temp_folder.h"
#include "gpl/client/download_paths.h"
#include "gpl/client/job_source.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/spawn.h"

namespace gpl::client {
namespace {

constexpr std::uint64_t max_diffed_file_bytes = std::uint64_t{8} << 20U;
constexpr std::uint64_t max_diffed_bytes = std::uint64_t{128} << 20U;

/// A path's file in each of the two jobs, or null.
using FilePair = std::array<const wire::ResultFile*, 2>;
using FilePairs = std::map<std::string, FilePair>;

/// A batch script and packages from outside the directory are code too.
bool is_job_code(const JobSource& source, const std::string& path) {
  return source.addition_at(path).empty() || path == attempt::script_path ||
         path.starts_with(".gpl/sources/") || path.starts_with(".gpl/path/");
}

FilePairs changed_code(const std::vector<JobSource>& sources) {
  FilePairs pairs;
  for (std::size_t side = 0; side < 2; ++side)
    for (const wire::ResultFile& file : sources[side].files.listed())
      if (*file.stored && is_job_code(sources[side], file.path))
        pairs[relative_path(file.path)][side] = &file;
  std::erase_if(pairs, [](const auto& each) {
    const auto [one, other] = each.second;
    return one != nullptr && other != nullptr && one->is_link == other->is_link &&
           ((one->mode ^ other->mode) & S_IXUSR) == 0 &&
           one->stored->value().content == other->stored->value().content;
  });
  return pairs;
}

/// Whether the path is in a top-level directory with a name such as 07_lr=0.1.
bool is_in_task_directory(const std::string& path) {
  TextCursor cursor(split_level(path).rest);
  return !cursor.take_while(is_digit).empty() && cursor.take('_') &&
         cursor.take_while([](char c) { return c != '/'; }).find('=') != std::string_view::npos &&
         cursor.take('/');
}

/// The downloaded results of a grid are submitted with the next job, and would bury the changes
/// to its code. Removes them, and returns a line about them.
std::string drop_grid_results(FilePairs& pairs) {
  const auto is_result = [](const auto& each) { return is_in_task_directory(each.first); };
  const auto first = std::ranges::find_if(pairs, is_result);
  if (first == pairs.end()) return "";
  const std::string example = printable(first->first);
  return "Not shown: " + counted(std::erase_if(pairs, is_result), "changed file") +
         " in the result directories of grids, such as " + example + "\n";
}

/// Removes the files that exceed the limits, largest first, and returns a line about each.
std::string drop_large_pairs(FilePairs& pairs) {
  std::multimap<std::uint64_t, std::string> by_size;
  const auto bytes_of = [](const wire::ResultFile* file) {
    return file != nullptr ? file->size_bytes : 0;
  };
  const auto format = [](const wire::ResultFile* file) {
    return file != nullptr ? format_file_size(file->size_bytes) : "absent";
  };
  for (const auto& [path, pair] : pairs)
    by_size.emplace(std::max(bytes_of(pair[0]), bytes_of(pair[1])), path);
  std::string notes;
  std::uint64_t total = 0;
  for (const auto& [bytes, path] : by_size) {
    total += bytes;
    if (bytes <= max_diffed_file_bytes && total <= max_diffed_bytes) continue;
    const FilePair pair = pairs.extract(path).mapped();
    notes += "File " + printable(path) + " differs, and is too large to show (" + format(pair[0]) +
             ", then " + format(pair[1]) + ")\n";
  }
  return notes;
}

Status download_side(JobFiles& files, const FilePairs& pairs, std::size_t side,
                     const std::string& directory) {
  if (Status made = posix::make_folders(directory, 0700); !made.ok()) return made;
  std::vector<artifact::Entry> wanted;
  for (const auto& [path, pair] : pairs)
    if (pair[side] != nullptr) wanted.emplace_back().path = path;
  const Result<artifact::Delivered> delivered = files.bring(wanted, directory);
  if (!delivered.ok()) return delivered.error();
  if (delivered.value().failed.empty()) return success();
  const artifact::Undelivered& first = delivered.value().failed.front();
  return Error{Code::io, "cannot compare the sources: " + first.entry.path + " " + first.reason};
}

Result<std::string> run_diff(const std::string& directory, const std::string& from,
                             const std::string& to) {
  posix::Command command = artifact::git_command(
      directory, {"-c", "core.quotePath=false", "diff", "--no-index", "--no-prefix", "--no-color",
                  "--no-ext-diff", "--no-textconv", "--", from, to});
  // A job's .gitattributes must not select a filter program from any configuration.
  command.environment.insert(
      command.environment.begin(),
      {"GIT_DIR=/dev/null", "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_NOSYSTEM=1"});
  posix::ToolRun git(command);
  Result<std::string> text = artifact::answer_of(git);
  if (text.ok() && !text.value().empty()) return text;
  command.argv = {"diff", "-ruN", "--no-dereference", from, to};
  posix::ToolRun diff(command);
  if (diff.failure() != 0)
    return posix::io_error("comparing sources needs git or diff. Cannot run diff", diff.failure());
  if (int status = diff.wait_for_status(); WIFEXITED(status) && WEXITSTATUS(status) <= 1)
    return diff.out();
  return Error{Code::io, "diff failed: " + std::string(trimmed(diff.err()))};
}

/// Keeps tabs and line ends, so that the diff of ordinary text still applies as a patch.
std::string printable_diff(std::string_view text) {
  std::string safe;
  while (!text.empty()) {
    const std::size_t end = std::min(text.find_first_of("\t\n"), text.size());
    const std::size_t kept = end > 0 && text.substr(end - 1, 2) == "\r\n" ? end - 1 : end;
    safe += printable(text.substr(0, kept));
    safe += text.substr(kept, end + 1 - kept);
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return safe;
}

}  // namespace

Result<std::string> diff_sources(Session& session, JobId from, JobId to) {
  std::vector<JobSource> sources;
  std::vector<std::string> names;
  for (const JobId job : {from, to}) {
    Result<JobSource> source = list_source(session, job);
    if (!source.ok()) return std::move(source).error();
    sources.push_back(std::move(source).value());
    names.push_back("job-" + std::to_string(job.value));
  }
  FilePairs pairs = changed_code(sources);
  std::string notes = drop_grid_results(pairs);
  notes += drop_large_pairs(pairs);
  if (pairs.empty()) return notes;
  const auto temporary = attempt::TempFolder::make_at(attempt::TempFolder::plan());
  if (!temporary.ok()) return temporary.error();
  const std::string& directory = temporary.value().path();
  for (std::size_t side = 0; side < 2; ++side)
    if (Status done =
            download_side(sources[side].files, pairs, side, directory + "/" + names[side]);
        !done.ok())
      return std::move(done).error();
  Result<std::string> text = run_diff(directory, names[0], names[1]);
  if (!text.ok()) return text;
  std::set<std::string> parents;
  for (const auto& [path, pair] : pairs)
    if (is_above(path)) parents.insert(stored_path(split_level(path).level, ""));
  for (const std::string& parent : parents)
    for (const std::string& name : names)
      rewrite_path(text.value(), name + "/" + enclosed_path(parent) + "/",
                   name + "/" + relative_path(parent) + "/");
  // Unlike git, diff shows neither modes nor new empty files.
  if (text.value().empty())
    for (const auto& [path, pair] : pairs) notes += "File " + printable(path) + " differs\n";
  return printable_diff(text.value()) + notes;
}

}  // namespace gpl::client
