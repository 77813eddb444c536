#include "gpl/client/run_report.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <functional>
#include <string_view>
#include <utility>

#include "gpl/artifact/path_patterns.h"
#include "gpl/artifact/unnamed_environments.h"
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
    for (artifact::Undelivered& failed : more.value().failed)
      delivered.failed.push_back(std::move(failed));
  }
}

}  // namespace

bool matches_any(const std::vector<std::string>& patterns, const std::string& path) {
  return artifact::PathPatterns(patterns).matches(path);
}

Results bring_results(
    std::vector<artifact::Entry> made, const JobSpec& spec,
    const std::function<Result<artifact::Delivered>(const std::vector<artifact::Entry>&)>& bring,
    const Voice& voice, bool failed_to_start) {
  Results results;
  std::vector<artifact::Entry> wanted;
  const artifact::UnnamedEnvironments environments(made, spec.outputs);
  results.environments = environments.roots();
  for (artifact::Entry& entry : made) {
    if (environments.contains(entry.path)) continue;
    const bool named = matches_any(spec.outputs, entry.path);
    (named ? wanted : results.kept).push_back(std::move(entry));
  }
  for (const std::string& pattern : spec.outputs) {
    const bool found = std::any_of(wanted.begin(), wanted.end(), [&](const artifact::Entry& entry) {
      return matches_any({pattern}, entry.path);
    });
    if (!found && !failed_to_start && !(spec.calls && is_value_path(pattern)))
      voice.say("--out '" + pattern + "' matches no new or changed file");
  }
  if (wanted.empty()) return results;
  Result<artifact::Delivered> delivered = bring(wanted);
  if (!delivered.ok()) {
    voice.complain("cannot download the output files: " + delivered.error().message);
    results.complete = false;
    results.kept.insert(results.kept.end(), wanted.begin(), wanted.end());
    return results;
  }
  wait_for_space(delivered.value(), bring, voice);
  for (artifact::Undelivered& failed : delivered.value().failed) {
    voice.complain("output file " + failed.entry.path + " " + failed.reason);
    results.complete = false;
    results.needs_follow_links = results.needs_follow_links || failed.is_behind_link;
    results.kept.push_back(std::move(failed.entry));
  }
  for (const auto& [path, beside] : delivered.value().spared)
    voice.complain(spared_words(path, beside));
  results.withheld = std::move(delivered.value().withheld);
  for (const artifact::Withheld& file : results.withheld) results.kept.push_back(file.entry);
  results.brought = std::move(delivered.value().done);
  return results;
}

std::string count_kept(const std::vector<artifact::Entry>& files,
                       const std::vector<std::string>* staged) {
  if (staged == nullptr) return count(files.size(), "");
  const auto changed = static_cast<std::size_t>(
      std::count_if(files.begin(), files.end(), [&](const artifact::Entry& entry) {
        return std::binary_search(staged->begin(), staged->end(), entry.path);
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
    names += files[i].path;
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
                                  std::vector<std::string> typed_patterns) {
  artifact::Sparing sparing = sparing_of(job, taken_at);
  sparing.links = {follows_links, std::move(own_patterns),
                   "run 'gpl get " + selector + " --follow-links'"};
  sparing.gate.typed_patterns = std::move(typed_patterns);
  return sparing;
}

void report_withheld(const std::vector<artifact::Withheld>& files, const std::string& selector,
                     const Voice& voice, bool is_source) {
  if (files.empty()) return;
  std::set<std::string> paths;
  for (const artifact::Withheld& file : files) paths.insert(file.pattern);
  std::set<std::string> patterns;
  for (const std::string& path : paths) {
    const bool is_abridged =
        paths.size() > max_named || path.find_first_of("*?[\\") != std::string::npos;
    patterns.insert(is_abridged && matches_any({"**/.git"}, path) ? "**/.git" : "./" + path);
  }
  std::vector<std::string> command = {"gpl", "get", selector};
  if (is_source) command.emplace_back("--source");
  command.insert(command.end(), patterns.begin(), patterns.end());
  command.insert(command.end(), {"--into", "job-" + selector});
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
            printable(shell_words({"gpl", "get", selector, "./" + first})));
}

std::string spared_words(const std::string& path, const std::string& beside) {
  return path +
         " changed locally after the job was submitted, and was not overwritten. The job's version "
         "is " +
         beside;
}

}  // namespace gpl::client
