#include "jobspec/task_outputs.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>

#include "gpl/artifact/path_patterns.h"
#include "gpl/attempt/task_lines.h"
#include "gpl/cli/session.h"
#include "gpl/client/delivered_files.h"
#include "gpl/client/job_grid.h"
#include "gpl/client/point_directories.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"

namespace gpl::jobspec {
namespace {

constexpr const char* glob_characters = "*?[\\";

GridValues escaped_for_glob(GridValues values) {
  for (GridValue& value : values)
    for (std::size_t at = value.text.size(); at-- > 0;)
      if (std::string_view(glob_characters).find(value.text[at]) != std::string_view::npos)
        value.text.insert(at, 1, '\\');
  return values;
}

struct TaskOutput {
  std::string path;  ///< relative
  bool is_glob = false;
};

/// The patterns that name files of this task alone. `directory` is that of a grid's task.
std::vector<TaskOutput> outputs_of_task(const JobDescription& job, TaskId task,
                                        const std::vector<std::string>& lines,
                                        const std::string& directory = ".") {
  std::vector<TaskOutput> outputs;
  for (const std::string& pattern : job.spec.outputs) {
    const bool is_glob = pattern.find_first_of(glob_characters) != pattern.npos;
    std::string path;
    if (grid_of(job) != nullptr) {
      path = directory + "/" + enclosed_path(pattern);
    } else if (output_pattern(pattern, *job.line_use) != pattern) {
      const GridValues values = attempt::line_values(*job.line_use, lines[task.value]);
      path = with_values(relative_path(pattern), is_glob ? escaped_for_glob(values) : values);
    }
    while (path.ends_with('/')) path.pop_back();
    if (!path.empty()) outputs.push_back({std::filesystem::path(path).lexically_normal(), is_glob});
  }
  return outputs;
}

/// Finds the outputs that are already here.
class ExistingOutputs {
 public:
  explicit ExistingOutputs(JobRequest& request) : request_(request) {}

  /// Must be called for all tasks before `has_all`. A file that matches several counts for none.
  void claim(TaskId task, const std::vector<TaskOutput>& outputs) {
    for (const auto& [pattern, is_glob] : outputs)
      for (const std::string& path : is_glob ? matches_of(pattern) : std::vector<std::string>())
        if (claims_.try_emplace(path, task).first->second != task) ambiguous_.insert(path);
  }

  bool has_point(const client::PointRecord& points, TaskId task) {
    return std::ranges::any_of(points.find(task, true), [&](const auto& found) {
      const auto& [directory, row] = found;
      // An interrupted or narrowed download leaves part of a directory or of a pattern's files.
      files_ = 0;
      (void)is_finished(directory);
      if (!has_all(outputs_of_task(request_.job, task, {}, directory), files_ >= row.files))
        return false;
      if (points.has_other_recipe(row)) of_other_command_ = directory;
      return true;
    });
  }

  /// A task that runs again starts without the files that it left.
  bool has_all(const std::vector<TaskOutput>& outputs, bool is_complete = true) {
    std::vector<std::string> found;
    for (const auto& [pattern, is_glob] : outputs) {
      files_ = 0;
      for (const std::string& path : is_glob ? matches_of(pattern) : std::vector{pattern}) {
        const std::uint64_t before = files_;
        const bool is_ambiguous = ambiguous_.contains(path);
        if (!is_ambiguous) is_complete = is_finished(path) && is_complete;
        if (is_ambiguous || files_ > before) found.push_back(path);
      }
      is_complete = is_complete && files_ > 0;
    }
    for (const std::string& path : found) {
      request_.unstaged.push_back(stored_path(path));
      if (is_complete) request_.skipped_outputs.push_back(path);
    }
    return is_complete;
  }

  void explain() {
    if (!of_other_command_.empty())
      request_.warnings.push_back(
          "--skip-existing accepts results of another command or --env, such as " +
          in_quotes(of_other_command_) + ". For a new sweep, pass a new --name");
    if (!ambiguous_.empty())
      request_.warnings.push_back(
          "--skip-existing ignores files that match the --out of several tasks, such as " +
          in_quotes(*ambiguous_.begin()) + ". Give each task a directory");
    if (!unfinished_.empty())
      request_.warnings.push_back(
          "--skip-existing repeats the tasks that have a file from an unfinished run, such as " +
          in_quotes(unfinished_));
  }

