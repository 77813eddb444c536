#include "gpl/client/run_report.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <functional>
#include <string_view>
#include <utility>

#include "gpl/artifact/path_patterns.h"
#include "gpl/artifact/unnamed_environments.h"
#include "gpl/artifact/write_gate.h"
#include "gpl/client/download_paths.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"

namespace gpl::client {
namespace {

constexpr std::size_t max_named = 3;

std::string count(std::size_t number, const char* kind) {
  return std::to_string(number) + kind + (number == 1 ? " file" : " files");
}

using Bring = std::function<Result<artifact::Delivered>(const std::vector<artifact::Entry>&)>;

bool lacks_space(const artifact::Undelivered& failed) {
  return failed.reason.ends_with(posix::errno_text(ENOSPC));
}

/// A disk is full for a moment more often than for long, and what the job made is safe meanwhile.
void wait_for_space(artifact::Delivered& delivered, const Bring& bring, const Voice& voice) {
  constexpr int most_seconds = 30;
  for (int second = 0; second < most_seconds; ++second) {
    const auto first =
        std::partition(delivered.failed.begin(), delivered.failed.end(),
                       [](const artifact::Undelivered& each) { return !lacks_space(each); });
    std::vector<artifact::Entry> again;
    for (auto each = first; each != delivered.failed.end(); ++each) again.push_back(each->entry);
    if (again.empty()) return;
    if (second == 0)
      voice.say("the local disk is full. Waiting for space for the job's output files");
    ::sleep(1);
    Result<artifact::Delivered> more = bring(again);
    if (!more.ok()) return;
    delivered.failed.erase(first, delivered.failed.end());
    for (artifact::Entry& done : more.value().done) delivered.done.push_back(std::move(done));
    for (auto& file : more.value().withheld) delivered.withheld.push_back(std::move(file));
    for (auto& spared : more.value().spared) delivered.spared.push_back(std::move(spared));
    for (auto& path : more.value().moved_aside) delivered.moved_aside.push_back(std::move(path));
    for (artifact::Undelivered& failed : more.value().failed)
      delivered.failed.push_back(std::move(failed));
  }
}

/// Returns a directory for `--into` so deep that the patterns stay in a new one.
std::string separate_target(const std::set<std::string>& patterns, const std::string& selector) {
  std::size_t levels = 0;
  for (const std::string& pattern : patterns) levels = std::max(levels, split_level(pattern).level);
  std::string target = "job-" + selector;
  for (; levels > 0; --levels) target += "/_";
  return target;
}

/// Returns few patterns that cover the paths: their own, or their top directories, or their levels.
std::set<std::string> covering_patterns(const std::set<std::string>& paths) {
  constexpr std::size_t max_patterns = 12;
  std::set<std::string> files;
  std::set<std::string> directories;
  std::set<std::string> levels;
  for (const std::string& path : paths) {
    const auto [level, rest] = split_level(path);
    std::string escaped;
    for (const char c : rest) {
      if (c == '*' || c == '?' || c == '[' || c == '\\') escaped += '\\';
      escaped += c;
    }
    const std::string parents = relative_path(stored_path(level, "")) + "/";
    files.insert(parents + escaped);
    directories.insert(parents + escaped.substr(0, escaped.find('/')));
    levels.insert(parents + "**");
  }
  return files.size() <= max_patterns         ? files
         : directories.size() <= max_patterns ? directories
                                              : levels;
}

void report_withheld_above(const std::vector<artifact::Withheld>& files,
                           const std::string& selector, bool is_submitted_directory,
                           const Voice& voice) {
  using Cause = artifact::Withheld::Cause;
  std::set<std::string> paths;
  for (const artifact::Withheld& file : files)
    if (file.cause != Cause::git) paths.insert(file.pattern);
  if (paths.empty()) return;
  const std::set<std::string> patterns = covering_patterns(paths);
  // The advice must not change a repository, or write to places that it does not show.
  artifact::WriteGate gate(".");
  const bool is_in_place =
      is_submitted_directory && !patterns.begin()->ends_with("/**") &&
      std::ranges::all_of(paths, [&](const std::string& path) { return gate.allows(path); });
  std::vector<std::string> command = {"gpl", "get", selector};
  command.insert(command.end(), patterns.begin(), patterns.end());
  if (!is_in_place) command.insert(command.end(), {"--into", separate_target(patterns, selector)});
  const bool all_exist = std::ranges::count(files, Cause::outside, &artifact::Withheld::cause) == 0;
  voice.complain("left out " + printable(*paths.begin()) +
                 (paths.size() > 1 ? " and " + counted(paths.size() - 1, "other file") : "") +
                 (all_exist ? ", which would replace other content" : ", which would be written") +
                 " outside the target directory. " +
                 (is_in_place ? "To allow this" : "For a separate copy") +
                 ", run: " + printable(shell_words(command)));
}

std::vector<std::string> limit_on_terminal(std::vector<std::string> messages, const char* rest) {
  if (messages.size() <= max_named + 1 || ::isatty(STDERR_FILENO) == 0) return messages;
  messages[max_named] = std::to_string(messages.size() - max_named) + " more files " + rest;
  messages.resize(max_named + 1);
  return messages;
}

}  // namespace

Results bring_results(
    std::vector<artifact::Entry> made, const JobSpec& spec,
    const std::function<bool(const std::string&)>& selects,
    const std::function<Result<artifact::Delivered>(const std::vector<artifact::Entry>&)>& bring,
    const Voice& voice, const int& caught_signal) {
  Results results;
  std::vector<artifact::Entry> wanted;
  for (artifact::Entry& entry : made) entry.path = relative_path(entry.path);
  const artifact::UnnamedEnvironments environments(made, spec.outputs);
  results.environments = environments.roots();
  for (artifact::Entry& entry : made) {
    if (environments.contains(entry.path)) continue;
    const bool is_wanted = selects(entry.path);
    (is_wanted ? wanted : results.kept).push_back(std::move(entry));
  }
  if (wanted.empty()) return results;
  Result<artifact::Delivered> delivered = bring(wanted);
  if (!delivered.ok()) {
    voice.complain("cannot download the output files: " + delivered.error().message);
    results.complete = false;
    results.kept.insert(results.kept.end(), wanted.begin(), wanted.end());
    return results;
  }
  if (caught_signal == 0) wait_for_space(delivered.value(), bring, voice);
  std::vector<std::string> failures;
  for (artifact::Undelivered& failed : delivered.value().failed) {
    if (caught_signal == 0)
      failures.push_back("output file " + failed.entry.path + " " + failed.reason);
    results.complete = false;
    results.needs_follow_links = results.needs_follow_links || failed.is_behind_link;
    results.kept.push_back(std::move(failed.entry));
  }
  for (const std::string& message : limit_failures(std::move(failures))) voice.complain(message);
  std::vector<std::string> conflicts;
  for (const auto& [path, beside] : delivered.value().spared)
    conflicts.push_back(spared_words(path, beside));
  for (const std::string& message : limit_conflicts(std::move(conflicts))) voice.complain(message);
  report_moved_aside(delivered.value().moved_aside, voice);
  results.withheld = std::move(delivered.value().withheld);
  for (const artifact::Withheld& file : results.withheld) {
    results.kept.push_back(file.entry);
    if (file.cause != artifact::Withheld::Cause::git) results.complete = false;
  }
  results.brought = std::move(delivered.value().done);
  return results;
}

std::string count_kept(const std::vector<artifact::Entry>& files,
                       const std::vector<std::string>* staged) {
  if (staged == nullptr) return count(files.size(), "");
  const auto changed = static_cast<std::size_t>(
      std::count_if(files.begin(), files.end(), [&](const artifact::Entry& entry) {
        return std::binary_search(staged->begin(), staged->end(), stored_path(entry.path));
      }));
  const std::size_t fresh = files.size() - changed;
  if (changed == 0) return count(fresh, " new");
  if (fresh == 0) return count(changed, " changed");
  return std::to_string(fresh) + " new and " + count(changed, " changed");
}

std::string name_some(const std::vector<artifact::Entry>& files) {
  std::string names;
  const std::size_t named = std::min(files.size(), max_named);
  for (std::size_t i = 0; i < named; ++i) {
    if (i > 0) names += ", ";
    names += relative_path(files[i].path);
    if (files[i].type == artifact::EntryType::file) {
      names += " " + format_file_size(files[i].size_bytes);
    }
  }
  if (files.size() > named) names += ", and " + std::to_string(files.size() - named) + " more";
  return names;
}

artifact::Sparing sparing_of(JobId job, Instant taken_at) {
  return {taken_at, ".gpl-" + std::to_string(job.value)};
}

artifact::Sparing sparing_for_out(JobId job, const std::string& selector, Instant taken_at,
                                  bool follows_links, std::vector<std::string> own_patterns,
                                  std::vector<std::string> typed_patterns,
                                  const std::string& target) {
  artifact::Sparing sparing = sparing_of(job, taken_at);
  own_patterns = with_equivalent_patterns(std::move(own_patterns));
  if (std::ranges::any_of(own_patterns, is_above))
    sparing.parents.project_levels = project_levels_above(target);
  sparing.links = {follows_links, std::move(own_patterns),
                   "run 'gpl get " + selector + " --follow-links'"};
  sparing.gate.typed_patterns = std::move(typed_patterns);
  return sparing;
}

void report_withheld(const std::vector<artifact::Withheld>& files, const std::string& selector,
                     const Voice& voice, bool is_source, bool is_submitted_directory) {
  report_withheld_above(files, selector, is_submitted_directory, voice);
  std::set<std::string> paths;
  for (const artifact::Withheld& file : files)
    if (file.cause == artifact::Withheld::Cause::git) paths.insert(file.pattern);
  if (paths.empty()) return;
  std::set<std::string> patterns;
  for (const std::string& path : paths) {
    const bool is_abridged =
        paths.size() > max_named || path.find_first_of("*?[\\") != std::string::npos;
    const std::string any_git = relative_path(stored_path(split_level(path).level, "**/.git"));
    patterns.insert(is_abridged && artifact::PathPatterns({any_git}).matches(path)
                        ? any_git
                        : pattern_argument(path));
  }
  std::vector<std::string> command = {"gpl", "get", selector};
  if (is_source) command.emplace_back("--source");
  command.insert(command.end(), patterns.begin(), patterns.end());
  command.insert(command.end(), {"--into", separate_target(patterns, selector)});
  voice.complain("left out " + printable(*paths.begin()) +
                 (paths.size() > 1 ? " and " + counted(paths.size() - 1, "other path") : "") +
                 ", which would change a git repository or could make git run programs. For a "
                 "separate copy, run: " +
                 printable(shell_words(command)));
}

void report_environments(const std::set<std::string>& roots, const std::string& selector,
                         const Voice& voice) {
  if (roots.empty()) return;
  const std::string& first = *roots.begin();
  voice.say("the job built the environment " + printable(first) +
            (roots.size() > 1 ? " and " + counted(roots.size() - 1, "other environment") : "") +
            ". An environment is downloaded only if you name it: " +
            printable(shell_words({"gpl", "get", selector, pattern_argument(first)})));
}

void report_moved_aside(const std::vector<std::string>& paths, const Voice& voice) {
  std::vector<std::string> messages;
  messages.reserve(paths.size());
  for (const std::string& path : paths)
    messages.push_back("renamed your " + printable(path.substr(0, path.rfind(".gpl-"))) + " to " +
                       printable(path) + ", because the job is not known to have received it");
  for (const std::string& message : limit_on_terminal(
           std::move(messages), "were renamed. To list them, run: find . -name '*.gpl-*-local*'"))
    voice.complain(message);
}

std::string spared_words(const std::string& path, const std::string& beside) {
  return path +
         " changed locally after the job was submitted, and was not overwritten. The job's version "
         "is " +
         beside;
}

std::vector<std::string> limit_failures(std::vector<std::string> messages) {
  return limit_on_terminal(std::move(messages),
                           "were not downloaded. To list them, run: gpl get JOB 2>&1 | less");
}

std::vector<std::string> limit_conflicts(std::vector<std::string> messages) {
  return limit_on_terminal(
      std::move(messages),
      "were not overwritten. To list the job's versions, run: find . -name '*.gpl-*'");
}

}  // namespace gpl::client
