#include "peer/results/log_metrics.h"

#include <fcntl.h>

#include <algorithm>
#include <format>
#include <utility>

#include "gpl/attempt/attempt_folder.h"
#include "gpl/posix/fd.h"
#include "peer/results/metrics_cache.h"

namespace gpl::peer {
namespace {

struct AttemptLog {
  Fence attempt;
  std::string directory;
  std::optional<StoredRecord> record;  ///< replaces the directory's files
  bool is_complete = false;
  std::array<std::uint64_t, 2> sizes = {};  ///< of stdout and stderr
};

wire::TaskMetrics read_log_stream(const AttemptLog& log, wire::OutputStream stream,
                                  views::MetricsSource source) {
  const bool is_out = stream == wire::OutputStream::out;
  if (!log.record) {
    const std::string path = log.directory + (is_out ? "/stdout" : "/stderr");
    const posix::Fd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW));
    if (!file.valid() && log.sizes[is_out ? 0 : 1] == 0) return {.path = source.path};
    return views::read_metrics_file(file.get(), std::move(source), "");
  }
  const Result<attempt::OutputRecord> record = log.record->read();
  if (!record.ok()) return {.path = source.path, .problem = record.error().message};
  const std::string text = record.value().text_of(stream);
  source.size_bytes = text.size();
  source.read = [&](std::uint64_t offset, std::uint64_t size) -> Result<std::string> {
    return text.substr(offset, size);
  };
  return views::read_metrics(source);
}

/// Python's loggers and progress bars write to stderr, which adds the names that stdout lacks.
wire::TaskMetrics read_log(const AttemptLog& log, const views::MetricsSource& source) {
  wire::TaskMetrics out = read_log_stream(log, wire::OutputStream::out, source);
  wire::TaskMetrics err = read_log_stream(log, wire::OutputStream::err, source);
  if (!err.problem.empty()) return err;
  if (out.note.empty()) out.note = err.note;
  for (wire::MetricValue& value : err.values)
    if (std::ranges::count(out.values, value.name, &wire::MetricValue::name) == 0)
      out.values.push_back(std::move(value));
  return out;
}

wire::TaskReport read_logs(const std::map<TaskId, std::vector<AttemptLog>>& runs,
                           std::uint32_t points, const MetricsBudget& budget) {
  wire::TaskReport report;
  for (const auto& [task, logs] : runs) {
    std::string key = std::format("log {}", points);
    for (const AttemptLog& log : logs)
      key += std::format(" {} {} {}", log.directory, log.sizes[0], log.sizes[1]);
    MetricsReadings readings = read_once(logs.back().is_complete ? key : "", budget, [&] {
      MetricsReadings all;
      for (const AttemptLog& log : logs)
        all.push_back(read_log(log, {.path = wire::AskTasks::log_pattern,
                                     .is_growing = !log.is_complete,
                                     .max_parsed_bytes = budget.max_bytes(2 * runs.size()),
                                     .needs_curves = points > 0,
                                     .is_log = true}));
      views::trim_metrics(all, points);
      return all;
    });
    for (std::size_t i = 0; i < logs.size(); ++i)
      report.rows.push_back({.attempt = logs[i].attempt, .metrics = std::move(readings[i])});
  }
  return report;
}

}  // namespace

void read_own_log_metrics(const LooseFileSources& sources, const wire::AskTasks& request,
                          const Ticket& guard,
                          const std::function<void(Result<wire::TaskReport>)>& done) {
  std::map<TaskId, std::vector<AttemptLog>> runs;
  for (const Fence& fence : sources.attempts.of(request.job)) {
    const LocalAttempt& attempt = *sources.attempts.find(fence);
    const bool is_whole = attempt.output_complete && attempt.missing == Missing::nothing;
    const bool is_own = attempt.ran_on == PeerId{};
    if (!request.tasks.contains(fence.task) || (!is_own && !is_whole)) continue;
    const std::string parent = sources.local.state_folder + (is_own ? "/attempts" : "/mirrors");
    runs[fence.task].push_back({fence,
                                attempt::AttemptFolder::path_of(parent, fence),
                                attempt.record ? std::optional(*attempt.record) : std::nullopt,
                                is_whole,
                                {attempt.out_bytes, attempt.err_bytes}});
  }
  sources.pool.ask(
      guard,
      [runs = std::move(runs), points = request.points, budget = MetricsBudget()] {
        return read_logs(runs, points, budget);
      },
      done, Pool::Length::lengthy);
}

void select_log_metrics(const JobRecord& job, const wire::AskTasks& request,
                        std::map<PeerId, wire::TaskReport>& reports,
                        std::map<TaskId, wire::TaskRow>& rows) {
  std::map<TaskId, std::map<Fence, wire::TaskMetrics>> logs;
  for (auto& [peer, report] : reports)
    for (wire::TaskRow& row : report.rows)
      if (!row.metrics.path.empty())
        logs[row.attempt.task].try_emplace(row.attempt, std::move(row.metrics));
  for (auto& [task, row] : rows) {
    if (!logs[task].contains(row.attempt)) continue;
    MetricsReadings parts;
    for (auto& [attempt, metrics] : logs[task])
      if (attempt == row.attempt || (attempt < row.attempt && job.description->checkpoint))
        parts.push_back(std::move(metrics));
    row.metrics = views::join_metrics(std::move(parts), request.points);
  }
}

}  // namespace gpl::peer