 private:
  /// Reads a directory that all tasks share only once.
  std::vector<std::string> matches_of(const std::string& pattern) {
    const std::string prefix = pattern.substr(0, pattern.find_first_of(glob_characters));
    const std::string directory = prefix.substr(0, prefix.rfind('/') + 1);
    if (pattern.find('/', prefix.size()) != pattern.npos || pattern[directory.size()] == '.')
      return expand_glob(pattern).value_or({});
    const auto [listing, is_new] = listings_.try_emplace(directory);
    if (is_new) listing->second = expand_glob(directory + "*").value_or({});
    const artifact::PathPatterns glob({pattern});
    std::vector<std::string> paths;
    for (auto at = std::ranges::lower_bound(listing->second, prefix);
         at != listing->second.end() && at->starts_with(prefix); ++at)
      if (glob.matches(*at)) paths.push_back(*at);
    return paths;
  }

  bool is_finished(const std::string& path) {
    struct stat status = {};
    if (::lstat(path.c_str(), &status) != 0) return false;
    if (!S_ISDIR(status.st_mode)) {
      ++files_;
      if (!delivered_.is_unfinished(artifact::entry_of(path, status))) return true;
      unfinished_ = path;
      return false;
    }
    std::error_code error;
    bool are_finished = true;
    for (std::filesystem::directory_iterator at(path, error), end; at != end; at.increment(error))
      are_finished = is_finished(at->path()) && are_finished;
    return are_finished && !error;
  }

