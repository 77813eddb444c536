#include "gpl/client/left_behind.h"

#include <algorithm>
#include <filesystem>

#include "client/environments/python_files.h"
#include "gpl/client/caller_state.h"
#include "gpl/client/job_choice.h"
#include "gpl/client/job_log.h"
#include "gpl/client/project_layout.h"
#include "gpl/client/python_hints.h"
#include "gpl/client/taken_files.h"
#include "gpl/client/upload_check.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

namespace fs = std::filesystem;

bool says_missing(std::string_view line) {
  const std::string lower = to_lower(line);
  const auto signs = {"no such",   "not found", "notfound",    "not exist", "n't exist",
                      "no module", "cannot",    "can't",       "could not", "couldn't",
                      "unable",    "missing",   "nonexistent", "failed to"};
  return std::any_of(signs.begin(), signs.end(),
                     [&](const char* sign) { return lower.find(sign) != lower.npos; });
}

/// What may be a path: all between quotes, and words.
std::vector<std::string> names_in_line(std::string_view line) {
  std::vector<std::string> names;
  for (const std::string_view ends : {"'\"`", ":", " \t\r'\"`:,;()[]<>="}) {
    for (std::string_view rest = line; !rest.empty();) {
      const std::size_t end = std::min(rest.find_first_of(ends), rest.size());
      std::string_view name = trimmed(rest.substr(0, end));
      while (name.ends_with('.')) name.remove_suffix(1);
      if (!name.empty()) names.emplace_back(name);
      if (line.find("No module named") != line.npos) names.push_back(std::string(name) + ".py");
      rest.remove_prefix(std::min(end + 1, rest.size()));
    }
  }
  return names;
}

/// Relative paths that are there below `source`, those of the last line first.
std::vector<std::string> paths_named(std::string_view words, const std::string& source) {
  std::vector<std::string> paths;
  const std::vector<std::string_view> lines = split(words, '\n');
  for (auto line = lines.rbegin(); line != lines.rend(); ++line) {
    const bool is_missing = says_missing(*line);
    for (std::string name : names_in_line(*line)) {
      if (!is_missing && name.find_first_of("/.") == name.npos) continue;
      if (const std::string home = path_at_home(name, source); !home.empty())
        name = fs::path(home).lexically_normal().lexically_relative(source);
      name = fs::path(name).lexically_normal();
      if (name.ends_with('/')) name.pop_back();
      std::error_code none;
      // What was to be written needs its folder.
      if (is_missing && !fs::exists(fs::path(source) / name, none))
        name = fs::path(name).parent_path();
      if (!split_level(name).rest.empty() && !name.starts_with('/') &&
          (is_missing || !name.starts_with("..")) && fs::exists(fs::path(source) / name, none))
        paths.push_back(std::move(name));
    }
  }
  return paths;
}

/// The absolute paths in lines that report something missing, those of the last line first.
std::vector<std::string> missing_absolute_paths(std::string_view words) {
  std::vector<std::string> paths;
  const std::vector<std::string_view> lines = split(words, '\n');
  for (auto line = lines.rbegin(); line != lines.rend(); ++line) {
    // Hugging Face takes a missing directory for the name of a repository.
    if (!says_missing(*line) && line->find("Repo id must") == std::string_view::npos) continue;
    for (const std::string& name : names_in_line(*line))
      if (name.starts_with('/')) paths.push_back(fs::path(name).lexically_normal());
  }
  return paths;
}

std::string placed_elsewhere(std::string_view words, const std::string& source,
                             const std::vector<DataWish>& data,
                             const artifact::Selection& selection) {
  for (std::string path : missing_absolute_paths(words)) {
    if (path.ends_with('/')) path.pop_back();
    std::error_code none;
    if (!fs::exists(path, none)) continue;
    for (const DataWish& wish : data) {
      if (!wish.job.empty() || wish.name == ContainerImage::staged_path) continue;
      const std::string origin = fs::weakly_canonical(fs::path(source) / wish.path, none);
      if (const auto below = path_inside(origin, fs::weakly_canonical(path, none)))
        return path + " is a path on this machine. --data placed it at " +
               shell_words({relative_path(wish.name) + *below}) +
               " in the job's directory, so use that relative path";
    }
    const std::string stored = stored_path_at(source, path);
    if (std::ranges::binary_search(selection.entries, stored, {}, &artifact::Entry::path))
      return path +
             " is a path on this machine. The job runs in a copy of this directory, so use " +
             "the relative path " + shell_words({relative_path(stored)});
  }
  return "";
}

