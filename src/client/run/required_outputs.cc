#include "client/run/required_outputs.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>

#include "gpl/artifact/appended_text.h"
#include "gpl/artifact/path_patterns.h"
#include "gpl/attempt/task_lines.h"
#include "gpl/client/download_paths.h"
#include "gpl/client/fetch_attachment.h"
#include "gpl/client/job_words.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/node_id.h"

namespace gpl::client {
namespace {

/// Stored paths, each with whether it is a link.
class ListedPaths {
 public:
  void add(std::string path, bool is_link) { paths_.emplace(std::move(path), is_link); }
  bool has(const std::string& path) const { return paths_.contains(path); }
  /// Whether the path is a listed one, is above one, or leads through a listed link.
  bool has_part_of(const std::string& path) const {
    const auto below = paths_.lower_bound(path + "/");
    return has(path) || (below != paths_.end() && is_at_or_below(below->first, path)) ||
           has_link_to(path);
  }
  bool has_link_to(std::string_view path) const {
    for (; !path.empty(); path = ancestor_of(path, 1))
      if (const auto at = paths_.find(path); at != paths_.end() && at->second) return true;
    return false;
  }

 private:
  std::map<std::string, bool, std::less<>> paths_;
};

/// What a job's directory had at the end.
class FinalPaths {
 public:
  FinalPaths(const JobSpec& spec, JobFiles& files) : spec_(spec), files_(files) {
    for (const auto* rows : {&files.listed(), &files.made_directories()})
      for (const wire::ResultFile& file : *rows)
        for (const Task& task : keys_of(file))
          made_[task].add(artifact::changed_path(file.path), file.is_link);
    // Like a link, a deletion stands for everything below it.
    for (const wire::ResultFile& path : files.removed())
      for (const Task& task : keys_of(path)) removed_[task].add(path.path, true);
    const artifact::PathPatterns named(with_equivalent_patterns(spec.outputs));
    wrote_elsewhere_ =
        !files.listed().empty() && std::ranges::none_of(files.listed(), [&](const auto& file) {
          return named.matches(artifact::changed_path(file.path));
        });
  }

  /// Without a task, any task counts.
  bool has(const std::string& path, std::optional<TaskId> task) {
    if (split_level(path).rest.empty() || made_[task].has_part_of(stored_path(path))) return true;
    return std::ranges::any_of(with_equivalent_patterns({path}), [&](const std::string& spelling) {
      const std::string stored = stored_path(spelling);
      return made_[task].has_part_of(stored) ||
             (!removed_[task].has_link_to(stored) && was_received(stored));
    });
  }

 private:
  using Task = std::optional<TaskId>;
  static std::vector<Task> keys_of(const wire::ResultFile& file) {
    return {std::nullopt, array_task_of(file.task)};
  }

  bool was_received(const std::string& path) {
    const auto overlaps = [&](const auto& input) {
      return is_at_or_below(path, input.name) || is_at_or_below(input.name, path);
    };
    if (std::ranges::any_of(*spec_.inputs, overlaps) ||
        std::ranges::any_of(worker_data_of(spec_), overlaps))
      return true;
    const JobFiles* source = files_.source();
    if (source == nullptr) return false;
    if (!received_) {
      received_.emplace();
      for (const wire::ResultFile& file : source->listed()) received_->add(file.path, file.is_link);
      directories_.insert_range(source->directories());
    }
    // A job that wrote only other files has missed this one, which is an earlier result.
    if (wrote_elsewhere_ && received_->has(path) && !received_->has_link_to(path)) return false;
    return directories_.contains(path) || received_->has_part_of(path);
  }

  const JobSpec& spec_;
  JobFiles& files_;
  std::map<Task, ListedPaths> made_;
  std::map<Task, ListedPaths> removed_;
  std::optional<ListedPaths> received_;
  std::set<std::string> directories_;  ///< that the job received
  bool wrote_elsewhere_ = false;
};

std::string normal_output_path(const std::string& path) {
  std::string normal = std::filesystem::path(path).lexically_normal();
  while (normal.ends_with('/')) normal.pop_back();
  return normal == "." ? "" : normal;
}

}  // namespace

bool check_required_outputs(Session& session, JobId job, const Attachment& attachment,
                            JobFiles& files, const Voice& voice) {
  if (attachment.required_outputs.empty()) return true;
  FinalPaths paths(attachment.spec, files);
  const LineUse use = attachment.line_use;
  Result<std::string> lines = attachment.lines;
  std::vector<std::string> errors;
  for (const std::string& output : attachment.required_outputs) {
    const std::string pattern = relative_path(output);
    const bool varies =
        use != LineUse::argument && with_values(pattern, attempt::line_values(use, "")) != pattern;
    if (!attachment.array || !(varies || attachment.targets.grid)) {
      if (!paths.has(normal_output_path(pattern), std::nullopt))
        errors.push_back(name_of_job(job) + " did not write " + in_quotes(pattern) +
                         ", which --out names");
      continue;
    }
    if (varies && lines.value().empty())
      lines = fetch_attachment(session, job, attempt::lines_path);
    if (!lines.ok()) {
      errors.push_back("cannot check the tasks' output files: " + lines.error().message);
      break;
    }
    std::vector<std::pair<TaskId, std::string>> missing;
    for (const TaskRange& range : tasks_among(*attachment.array, attachment.array->tasks))
      for (TaskId task = range.first; task <= range.last; ++task.value) {
        const std::string_view line = attempt::line_at(lines.value(), task.value).value_or("");
        std::string path = normal_output_path(
            varies ? with_values(pattern, attempt::line_values(use, line)) : pattern);
        if (!paths.has(path, task)) missing.emplace_back(task, std::move(path));
      }
    if (missing.empty()) continue;
    const std::string first = format_task_id(missing.front().first);
    errors.push_back("task " + first + " did not write " + in_quotes(missing.front().second) +
                     ", which --out names" +
                     (missing.size() > 1
                          ? ", and neither did " + counted(missing.size() - 1, "other task")
                          : "") +
                     ". See 'gpl logs " + job_argument(job) + "." + first + "'");
  }
  for (const std::string& error : errors) voice.complain(error);
  return errors.empty();
}

}  // namespace gpl::client
