#include "gpl/client/compared_runs.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "gpl/attempt/attachments.h"
#include "gpl/attempt/task_lines.h"
#include "gpl/client/download_paths.h"
#include "gpl/core/bytes.h"
#include "gpl/core/job_paths.h"
#include "gpl/views/metrics_file.h"

namespace gpl::client {
namespace {

/// With records of the largest size, these fill less than a connection's queue.
constexpr std::size_t max_requested_runs = 1000;
constexpr std::size_t max_open_pages = 128;

constexpr const char* damaged_values = "the stored values are damaged";

/// The number of the task's line in the job's --grid-file or --each-line attachment.
std::uint64_t attached_line_of(const ComparedRun& run) {
  const Grid* grid = grid_of(*run.job->description);
  return grid != nullptr ? attached_row_of(*grid, run.row.attempt.task)
                         : run.row.attempt.task.value;
}

/// `offsets` and `lines` are the two parts of an attachment, from the page's first line on.
bool assign_attached_values(std::span<ComparedRun> page, const std::string& offsets,
                            const std::string& lines) {
  const Grid* grid = grid_of(*page.front().job->description);
  for (ComparedRun& run : page) {
    const std::uint64_t at =
        (attached_line_of(run) - attached_line_of(page.front())) * attempt::line_offset_bytes;
    const std::uint64_t start = read_u64(offsets, at) - read_u64(offsets, 0);
    const std::uint64_t end =
        read_u64(offsets, at + attempt::line_offset_bytes) - read_u64(offsets, 0);
    if (start > end || end > lines.size()) return false;
    const std::string line = lines.substr(start, end - start);
    Result<GridValues> values = GridValues{{"line", line}};
    if (grid != nullptr) values = task_values(*grid, run.row.attempt.task, line);
    if (!values.ok()) return false;
    run.values = std::move(values).value();
  }
  return true;
}

}  // namespace

std::string ComparedRun::job_id() const {
  return (is_local ? "L" : "") + std::to_string(job->id.value);
}

std::string ComparedRun::id() const {
  return is_task ? job_id() + "." + std::to_string(row.attempt.task.value) : job_id();
}

RunCollector::RunCollector(Session& session, std::string metrics, std::uint32_t points, Done done)
    : session_(session), metrics_(std::move(metrics)), points_(points), done_(std::move(done)) {}

void RunCollector::start(const std::vector<ChosenJob>& jobs) {
  if (const Status planned = plan(jobs); !planned.ok()) return done_(planned.error());
  request_pages();
}

Status RunCollector::plan(const std::vector<ChosenJob>& jobs) {
  if (Status valid = views::validate_metrics_pattern(stored_path(metrics_)); !valid.ok())
    return valid;
  const std::uint64_t limit = points_ > 0 ? max_curves : max_runs;
  std::map<JobId, std::shared_ptr<const wire::JobSummary>> summaries;
  std::set<std::pair<JobId, TaskId>> selected;
  for (const auto& [job, tasks] : jobs) {
    if (!job.description && job.is_own)
      return Error{Code::io, "this peer cannot read the options of " + name_of_job(job.id) +
                                 " from its disk. Use another peer"};
    if (!job.description)
      return Error{Code::denied, "permission denied: only the owner of " + name_of_job(job.id) +
                                     " or an administrator can compare it"};
    if (!summaries.contains(job.id)) summaries[job.id] = std::make_shared<wire::JobSummary>(job);
    // Node 0 stands for a distributed job, because rank 0 usually writes the metrics.
    const JobShape& shape = job.description->shape;
    const TaskRange all = is_single_gang(*job.description) ? TaskRange{} : tasks_of(shape);
    for (const TaskRange& range : tasks_among(shape, array_tasks_of(tasks.value_or(all))))
      for (TaskId task = range.first; task <= range.last && selected.size() <= limit; ++task.value)
        selected.emplace(job.id, task);
  }
  if (selected.size() > limit)
    return Error{Code::invalid, "at most " + counted(limit, "run") +
                                    " can be compared. Select tasks, as in JOB.0-999"};
  runs_.reserve(selected.size());
  for (const auto& [id, task] : selected) {
    const auto& job = summaries.at(id);
    runs_.push_back({job, {.attempt = {0, {}, task}}, is_spread(*job->description)});
  }
  return success();
}

void RunCollector::request_pages() {
  if (done_ && finished_ == runs_.size()) return std::exchange(done_, nullptr)(std::move(runs_));
  const std::uint64_t span = points_ > 0 ? 1 : wire::AskTasks::max_tasks;
  while (done_ && requested_ < runs_.size() && requested_ - finished_ < max_requested_runs &&
         open_pages_ < max_open_pages) {
    const std::size_t first = requested_;
    const TaskId first_task = runs_[first].row.attempt.task;
    while (requested_ < runs_.size() && runs_[requested_].job == runs_[first].job &&
           runs_[requested_].row.attempt.task.value - first_task.value < span)
      ++requested_;
    const Page page = Page(runs_).subspan(first, requested_ - first);
    ++open_pages_;
    requests_.push_back(
        session_.ask(wire::AskTasks{page.front().job->id,
                                    {first_task, page.back().row.attempt.task},
                                    stored_path(metrics_),
                                    points_},
                     [this, page](wire::Answer&& response) { take_report(page, response); }));
  }
}

void RunCollector::take_report(Page page, wire::Answer& response) {
  if (!done_) return;
  auto* report = std::get_if<wire::TaskReport>(&response);
  if (report == nullptr) return std::exchange(done_, nullptr)(Session::unexpected(response));
  if (const std::string parent = stored_path(split_level(metrics_).level, ""); !parent.empty())
    for (wire::TaskRow& row : report->rows)
      for (std::string* text : {&row.metrics.path, &row.metrics.problem, &row.metrics.note})
        rewrite_path(*text, parent, relative_path(parent));
  auto run = page.begin();
  for (wire::TaskRow& row : report->rows)
    if (run != page.end() && run->row.attempt.task == row.attempt.task)
      (run++)->row = std::move(row);
  for (; run != page.end(); ++run) run->row.metrics.problem = "the peer did not report this task";
  read_values(page);
}

void RunCollector::read_values(Page page) {
  const JobDescription& job = *page.front().job->description;
  const Grid* grid = grid_of(job);
  if (grid != nullptr)
    for (ComparedRun& run : page) run.values = task_values(*grid, run.row.attempt.task);
  if (grid != nullptr ? !has_attached_rows(*grid) : !job.has_lines) return finish_page(page);
  constexpr std::size_t offset_bytes = attempt::line_offset_bytes;
  const auto read_lines = [this, page](const std::string& offsets) {
    const std::uint64_t start = read_u64(offsets, 0);
    const std::uint64_t end = read_u64(offsets, offsets.size() - offset_bytes);
    if (end - start > wire::AskTasks::max_tasks * attempt::most_line_bytes)
      return finish_page(page, damaged_values);
    read_attached(page, start, end, [this, page, offsets](const std::string& lines) {
      finish_page(page, assign_attached_values(page, offsets, lines) ? "" : damaged_values);
    });
  };
  read_attached(page, attached_line_of(page.front()) * offset_bytes,
                (attached_line_of(page.back()) + 2) * offset_bytes, read_lines);
}

void RunCollector::read_attached(Page page, std::uint64_t start, std::uint64_t end,
                                 const OnBytes& on_bytes, std::string bytes) {
  if (bytes.size() >= end - start) return on_bytes(bytes);
  const wire::JobSummary& job = *page.front().job;
  const wire::FetchFile request{
      job.id,
      {},
      std::string(grid_of(*job.description) != nullptr ? attempt::grid_path : attempt::lines_path),
      start + bytes.size(),
      static_cast<std::uint32_t>(end - start - bytes.size())};
  requests_.push_back(
      session_.ask(request, [=, this, bytes = std::move(bytes)](wire::Answer&& response) {
        const auto* piece = std::get_if<wire::FilePiece>(&response);
        if (piece == nullptr)
          return finish_page(page, "the job's input files have expired or are unreachable");
        if (piece->data.empty()) return finish_page(page, damaged_values);
        read_attached(page, start, end, on_bytes, bytes + piece->data);
      }));
}

void RunCollector::finish_page(Page page, const std::string& missing_values) {
  if (!missing_values.empty())
    for (ComparedRun& run : page) run.warning = "task values are missing: " + missing_values;
  finished_ += page.size();
  --open_pages_;
  request_pages();
}

}  // namespace gpl::client
