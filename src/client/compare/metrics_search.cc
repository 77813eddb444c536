#include "gpl/client/metrics_search.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "gpl/artifact/path_patterns.h"
#include "gpl/client/compared_runs.h"
#include "gpl/core/job_paths.h"
#include "gpl/views/metrics_file.h"
#include "gpl/views/table_reader.h"

namespace gpl::client {
namespace {

constexpr std::size_t max_searched_jobs = 3;
constexpr std::uint64_t max_searched_tasks = 4;
constexpr std::size_t max_metrics_candidates = 5;
constexpr std::size_t max_listed_candidates = 1000;

std::string_view last_name_of(std::string_view path) { return path.substr(path.rfind('/') + 1); }

bool may_hold_metrics(const std::string& path) {
  return path.find_first_of("*?[\\") == std::string::npos &&
         (views::is_event_file(path) ||
          has_word("json jsonl ndjson csv tsv", to_lower(path.substr(path.rfind('.') + 1))));
}

/// Lower is likelier. Files such as config.json have numbers too.
std::size_t rank_metrics_name(const std::string& path) {
  const std::vector<std::string_view> hints =
      split("metric history trainer_state progress result score eval loss stats tfevents log", ' ');
  const std::string name = to_lower(last_name_of(path));
  for (std::size_t i = 0; i < hints.size(); ++i)
    if (name.find(hints[i]) != std::string::npos) return i;
  return std::string::npos;
}

/// Numbers in a path, as in version_3 or a date, often differ between runs.
std::string generalize_metrics_path(const std::string& path,
                                    const std::vector<std::string>& paths) {
  if (std::ranges::none_of(path, is_digit) && !views::is_event_file(path)) return path;
  std::string name(last_name_of(path));
  if (const std::size_t digit = name.find_first_of("0123456789"); digit < name.rfind('.'))
    name.replace(digit, name.rfind('.') - digit, "*");
  std::string pattern = views::is_event_file(path) ? "**/*tfevents*" : "**/" + name;
  for (TextCursor cursor(path); cursor.take("../");) pattern.insert(0, "../");
  const artifact::PathPatterns glob({pattern});
  std::vector<std::string> matches = paths;
  std::erase_if(matches, [&](const std::string& each) { return !glob.matches(each); });
  return views::find_metrics_ambiguity(matches).empty() ? pattern : path;
}

/// Of files with one name, such as those of several checkpoints, only the newest is offered.
std::vector<std::string> choose_metrics_patterns(std::vector<wire::ResultFile> files) {
  std::ranges::stable_sort(files, {}, [](const wire::ResultFile& file) {
    return std::tuple(rank_metrics_name(file.path), file.path.ends_with(".json"),
                      std::ranges::any_of(relative_path(file.path), is_digit), ~file.mtime_ns);
  });
  std::vector<std::string> paths(files.size());
  std::ranges::transform(files, paths.begin(),
                         [](const wire::ResultFile& file) { return relative_path(file.path); });
  std::vector<std::string_view> names;
  std::vector<std::string> patterns;
  for (const std::string& path : paths) {
    const std::string_view name = views::is_event_file(path) ? "" : last_name_of(path);
    if (std::ranges::count(names, name) > 0) continue;
    if (patterns.size() == max_metrics_candidates ||
        (rank_metrics_name(path) == path.npos && rank_metrics_name(paths[0]) != path.npos))
      break;
    names.push_back(name);
    patterns.push_back(generalize_metrics_path(path, paths));
  }
  return patterns;
}

bool has_numeric_metric(const wire::TaskMetrics& metrics) {
  return std::ranges::any_of(metrics.values, [](const wire::MetricValue& value) {
    return views::table_number(value.text).has_value();
  });
}

}  // namespace

void MetricsFileSearch::start(const std::vector<ChosenJob>& jobs) {
  for (const auto& [job, tasks] : jobs) {
    if (!job.description || !job.started_at || listings_.size() == max_searched_jobs) continue;
    TaskRange range = array_tasks_of(tasks.value_or(tasks_of(job.description->shape)));
    range.last.value = std::min(range.last.value, range.first.value + max_searched_tasks - 1);
    listings_.insert(listings_.begin(),
                     {.job = job.id, .task = {}, .so_far = true, .tasks = std::optional(range)});
  }
  list_next_job();
}

void MetricsFileSearch::list_next_job() {
  if (!found_.empty() || listings_.empty()) return done_(std::move(found_));
  const wire::AskResults request = listings_.back();
  listings_.pop_back();
  requests_.push_back(session_.ask(request, [this, job = request.job](wire::Answer&& response) {
    // A refusal means that this job has no files to suggest. The comparison reports the cause.
    if (auto* page = std::get_if<wire::Results>(&response)) {
      for (wire::ResultFile& file : page->files)
        if (!file.is_folder && may_hold_metrics(file.path) &&
            (files_.empty() || file.task == files_.front().task) &&
            (files_.size() < max_listed_candidates ||
             (files_.size() < 2 * max_listed_candidates &&
              rank_metrics_name(file.path) != std::string::npos)))
          files_.push_back(std::move(file));
      if (*page->has_more) return;
    }
    const TaskId task = files_.empty() ? TaskId{} : array_task_of(files_.front().task);
    reading_ = {job, {task, task}};
    candidates_ = choose_metrics_patterns(std::exchange(files_, {}));
    read_next_candidate();
  }));
}

void MetricsFileSearch::read_next_candidate() {
  // Event files may be large, and their name leaves no doubt.
  for (; !candidates_.empty() && views::is_event_file(candidates_.front());
       candidates_.erase(candidates_.begin()))
    found_.push_back(candidates_.front());
  if (candidates_.empty()) return list_next_job();
  reading_.metrics = stored_path(candidates_.front());
  requests_.push_back(session_.ask(reading_, [this](wire::Answer&& response) {
    const auto* report = std::get_if<wire::TaskReport>(&response);
    if (report != nullptr && !report->rows.empty() && has_numeric_metric(report->rows[0].metrics))
      found_.push_back(candidates_.front());
    candidates_.erase(candidates_.begin());
    read_next_candidate();
  }));
}

}  // namespace gpl::client
