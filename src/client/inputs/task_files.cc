#include "client/inputs/task_files.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>

#include "gpl/artifact/path_patterns.h"
#include "gpl/artifact/placed_entries.h"
#include "gpl/attempt/task_lines.h"
#include "gpl/client/fetch_attachment.h"
#include "gpl/client/job_words.h"
#include "gpl/core/job_paths.h"

namespace gpl::client {
namespace {

/// The target of a link may be another task's file.
void replace_link_by_target(artifact::Entry& link, const std::vector<artifact::Entry>& entries,
                            const std::string& source) {
  std::error_code broken;
  const std::string real =
      std::filesystem::canonical(source + "/" + relative_path(link.path), broken);
  const std::string stored = broken ? "" : stored_path_at(source, real);
  const auto target = std::ranges::lower_bound(entries, stored, {}, &artifact::Entry::path);
  if (target == entries.end() || target->path != stored ||
      target->type != artifact::EntryType::file)
    return;
  std::string path = std::move(link.path);
  link = *target;
  link.path = std::move(path);
  if (link.source.empty()) link.source = real;
}

}  // namespace

Result<std::vector<std::string>> stage_task_files(SubmissionRequest& request) {
  JobDescription& job = request.job;
  const auto lines = request.attachments.find(attempt::lines_path);
  if (*job.line_use == LineUse::argument || lines == request.attachments.end() ||
      job.spec.staging == StagingMode::none)
    return std::vector<std::string>();
  const std::vector<TaskRange> tasks = tasks_among(job.shape, tasks_of(job.shape));
  std::vector<std::string> paths;
  auto range = tasks.begin();
  for (TaskId task; const auto line = attempt::line_at(lines->second, task.value); ++task.value) {
    if (*job.line_use != LineUse::file) break;
    if (range != tasks.end() && range->last < task) ++range;
    if (range != tasks.end() && range->contains(task))
      paths.emplace_back(*line);
    else
      request.unstaged.push_back(stored_path(*line));
  }
  for (const std::string& path : paths)
    if (std::error_code error;
        !request.skips_directory && !std::filesystem::exists(std::filesystem::symlink_status(
                                        std::filesystem::path(request.source) / path, error)))
      return Error{Code::invalid, "--each-file: " + in_quotes(path) +
                                      " no longer exists. Restore it, or rerun with --as-it-was"};
  if (request.project_chose_task_files)
    for (const std::string& path : paths)
      request.consent.paths[std::filesystem::path(request.source) / path] =
          UploadConsent::Namer::project;
  // An --out is no permission to upload from outside the current directory.
  for (const std::string& path : request.skipped_outputs)
    if (std::error_code gone;
        is_at_or_below(std::filesystem::canonical(path, gone).native(), request.source))
      paths.push_back(path);
  job.spec.stage.insert(job.spec.stage.begin(), paths.begin(), paths.end());
  for (std::string& path : paths) path = stored_path(path);
  std::ranges::sort(paths);
  return paths;
}

void add_shared_output_directories(std::vector<artifact::Entry>& entries, const JobSpec& spec) {
  std::set<std::string> directories;
  for (const std::string& output : spec.outputs) {
    const artifact::PathPatterns pattern({output});
    if (output.find('*') == output.npos || pattern.literal_paths().empty()) continue;
    std::set<std::string> absent;
    for (std::string path = stored_path(pattern.literal_paths().front()); lies_in_a_folder(path);
         path.resize(ancestor_of(path, 1).size())) {
      const auto at = std::ranges::lower_bound(entries, path, {}, &artifact::Entry::path);
      if (at == entries.end() || at->path != path)
        absent.insert(path);
      else if (at->type != artifact::EntryType::directory)
        absent.clear();
    }
    directories.merge(absent);
  }
  artifact::add_directories(entries, directories);
}

std::vector<artifact::Entry> extract_task_files(std::vector<artifact::Entry>& entries,
                                                const std::vector<std::string>& paths,
                                                const SubmissionRequest& request) {
  std::set<std::string_view> parents;
  for (const std::string& path : paths)
    for (std::string_view above = ancestor_of(path, 1);
         !above.empty() && parents.insert(above).second;)
      above = ancestor_of(above, 1);
  const auto is_of_task = [&](const artifact::Entry& entry) {
    std::string_view path = entry.path;
    while (!path.empty() && !std::ranges::binary_search(paths, path, std::less<>()))
      path = ancestor_of(path, 1);
    return !path.empty();
  };
  std::vector<artifact::Entry> files;
  for (const artifact::Entry& entry : entries) {
    if (!is_of_task(entry) && !parents.contains(entry.path)) continue;
    if (files.emplace_back(entry).type == artifact::EntryType::symlink)
      replace_link_by_target(files.back(), entries, request.source);
  }
  std::erase_if(entries, is_of_task);
  const std::set<std::string_view> all_parents = parents;
  // Otherwise each task of cases/*/input would get a directory for every other one.
  for (const artifact::Entry& entry : entries)
    if (entry.type != artifact::EntryType::directory || !all_parents.contains(entry.path))
      for (std::string_view path = entry.path; !path.empty(); path = ancestor_of(path, 1))
        parents.erase(path);
  for (const std::string& output : request.skipped_outputs)
    for (std::string path = stored_path(output); !path.empty();
         path.resize(ancestor_of(path, 1).size()))
      parents.erase(path);
  std::erase_if(entries,
                [&](const artifact::Entry& entry) { return parents.contains(entry.path); });
  return files;
}

void warn_of_unequal_lists(Session& session, const SubmissionRequest& request, const Voice& voice) {
  const auto own = request.attachments.find(attempt::lines_path);
  if (*request.job.line_use != LineUse::file || own == request.attachments.end()) return;
  const auto numbers_in = [](std::string_view lines) {
    std::map<std::string_view, std::uint64_t> numbers;
    for (std::uint64_t at = 0; const auto line = attempt::line_at(lines, at); ++at)
      numbers.emplace(*line, at);
    return numbers;
  };
  for (const Dependency& earlier : request.job.after) {
    if (earlier.after != After::each) continue;
    const Result<std::string> lines = fetch_attachment(session, earlier.job, attempt::lines_path);
    if (!lines.ok()) continue;
    const auto ours = numbers_in(own->second);
    const auto theirs = numbers_in(lines.value());
    if (ours.size() != theirs.size() || std::ranges::any_of(ours, [&](const auto& file) {
          return theirs.contains(file.first) && theirs.at(file.first) != file.second;
        }))
      voice.complain(
          "warning: " + name_of_job(earlier.job) +
          " has a different list of files, and tasks are paired by number. See --dry-run");
  }
}

}  // namespace gpl::client
