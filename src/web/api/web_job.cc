// The endpoints of `gpl web` that describe one job, except its log.
#include "gpl/attempt/attachments.h"
#include "gpl/client/job_choice.h"
#include "gpl/client/job_words.h"
#include "gpl/client/service_status.h"
#include "gpl/core/bytes.h"
#include "gpl/core/job_paths.h"
#include "gpl/posix/clock.h"
#include "gpl/views/grid_json.h"
#include "gpl/views/resources_json.h"
#include "web/api/web_endpoints.h"

namespace gpl::web {
namespace {

constexpr std::size_t max_web_files = 1000;

Json web_range_json(const TaskRange& range) {
  return {{"first", range.first}, {"last", range.last}};
}

const char* web_job_kind(const JobShape& shape) {
  return std::visit(
      Overloaded{[](const Single&) { return "single"; }, [](const Array&) { return "array"; },
                 [](const Gang&) { return "gang"; }, [](const Service&) { return "service"; }},
      shape);
}

Json web_file_json(const wire::ResultFile& file) {
  return {{"task", array_task_of(file.task)},
          {"path", relative_path(file.path)},
          {"bytes", file.is_link ? Json() : Json(file.size_bytes)},
          {"modified_ms", or_null(file.mtime_ns / 1'000'000)},
          {"unavailable", *file.stored ? or_null(file.stored->value().unavailable) : Json()}};
}

std::vector<std::string> web_file_problems(const wire::Results& results) {
  std::vector<std::string> problems;
  for (const wire::MissingFiles& missing : *results.missing)
    if (!missing.message.empty() && problems.size() < max_web_files)
      problems.push_back(missing.message);
  if (problems.empty() && !results.lacking.empty()) problems.push_back(results.lacking);
  return problems;
}

/// Passes exactly `bytes` bytes to `done`. A peer responds with one chunk at a time.
void read_lines_data(WebExchange& exchange, JobId job, std::string_view path, std::uint64_t offset,
                     std::uint64_t bytes, const std::function<void(const std::string&)>& done,
                     const std::string& read = "") {
  if (read.size() >= bytes) return done(read);
  exchange.query<wire::FilePiece>(
      wire::FetchFile{job,
                      {},
                      std::string(path),
                      offset + read.size(),
                      static_cast<std::uint32_t>(bytes - read.size())},
      [&exchange, job, path, offset, bytes, done, read](const wire::FilePiece& piece) {
        if (piece.data.empty())
          return exchange.fail(HttpStatus::bad_gateway, "the job's list of tasks is damaged");
        read_lines_data(exchange, job, path, offset, bytes, done, read + piece.data);
      });
}

void read_attached_line(WebExchange& exchange, JobId job, std::string_view path,
                        std::uint64_t number, const std::function<void(const std::string&)>& done) {
  constexpr std::size_t offset_bytes = attempt::line_offset_bytes;
  read_lines_data(exchange, job, path, number * offset_bytes, 2 * offset_bytes,
                  [&exchange, job, path, done](const std::string& ends) {
                    const std::uint64_t start = read_u64(ends, 0);
                    const std::uint64_t bytes = std::min<std::uint64_t>(
                        read_u64(ends, offset_bytes) - start, attempt::most_line_bytes);
                    read_lines_data(exchange, job, path, start, bytes, done);
                  });
}

struct WebGridPage {
  JobId job;
  Grid grid;
  std::vector<TaskId> tasks;
  Json json;
};

/// Adds the remaining tasks to the page, and responds with it.
void finish_grid_page(WebExchange& exchange, const std::shared_ptr<WebGridPage>& page) {
  for (Json& rows = page->json["tasks"]; rows.size() < page->tasks.size();) {
    const TaskId task = page->tasks[rows.size()];
    const auto add_row = [&exchange, page, task](const std::string& row) {
      const Result<GridValues> values = task_values(page->grid, task, row);
      if (!values.ok()) return exchange.fail(HttpStatus::bad_gateway, values.error().message);
      page->json["tasks"].push_back(views::grid_task_json(page->grid, task, values.value()));
      finish_grid_page(exchange, page);
    };
    if (has_attached_rows(page->grid))
      return read_attached_line(exchange, page->job, attempt::grid_path,
                                attached_row_of(page->grid, task), add_row);
    rows.push_back(views::grid_task_json(page->grid, task, task_values(page->grid, task)));
  }
  exchange.succeed(page->json);
}

}  // namespace

wire::JobFilter::State job_category(const wire::JobSummary& job) {
  using State = wire::JobFilter::State;
  if (!job.outcome) return client::is_waiting(job) ? State::waiting : State::running;
  if (client::has_failed(job)) return State::failed;
  return *job.outcome == Outcome{Exited{0}} && job.cancelled == 0 ? State::succeeded
                                                                  : State::cancelled;
}

bool is_job_readable(const wire::JobSummary& job) { return job.description || job.is_own; }

Json web_job_json(const wire::JobSummary& job) {
  const Instant now = posix::wall_clock();
  Json json = views::job_json(job);
  json.update({{"category", enumerator_name(job_category(job))},
               {"state_text", client::state_words(job)},
               {"command_text", shell_words(job.command)},
               {"user_text", client::format_user(job)},
               {"outcome_text", job.outcome ? Json(client::outcome_words(*job.outcome)) : Json()},
               {"rate_text", or_null(client::rate_words(job, now))},
               {"kept_text", or_null(client::kept_words(job))},
               {"checkpoint_text", or_null(job.checkpoint)},
               {"service_text", *job.service ? or_null(client::format_service_note(job)) : Json()},
               {"elapsed_ms", or_null(client::elapsed_time(job, now))},
               {"failed_tasks", list_of(job.failed_tasks, web_range_json)}});
  return json;
}

void get_web_job(WebExchange& exchange, const wire::JobSummary& job) {
  const std::optional<JobDescription>& details = job.description;
  Json json = web_job_json(job);
  json["readable"] = is_job_readable(job);
  json["kind"] = details ? Json(web_job_kind(details->shape)) : Json();
  json["has_grid"] = details && grid_of(*details) != nullptr;
  json["task_range"] = details ? web_range_json(tasks_of(details->shape)) : Json();
  json["asked_text"] = details ? or_null(client::requirement_words(details->requirement)) : Json();
  std::vector<std::string> changes;
  if (const JobOversight* oversight = job.oversight->get())
    for (const JobAction& action : oversight->actions) changes.push_back(format_action(action));
  json["changes_text"] = or_null(joined(changes, "; "));
  exchange.succeed(std::move(json));
}

void get_web_explanation(WebExchange& exchange, const wire::JobSummary& job) {
  const Requirement requirement = job.description ? job.description->requirement : Requirement();
  exchange.query<wire::Explained>(
      wire::AskExplanation{job.id, {}}, [&exchange, requirement](const wire::Explained& response) {
        exchange.succeed(Json::parse(views::explanation_json(response.explanation, requirement)));
      });
}

void get_web_resources(WebExchange& exchange, const wire::JobSummary& job) {
  exchange.query<wire::JobResources>(wire::AskResources{job.id, true},
                                     [&exchange](const wire::JobResources& resources) {
                                       exchange.succeed(views::resources_json(resources, true));
                                     });
}

void get_web_parameters(WebExchange& exchange, const wire::JobSummary& job) {
  if (!job.description || !std::holds_alternative<Array>(job.description->shape))
    return exchange.fail(HttpStatus::not_found, name_of_job(job.id) + " is not an array");
  const TaskRange tasks = tasks_of(job.description->shape);
  const auto task = exchange.number("task", tasks.first.value, tasks.first.value, tasks.last.value);
  if (!task) return;
  if (tasks_among(job.description->shape, {TaskId{*task}, TaskId{*task}}).empty())
    return exchange.fail(HttpStatus::not_found,
                         name_of_job(job.id) + " has no task " + std::to_string(*task));
  if (!job.description->has_lines) return exchange.succeed({{"task", *task}, {"line", nullptr}});
  read_attached_line(exchange, job.id, attempt::lines_path, *task,
                     [&exchange, task](const std::string& line) {
                       exchange.succeed({{"task", *task}, {"line", line}});
                     });
}

void get_web_grid(WebExchange& exchange, const wire::JobSummary& job) {
  constexpr std::uint64_t page_tasks = 20;
  const Grid* grid = job.description ? grid_of(*job.description) : nullptr;
  if (grid == nullptr)
    return exchange.fail(HttpStatus::not_found, name_of_job(job.id) + " is not a grid");
  const JobShape& shape = job.description->shape;
  const TaskRange all = tasks_of(shape);
  const auto task = exchange.number("task", all.first.value, all.first.value, all.last.value);
  if (!task) return;
  const TaskId first{*task - *task % page_tasks};
  const TaskId last{first.value + page_tasks - 1};
  Json json = {{"parameters", parameter_names(*grid)},
               {"tasks", Json::array()},
               {"previous", nullptr},
               {"next", nullptr}};
  if (all.first < first)
    json["previous"] = tasks_among(shape, {all.first, {first.value - 1}}).back().last;
  if (last < all.last)
    json["next"] = tasks_among(shape, {{last.value + 1}, all.last}).front().first;
  finish_grid_page(
      exchange,
      std::make_shared<WebGridPage>(WebGridPage{
          job.id, *grid, views::first_tasks(shape, {{first, last}}, page_tasks), std::move(json)}));
}

void get_web_files(WebExchange& exchange, const wire::JobSummary& job) {
  const auto number = exchange.number("task", 0);
  if (!number) return;
  std::optional<TaskId> task;
  if (!exchange.request().parameter("task").empty()) task = TaskId{*number};
  auto add_page = [&exchange, files = Json::array(),
                   total = std::size_t{0}](const wire::Results& page) mutable {
    for (const wire::ResultFile& file : page.files)
      if (!file.is_folder && ++total <= max_web_files) files.push_back(web_file_json(file));
    if (*page.has_more) return;
    exchange.succeed({{"files", files},
                      {"more", total - files.size()},
                      {"kept_until_ms", or_null(page.kept_until)},
                      {"problems", web_file_problems(page)}});
  };
  exchange.query<wire::Results>(
      wire::AskResults{.job = job.id, .task = task, .so_far = !job.outcome}, std::move(add_page));
}

}  // namespace gpl::web
