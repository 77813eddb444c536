#include "gpl/client/metrics_search.h"

#include <algorithm>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "gpl/artifact/path_patterns.h"
#include "gpl/client/compared_runs.h"
#include "gpl/core/job_paths.h"
#include "gpl/views/metrics_file.h"
#include "gpl/views/table_reader.h"

namespace gpl::client {
namespace {

constexpr std::size_t max_searched_ranges = 16;
constexpr std::uint64_t first_searched_tasks = 4;
constexpr std::size_t max_metrics_candidates = 5;
constexpr std::size_t max_listed_candidates = 1000;

std::string_view last_name_of(std::string_view path) { return path.substr(path.rfind('/') + 1); }

bool may_hold_metrics(const std::string& path) {
  const auto is_in_name = [&](std::string_view word) { return last_name_of(path).contains(word); };
  return path.find_first_of("*?[\\") == std::string::npos &&
         std::ranges::none_of(split("config params args token vocab", ' '), is_in_name) &&
         (views::is_event_file(path) ||
          has_word("json jsonl ndjson csv tsv", to_lower(path.substr(path.rfind('.') + 1))));
}

/// Lower is likelier.
std::size_t rank_metrics_name(const std::string& path) {
  const std::vector<std::string_view> hints =
      split("trainer_state metric history progress result score eval loss stats tfevents log", ' ');
  const std::string name = to_lower(last_name_of(path));
  // Keras's history starts again with a resume, while its CSV log continues.
  if (name == "history.json") return hints.size();
  for (std::size_t i = 0; i < hints.size(); ++i)
    if (name.find(hints[i]) != std::string::npos) return i;
  return std::string::npos;
}

/// Returns a pattern that also matches the file's counterparts in other runs. Their paths may have
/// other numbers, as in version_3 or a date, or the values of a grid.
std::string generalize_metrics_path(const wire::ResultFile& file,
                                    const std::vector<wire::ResultFile>& files) {
  std::string path = relative_path(file.path);
  std::string name(last_name_of(path));
  std::size_t stem = std::min(name.find_first_of("0123456789"), name.rfind('.'));
  bool varies = std::ranges::any_of(path, is_digit) || name == "trainer_state.json";
  std::set<TaskId> with_path;
  for (const wire::ResultFile& other : files)
    if (other.path == file.path) with_path.insert(other.task);
  for (const wire::ResultFile& other : files) {
    if (with_path.contains(other.task) || rank_metrics_name(other.path) != rank_metrics_name(path))
      continue;
    varies = true;
    const auto differs = std::ranges::mismatch(name, last_name_of(other.path)).in1;
    stem = std::min(stem, static_cast<std::size_t>(differs - name.begin()));
  }
  if (!varies && !views::is_event_file(path)) return path;
  if (stem < name.rfind('.')) name.replace(stem, name.rfind('.') - stem, "*");
  std::string pattern = views::is_event_file(path) ? "**/*tfevents*" : "**/" + name;
  for (TextCursor cursor(path); cursor.take("../");) pattern.insert(0, "../");
  const artifact::PathPatterns glob({pattern});
  std::vector<std::string> matches;
  for (const wire::ResultFile& other : files)
    if (other.task == file.task && glob.matches(other.path)) matches.push_back(other.path);
  return views::find_metrics_ambiguity(matches).empty() ? pattern : path;
}

/// Of files with one name, such as those of several checkpoints, only the newest is offered.
std::vector<std::string> choose_metrics_patterns(std::vector<wire::ResultFile> files) {
  std::ranges::stable_sort(files, {}, [](const wire::ResultFile& file) {
    return std::tuple(rank_metrics_name(file.path), file.path.ends_with(".json"),
                      std::ranges::any_of(relative_path(file.path), is_digit), ~file.mtime_ns);
  });
  std::vector<std::string> patterns;
  std::optional<artifact::PathPatterns> chosen;
  for (const wire::ResultFile& file : files) {
    if (chosen && chosen->matches(file.path)) continue;
    if (patterns.size() == max_metrics_candidates ||
        (rank_metrics_name(file.path) == std::string::npos &&
         rank_metrics_name(files[0].path) != std::string::npos))
      break;
    patterns.push_back(generalize_metrics_path(file, files));
    chosen.emplace(patterns);
  }
  return patterns;
}

bool has_numeric_metric(const wire::TaskRow& row) {
  return std::ranges::any_of(row.metrics.values, [](const wire::MetricValue& value) {
    return views::table_number(value.text).has_value();
  });
}

}  // namespace

/// The first few tasks of each job usually suffice. The others follow, in case those have crashed.
void MetricsFileSearch::start(const std::vector<ChosenJob>& jobs) {
  std::uint64_t skipped = 0;
  for (std::size_t round = 0; round < max_searched_ranges; ++round) {
    const std::uint64_t count = round == 0 ? first_searched_tasks : wire::AskTasks::max_tasks;
    for (const auto& [job, tasks] : jobs) {
      if (!job.description || !job.started_at || ranges_.size() == max_searched_ranges) continue;
      TaskRange range = array_tasks_of(tasks.value_or(tasks_of(job.description->shape)));
      range.first.value += skipped;
      range.last.value = std::min(range.last.value, range.first.value + count - 1);
      if (range.first <= range.last) ranges_.push_back({job.id, range});
    }
    skipped += count;
  }
  list_next_range();
}

void MetricsFileSearch::list_next_range() {
  const std::size_t log_ranges = std::min<std::size_t>(ranges_.size(), 2);
  if (!found_.empty() || searched_ == ranges_.size() + log_ranges) return done_(std::move(found_));
  reading_ = ranges_[searched_ % ranges_.size()];
  if (searched_++ >= ranges_.size()) {
    candidates_ = {wire::AskTasks::log_pattern};
    return read_next_candidate();
  }
  const wire::AskResults request{
      .job = reading_.job, .task = {}, .so_far = true, .tasks = std::optional(reading_.tasks)};
  requests_.push_back(session_.ask(request, [this](wire::Answer&& response) {
    // A refusal means that this job has no files to suggest. The comparison reports the cause.
    if (auto* page = std::get_if<wire::Results>(&response)) {
      for (wire::ResultFile& file : page->files)
        if (!file.is_folder && may_hold_metrics(file.path) &&
            (files_.size() < max_listed_candidates ||
             (files_.size() < 2 * max_listed_candidates &&
              rank_metrics_name(file.path) != std::string::npos)))
          files_.push_back(std::move(file));
      if (*page->has_more) return;
    }
    candidates_ = choose_metrics_patterns(std::exchange(files_, {}));
    read_next_candidate();
  }));
}

void MetricsFileSearch::read_next_candidate() {
  if (candidates_.empty()) return list_next_range();
  reading_.metrics = stored_path(candidates_.front());
  requests_.push_back(session_.ask(reading_, [this](wire::Answer&& response) {
    const auto* report = std::get_if<wire::TaskReport>(&response);
    if (report != nullptr && std::ranges::any_of(report->rows, has_numeric_metric))
      found_.push_back(candidates_.front());
    candidates_.erase(candidates_.begin());
    read_next_candidate();
  }));
}

}  // namespace gpl::client
