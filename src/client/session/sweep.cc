#include "gpl/client/sweep.h"

#include <algorithm>
#include <ranges>
#include <unordered_map>
#include <unordered_set>
#include <utility>

#include "gpl/attempt/attachments.h"
#include "gpl/attempt/task_lines.h"
#include "gpl/client/job_grid.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

std::string_view attached_values_path(const JobDescription& job) {
  const Grid* grid = grid_of(job);
  if (grid != nullptr && has_attached_rows(*grid)) return attempt::grid_path;
  return job.has_lines ? attempt::lines_path : "";
}

/// The tasks whose points are not among `later`. Adds all of the job's points to `own`, if given.
std::vector<TaskRange> tasks_not_repeated(const JobDescription& job, std::string_view lines,
                                          const std::unordered_set<std::string>& later,
                                          std::unordered_set<std::string>* own, bool& are_all) {
  const PointKeys points(job, lines);
  std::vector<TaskRange> kept;
  bool continues = false;
  for (const TaskRange& range : tasks_among(job.shape, tasks_of(job.shape)))
    for (TaskId task = range.first; task <= range.last; ++task.value) {
      std::string point = points.of(task);
      const bool counts = !later.contains(point);
      if (counts && continues) kept.back().last = task;
      if (counts && !continues) kept.push_back({task, task});
      continues = counts;
      are_all = are_all && counts;
      if (own != nullptr) own->insert(std::move(point));
    }
  return kept;
}

Result<std::vector<ChosenJob>> choose_newest_runs(std::vector<wire::JobSummary>& jobs,
                                                  const std::vector<std::string>& values) {
  std::vector<ChosenJob> chosen;
  std::unordered_set<std::string> later;
  // A job that was cancelled before it started has no runs to replace earlier ones with.
  std::vector<std::size_t> order(std::from_range,
                                 std::views::iota(0UZ, jobs.size()) | std::views::reverse);
  std::ranges::stable_partition(order, [&](std::size_t i) {
    return jobs[i].started_at || jobs[i].cancelled < jobs[i].tasks;
  });
  for (const std::size_t i : order) {
    std::optional<JobDescription>& job = jobs[i].description;
    // The command reports that it may not read the job.
    if (!job || jobs.size() == 1) {
      chosen.push_back({jobs[i], std::nullopt});
      continue;
    }
    if (attached_values_path(*job) == attempt::grid_path)
      if (Status loaded = decode_grid_rows(values[i], **std::get<Array>(job->shape).grid);
          !loaded.ok())
        return loaded.error();
    std::unordered_set<std::string> own;
    bool are_all = true;
    const auto kept =
        tasks_not_repeated(*job, values[i], later, i != order.back() ? &own : nullptr, are_all);
    later.merge(own);
    // Each range gets a copy of the job.
    if (attached_values_path(*job) == attempt::grid_path)
      (*std::get<Array>(job->shape).grid)->axes.front().values = {};
    if (are_all) chosen.push_back({jobs[i], std::nullopt});
    for (const TaskRange& tasks : kept)
      if (!are_all) chosen.push_back({jobs[i], tasks});
  }
  std::ranges::stable_sort(chosen, {}, [](const ChosenJob& each) { return each.job.id; });
  return chosen;
}

}  // namespace

PointKeys::PointKeys(const JobDescription& job, std::string_view lines) : job_(job), lines_(lines) {
  std::unordered_map<std::string, std::uint64_t> seen;
  const auto count = [&](std::uint64_t row, std::string text) {
    if (const std::uint64_t earlier = seen[std::move(text)]++; earlier > 0)
      repeats_.back()[row] = earlier;
  };
  if (const Grid* grid = grid_of(job))
    for (const GridAxis& axis : grid->axes) {
      repeats_.emplace_back();
      seen.clear();
      const std::size_t width = axis.names.size();
      for (std::size_t row = 0; row < axis.values.size() / width; ++row)
        count(row,
              shell_words({std::from_range, std::span(axis.values).subspan(row * width, width)}));
    }
  if (job.has_lines) repeats_.emplace_back();
  for (std::uint64_t row = 0; const auto line = attempt::line_at(lines, row); ++row)
    if (job.has_lines) count(row, std::string(*line));
}