std::string size_words(const fs::path& path) {
  constexpr int most_counted = 100'000;
  std::error_code none;
  if (fs::is_regular_file(path, none)) return format_file_size(fs::file_size(path, none));
  std::uint64_t bytes = 0;
  int counted = 0;
  for (fs::recursive_directory_iterator
           at(path, fs::directory_options::skip_permission_denied, none),
       end;
       at != end; at.increment(none)) {
    if (++counted > most_counted) return "over " + format_file_size(bytes);
    if (const std::uint64_t size = at->file_size(none); !none) bytes += size;
  }
  return format_file_size(bytes);
}

std::string format_ignored_hint(const fs::path& source, const artifact::Ignored& left) {
  const std::string path = relative_path(left.path);
  return path + (left.is_folder ? "/" : "") + " was not copied to the job (" +
         size_words(source / path) + ", ignored by " + left.rule + "). Add it with --stage " +
         shell_words({path}) + ", or with --data " +
         shell_words({path.find('/') != std::string::npos ? path + "=" + path : path}) +
         " to cache it for later runs";
}

std::string format_parent_hint(const fs::path& source, const std::string& stored,
                               const JobSpec& spec) {
  const std::string path = relative_path(stored);
  return path + " was not copied to the job (" + size_words(source / path) +
         ", outside the current directory). " +
         (*spec.layout ? "Add it with --stage " + shell_words({path})
                       : "Run from a parent directory");
}

}  // namespace

std::string left_behind(std::string_view last_words, const std::string& source,
                        const artifact::Selection& selection, const std::vector<DataWish>& data,
                        const JobDescription& job) {
  const bool same_path = *job.requirement.same_path;
  std::string words(last_words);
  // With --same-path, the job reports the paths of this machine.
  if (same_path)
    for (const std::string& path : missing_absolute_paths(last_words))
      if (path_inside(project_top(source), path))
        words += "\nmissing: '" + fs::path(path).lexically_relative(source).string() + "'";
  for (const std::string& named : paths_named(words, source)) {
    const std::string path = staged_path_of(source, named);
    if (path.empty() ||
        std::ranges::binary_search(selection.entries, path, {}, &artifact::Entry::path))
      continue;
    const auto covers = [&](const std::string& top) { return (path + "/").starts_with(top + "/"); };
    if (std::ranges::any_of(data, covers, &DataWish::name) ||
        std::ranges::any_of(selection.notes, covers, &artifact::Note::path))
      continue;
    const auto left = std::ranges::find_if(selection.ignored, covers, &artifact::Ignored::path);
    if (left != selection.ignored.end()) return format_ignored_hint(source, *left);
    if (is_above(path)) return format_parent_hint(source, path, job.spec);
  }
  return same_path ? "" : placed_elsewhere(last_words, source, data, selection);
}

void say_left_behind(Session& session, JobId id, const Voice& voice) {
  if (voice.is_quiet() || !session.connected()) return;
  const auto jobs = list_jobs(session, ask_about(id).queries, true);
  if (!jobs.ok() || jobs.value().empty()) return;
  const wire::JobSummary& job = jobs.value().front();
  std::error_code none;
  if (job.failed == 0 || !job.description) return;
  const JobSpec& spec = job.description->spec;
  if (job.outcome && std::holds_alternative<Lost>(*job.outcome)) return;
  if (const std::string withheld = format_withheld(spec); !withheld.empty())
    voice.say("the job did not get " + withheld);
  if (spec.folder != fs::current_path(none)) return;
  std::optional<TaskRange> task;
  if (!job.failed_tasks.empty())
    task = {job.failed_tasks.front().first, job.failed_tasks.front().first};
  const auto* not_begun = job.outcome ? std::get_if<FailedToStart>(&*job.outcome) : nullptr;
  const std::string words =
      not_begun != nullptr ? not_begun->message : last_output(session, id, task, last_words_bytes);
  if (const std::string hint = python_failure_hint(words, spec); !hint.empty())
    return voice.say(hint);
  if (spec.staging == StagingMode::none) return;
  if (paths_named(words, spec.folder).empty() && missing_absolute_paths(words).empty()) return;
  Result<artifact::Selection> selection = select_files(spec, spec.folder, nullptr, Voice(true));
  if (!selection.ok()) return;
  std::vector<DataWish> data;
  for (const std::string& text : spec.data)
    if (const Result<DataWish> wish = parse_data(text); wish.ok()) data.push_back(wish.value());
  for (const DataWish& wish : data) (void)add_data(selection.value(), wish.path, wish.name);
  if (const std::string line =
          left_behind(words, spec.folder, selection.value(), data, *job.description);
      !line.empty())
    voice.say(line);
}

}  // namespace gpl::client