  JobRequest& request_;
  std::map<std::string, std::vector<std::string>> listings_;
  std::map<std::string, TaskId> claims_;
  std::set<std::string> ambiguous_;
  std::string unfinished_;
  std::string of_other_command_;
  client::DeliveredFiles delivered_;
  std::uint64_t files_ = 0;
};

/// The first job of the caller's newest sweep with this name and directory, or JobId{}.
JobId find_named_sweep(const JobRequest& request) {
  if (request.job.spec.name.empty()) return {};
  // If anything remains to be run, the submission reports an unreachable cluster.
  const client::Voice quiet(true);
  const auto session = cli::open_session(request.options, quiet);
  if (!session.ok()) return {};
  const std::string here = cli::current_folder().value_or("");
  JobId sweep;
  for (const wire::JobSummary& job :
       client::list_jobs(*session.value(), {{wire::JobQuery::Which::all, {}, {}, false}}, false)
           .value_or({}))
    if (job.name == request.job.spec.name && *job.folder == here) sweep = sweep_of(job);
  return sweep;
}

/// Returns the request's job with the rows of a large --grid-file.
JobDescription with_grid_rows(const JobRequest& request) {
  JobDescription job = request.job;
  if (const auto rows = request.attachments.find(attempt::grid_path);
      rows != request.attachments.end())
    (void)client::decode_grid_rows(rows->second, **std::get<Array>(job.shape).grid);
  return job;
}

Status keep_tasks(JobRequest& request, std::vector<std::string>& lines,
                  std::vector<TaskRange> kept) {
  auto& array = std::get<Array>(request.job.shape);
  if (kept.size() > Array::most_gaps + 1) {
    if (lines.empty() || std::ranges::count(request.job.after, After::each, &Dependency::after) > 0)
      return Error{Code::invalid, "the remaining tasks form more than " +
                                      counted(Array::most_gaps, "range") +
                                      ". Select some of them with --array"};
    if (*request.job.line_use == LineUse::file)
      for (const std::string& line : lines) request.unstaged.push_back(stored_path(line));
    std::vector<std::string> rest;
    for (const TaskRange& range : kept)
      for (TaskId task = range.first; task <= range.last; ++task.value)
        rest.push_back(std::move(lines[task.value]));
    lines = std::move(rest);
    kept = {{TaskId{0}, TaskId{lines.size() - 1}}};
    request.warnings.emplace_back(
        "--skip-existing: the remaining tasks are scattered, so they are numbered from 0");
  }
  Array narrowed = array_with(std::move(kept), array.limit);
  narrowed.grid = std::move(array.grid);
  array = std::move(narrowed);
  return success();
}

}  // namespace

Result<std::vector<std::string>> expand_glob(const std::string& pattern) {
  namespace fs = std::filesystem;
  const std::size_t wildcard = pattern.find_first_of(glob_characters);
  std::error_code error;
  if (wildcard == pattern.npos)
    return fs::exists(pattern, error) ? std::vector{pattern} : std::vector<std::string>();
  const std::string start = pattern.substr(0, pattern.rfind('/', wildcard) + 1);
  const std::string rest = pattern.substr(start.size());
  const artifact::PathPatterns glob({rest});
  const bool is_deep = rest.find("**") != rest.npos;
  const bool names_hidden = ("/" + rest).find("/.") != std::string::npos;
  std::vector<std::string> paths;
  for (std::vector<std::string> pending = {""}; !pending.empty();) {
    const std::string prefix = std::move(pending.back());
    pending.pop_back();
    const fs::path directory = fs::path(".") / start / prefix;
    for (fs::directory_iterator at(directory, error), end; at != end; at.increment(error)) {
      const std::string name = at->path().filename();
      if (name.starts_with('.') && (!names_hidden || name == ".git")) continue;
      const std::string path = prefix + name;
      if (std::error_code gone; glob.matches(path))
        paths.push_back(start + path);
      else if ((is_deep ? !at->is_symlink(gone) : depth_of(path) < depth_of(rest)) &&
               at->is_directory(gone))
        pending.push_back(path + "/");
    }
    if (error && error != std::errc::no_such_file_or_directory)
      return Error{Code::invalid,
                   "cannot read " + in_quotes(directory.native()) + ": " + error.message()};
  }
  std::ranges::sort(paths);
  return paths;
}

std::string output_pattern(const std::string& pattern, LineUse use) {
  const GridValues values = attempt::line_values(use, "");
  const auto has_path = [&](std::string_view text) {
    return use == LineUse::file && (has_placeholder(text, "") || has_placeholder(text, "dir"));
  };
  GridValues wildcards = values;
  for (GridValue& value : wildcards) value.text = "*";
  std::vector<std::string> names;
  for (const std::string_view name : split(pattern, '/')) {
    // A path has any number of names, so only the text after it is known to be in the last one.
    if (has_path(name)) names.emplace_back("**");
    if (has_path(name) && name == "{dir}") continue;
    names.push_back(with_values(has_path(name) ? name.substr(name.rfind('{')) : name, wildcards));
  }
  return joined(names, "/");
}

Status settle_task_outputs(JobRequest& request, std::vector<std::string>& lines,
                           bool skips_existing) {
  const JobDescription job = with_grid_rows(request);
  if (skips_existing && job.spec.staging == StagingMode::none)
    return Error{
        Code::invalid,
        "with --no-stage, gpl cannot distinguish a failed task's partial file from a result. "
        "Omit --no-stage, or repeat the failed tasks with 'gpl rerun --failed'"};
  if (outputs_of_task(job, tasks_of(job.shape).first, lines).empty())
    return skips_existing
               ? Error{Code::invalid,
                       grid_of(job) != nullptr
                           ? "--skip-existing needs an --out that names each task's results"
                           : "--skip-existing needs an --out that differs for each task, such "
                             "as 'out/{stem}.mp4'"}
               : success();
  std::map<std::string, TaskId> writers;
  ExistingOutputs existing(request);
  std::optional<client::PointRecord> points;
  if (skips_existing) request.job.sweep = find_named_sweep(request);
  if (skips_existing && grid_of(job) != nullptr)
    request.job.sweep = points.emplace(".", job, *request.job.sweep).sweep();
  for (TaskId task; skips_existing && task.value < lines.size(); ++task.value)
    existing.claim(task, outputs_of_task(job, task, lines));
  std::vector<TaskRange> kept;
  for (const TaskRange& range : tasks_among(job.shape, tasks_of(job.shape)))
    for (TaskId task = range.first; task <= range.last; ++task.value) {
      const std::vector<TaskOutput> outputs = outputs_of_task(job, task, lines);
      for (const TaskOutput& output : outputs)
        if (const TaskId first = *job.line_use == LineUse::file
                                     ? writers.try_emplace(output.path, task).first->second
                                     : task;
            first != task)
          return Error{Code::invalid, in_quotes(lines[first.value]) + " and " +
                                          in_quotes(lines[task.value]) + " would both become " +
                                          in_quotes(output.path) + ". Use {name} or {} in --out"};
      if (points ? existing.has_point(*points, task) : skips_existing && existing.has_all(outputs))
        ++request.skipped_tasks;
      else if (!kept.empty() && kept.back().last.value + 1 == task.value)
        kept.back().last = task;
      else
        kept.push_back({task, task});
    }
  existing.explain();
  const auto reused = std::ranges::find_if(lines, [&](const std::string& line) {
    return writers.contains(line) && lines[writers.at(line).value] != line;
  });
  if (reused != lines.end())
    request.warnings.push_back(in_quotes(*reused) +
                               " is both an input and the output of another task. Narrow "
                               "--each-file, or write to another directory");
  request.skips_all_tasks = kept.empty();
  if (lines.empty() && request.skipped_tasks > 0 && !kept.empty())
    request.warnings.emplace_back("--data JOB:PATH will lack the files of the skipped tasks");
  return request.skipped_tasks == 0 || kept.empty() ? success()
                                                    : keep_tasks(request, lines, std::move(kept));
}

}  // namespace gpl::jobspec