std::string PointKeys::of(TaskId task) const {
  const auto repeat_mark = [&](std::size_t axis, std::uint64_t row) {
    const auto at = repeats_[axis].find(row);
    return at == repeats_[axis].end() ? "" : '\0' + std::to_string(at->second);
  };
  if (job_.has_lines)
    return "=" + std::string(attempt::line_at(lines_, task.value).value_or("")) +
           repeat_mark(0, task.value);
  const Grid* grid = grid_of(job_);
  if (grid == nullptr || (has_attached_rows(*grid) && grid->axes.front().values.empty()))
    return std::holds_alternative<Array>(job_.shape) ? std::to_string(task.value) : "";
  GridValues values = task_values(*grid, task);
  auto end = values.end();
  for (std::size_t axis = grid->axes.size(); axis-- > 0;) {
    const std::uint64_t rows = count_points(grid->axes[axis]);
    for (std::size_t column = 0; column < grid->axes[axis].names.size(); ++column)
      (--end)->text += repeat_mark(axis, task.value % rows);
    task.value /= rows;
  }
  std::ranges::sort(values, {}, &GridValue::name);
  std::string key;
  for (const auto& [name, text] : values) key.append(name).append("=").append(text) += '\0';
  return key;
}

std::vector<JobId> jobs_of_sweep(std::span<const wire::JobSummary> all,
                                 const wire::JobSummary& member) {
  std::vector<JobId> jobs;
  for (const wire::JobSummary& job : all)
    if (sweep_of(job) == sweep_of(member) && job.name == member.name && job.is_own == member.is_own)
      jobs.push_back(job.id);
  return jobs;
}

void SweepSearch::list(const wire::ListJobs& request, const std::function<void()>& then) {
  jobs_.clear();
  const auto receive = [this, then](wire::Answer&& response) {
    auto* page = std::get_if<wire::JobList>(&response);
    if (page == nullptr) return done_(Session::unexpected(response));
    jobs_.append_range(page->jobs | std::views::as_rvalue);
    if (!page->last) return;
    std::ranges::sort(jobs_, {}, &wire::JobSummary::id);
    then();
  };
  requests_.push_back(session_.ask(request, receive, [this, request]() -> wire::Question {
    jobs_.clear();
    return request;
  }));
}

void SweepSearch::start(const std::string& name) {
  list({{{wire::JobQuery::Which::all, {}, {}, true}}}, [this, name] {
    const wire::JobSummary* newest = nullptr;
    for (const wire::JobSummary& job : jobs_)
      if (job.name == name && (job.is_own || newest == nullptr || !newest->is_own)) newest = &job;
    if (newest == nullptr || name.empty())
      return done_(Error{Code::not_found, "no job is named " + in_quotes(name)});
    start(jobs_of_sweep(jobs_, *newest));
  });
}

void SweepSearch::start(std::span<const JobId> jobs) {
  constexpr std::size_t max_jobs = 256;  // the queries of one request
  if (jobs.size() > max_jobs)
    return done_(Error{Code::too_large, "a sweep's name can cover at most " +
                                            counted(max_jobs, "job") + ". Select them by number"});
  wire::ListJobs request{{}, true, {}, true};
  for (const JobId job : jobs) request.queries.push_back(ask_about(job).queries.front());
  list(request, [this] {
    values_.assign(1, "");
    read_values();
  });
}

/// Continues with the last element of `values_`.
void SweepSearch::read_values() {
  for (; values_.size() <= jobs_.size(); values_.emplace_back()) {
    const wire::JobSummary& job = jobs_[values_.size() - 1];
    const std::string path(job.description ? attached_values_path(*job.description) : "");
    if (path.empty() || jobs_.size() == 1) continue;
    const auto receive = [this, id = job.id](wire::Answer&& response) {
      const auto* piece = std::get_if<wire::FilePiece>(&response);
      if (piece == nullptr)
        return done_(Error{Code::not_found,
                           "cannot determine which tasks of " + name_of_job(id) +
                               " were repeated, because its input files have expired or are "
                               "unreachable. Select the jobs by number"});
      values_.back() += piece->data;
      if (piece->last || piece->data.empty()) values_.emplace_back();
      read_values();
    };
    return requests_.push_back(session_.ask(
        wire::FetchFile{job.id, {}, path, values_.back().size(), wire::piece_limit_bytes},
        receive));
  }
  done_(choose_newest_runs(jobs_, values_));
}

Result<std::vector<ChosenJob>> newest_runs(Session& session, std::span<const JobId> jobs) {
  std::optional<Result<std::vector<ChosenJob>>> found;
  SweepSearch search(session, [&](auto runs) { found = std::move(runs); });
  search.start(jobs);
  const Status waited = session.run_until([&] { return found.has_value(); });
  return waited.ok() ? *std::move(found) : waited.error();
}

}  // namespace gpl::client
