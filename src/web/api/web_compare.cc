// The endpoints of `gpl web` that compare jobs.
#include <algorithm>
#include <memory>
#include <utility>

#include "gpl/client/comparison.h"
#include "gpl/client/metrics_search.h"
#include "gpl/client/sweep.h"
#include "gpl/core/job_selector.h"
#include "web/api/web_endpoints.h"

namespace gpl::web {
namespace {

using ChosenJobs = std::vector<client::ChosenJob>;
using ComparedRuns = std::vector<client::ComparedRun>;

constexpr std::size_t compared_rows_per_page = 100;

void fail_comparison(WebExchange& exchange, const Error& error) {
  exchange.fail(error.code == Code::denied      ? HttpStatus::forbidden
                : error.code == Code::invalid   ? HttpStatus::bad_request
                : error.code == Code::not_found ? HttpStatus::not_found
                                                : HttpStatus::bad_gateway,
                error.message);
}

Result<std::vector<client::ChosenJob>> apply_selector(const JobSelector& selector,
                                                      const std::vector<wire::JobSummary>& jobs) {
  std::vector<client::ChosenJob> chosen;
  if (selector.kind != JobSelector::Kind::numbers)
    for (const wire::JobSummary& job : jobs) chosen.push_back({job, selector.tasks});
  for (const JobSelector::Range& range : selector.ranges) {
    const std::size_t before = chosen.size();
    for (const wire::JobSummary& job : jobs)
      if (range.first <= job.id && job.id <= range.last) chosen.push_back({job, range.tasks});
    if (chosen.size() == before)
      return Error{Code::not_found, "there is no " + name_of_job(range.first)};
  }
  for (const auto& [job, tasks] : chosen)
    if (tasks && job.description && tasks_among(job.description->shape, *tasks).empty())
      return Error{Code::not_found, name_of_job(job.id) + " has no such tasks"};
  return chosen;
}

/// `text` is a name, which means the newest runs of its sweep, or a selector.
void find_web_jobs(WebExchange& exchange, const std::string& text, bool needs_records,
                   const client::SweepSearch::Done& done) {
  if (client::is_job_name(text)) {
    const auto search = std::make_shared<client::SweepSearch>(exchange.session(), done);
    exchange.hold(search);
    return search->start(text);
  }
  const Result<JobSelector> selector = parse_job_selector(text);
  if (!selector.ok()) return done(selector.error());
  exchange.query_jobs({.queries = client::queries_of(selector.value(), {}),
                       .details = true,
                       .records = needs_records},
                      [selector, done](const std::vector<wire::JobSummary>& jobs) {
                        done(apply_selector(selector.value(), jobs));
                      });
}

/// Starts the operation on the jobs that the parameter `jobs` names.
template <class Operation>
void start_on_jobs(WebExchange& exchange, const std::shared_ptr<Operation>& operation,
                   bool needs_records) {
  constexpr std::size_t max_names = 24;
  const std::string text = exchange.request().parameter("jobs");
  const std::vector<std::string_view> parts =
      client::is_job_name(text) ? split(text, ',') : std::vector<std::string_view>{text};
  if (parts.size() > max_names)
    return exchange.fail(HttpStatus::bad_request, "at most 24 names can be compared");
  exchange.hold(operation);
  const auto state =
      std::make_shared<std::pair<ChosenJobs, std::size_t>>(ChosenJobs(), parts.size());
  const auto add = [&exchange, state, &held = *operation](const Result<ChosenJobs>& found) {
    if (!found.ok()) return fail_comparison(exchange, found.error());
    auto& [chosen, pending] = *state;
    chosen.insert(chosen.end(), found.value().begin(), found.value().end());
    if (--pending == 0) held.start(chosen);
  };
  for (const std::string_view part : parts)
    find_web_jobs(exchange, std::string(part), needs_records, add);
}

/// Collects the runs that the parameters `jobs` and `metrics` name.
void with_compared_runs(WebExchange& exchange, std::uint32_t points,
                        void (*respond)(WebExchange&, ComparedRuns&)) {
  const auto collector = std::make_shared<client::RunCollector>(
      exchange.session(), exchange.request().parameter("metrics"), points,
      [&exchange, respond](Result<ComparedRuns> runs) {
        runs.ok() ? respond(exchange, runs.value()) : fail_comparison(exchange, runs.error());
      });
  start_on_jobs(exchange, collector, points == 0);
}

std::string label_of_run(const client::ComparedRun& run) {
  return std::string(
      trimmed(run.id() + " " + (run.values.empty() ? run.job->name : format_values(run.values))));
}

void respond_with_table(WebExchange& exchange, ComparedRuns& runs) {
  const Request& request = exchange.request();
  const auto offset = exchange.number("offset", 0, 0, client::RunCollector::max_runs);
  if (!offset) return;
  const bool is_active =
      std::ranges::any_of(runs, [](const auto& run) { return !run.row.outcome; });
  const Result<client::Comparison> compared = client::compare_runs(
      std::move(runs), {request.parameter("metrics"), request.parameter("sort"),
                        !request.parameter("reverse").empty()});
  if (!compared.ok()) return fail_comparison(exchange, compared.error());
  const client::Comparison& table = compared.value();
  Json rows = Json::array();
  for (std::size_t i = *offset; i < table.order.size() && rows.size() < compared_rows_per_page;
       ++i) {
    const client::ComparedRun& run = table.runs[table.order[i]];
    const auto cell = [&](const auto& column) {
      return client::format_cell(column, table.order[i]);
    };
    rows.push_back({{"id", run.id()},
                    {"label", label_of_run(run)},
                    {"values", list_of(run.values, [](const auto& each) { return each.text; })},
                    {"cells", list_of(table.columns, cell)},
                    {"problem", or_null(run.row.metrics.problem)}});
  }
  exchange.succeed({{"columns", list_of(table.columns, [](const auto& each) { return each.name; })},
                    {"rows", std::move(rows)},
                    {"total", table.runs.size()},
                    {"active", is_active},
                    {"problems", table.problems},
                    {"warnings", table.warnings}});
}

void respond_with_curves(WebExchange& exchange, ComparedRuns& runs) {
  const auto curve = [](const client::ComparedRun& run) {
    return Json{{"id", run.id()},
                {"label", label_of_run(run)},
                {"series", client::series_json(run)},
                {"problem", or_null(run.row.metrics.problem)}};
  };
  exchange.succeed({{"runs", list_of(runs, curve)}});
}

}  // namespace

void get_web_sweep(WebExchange& exchange, const wire::JobSummary& job) {
  // The name may mean a newer sweep, or another user's.
  const auto respond = [&exchange, job](const Result<ChosenJobs>& found) {
    const bool is_named = found.ok() && !found.value().empty() &&
                          wire::sweep_of(found.value().front().job) == wire::sweep_of(job);
    exchange.succeed({{"jobs", is_named ? job.name : std::to_string(job.id.value)}});
  };
  if (!client::is_job_name(job.name) || job.name.contains(',')) return respond(ChosenJobs());
  find_web_jobs(exchange, job.name, false, respond);
}

void get_web_comparison(WebExchange& exchange) {
  with_compared_runs(exchange, 0, respond_with_table);
}

void get_web_curves(WebExchange& exchange) {
  with_compared_runs(exchange, wire::AskTasks::max_points, respond_with_curves);
}

void get_web_metrics_files(WebExchange& exchange) {
  const auto respond = [&exchange](const std::vector<std::string>& files) {
    exchange.succeed({{"files", files}});
  };
  start_on_jobs(exchange, std::make_shared<client::MetricsFileSearch>(exchange.session(), respond),
                false);
}

}  // namespace gpl::web
