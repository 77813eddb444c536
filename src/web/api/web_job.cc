// The endpoints of `gpl web` that describe one job, except its log and files.
#include "gpl/client/compared_runs.h"
#include "gpl/client/job_choice.h"
#include "gpl/client/job_words.h"
#include "gpl/client/provenance.h"
#include "gpl/client/service_status.h"
#include "gpl/posix/clock.h"
#include "gpl/views/resources_json.h"
#include "web/api/web_endpoints.h"

namespace gpl::web {
namespace {

Json web_range_json(const TaskRange& range) {
  return {{"first", range.first}, {"last", range.last}};
}

const char* web_job_kind(const JobShape& shape) {
  return std::visit(
      Overloaded{[](const Single&) { return "single"; }, [](const Array&) { return "array"; },
                 [](const Gang&) { return "gang"; }, [](const Service&) { return "service"; }},
      shape);
}

const char* web_task_category(const wire::TaskRow& row) {
  if (!row.outcome) return row.is_running ? "running" : "waiting";
  if (std::holds_alternative<Cancelled>(*row.outcome)) return "cancelled";
  return *row.outcome == Outcome{Exited{0}} ? "succeeded" : "failed";
}

/// The keys that a job also has mean the same here.
Json web_task_json(const client::ComparedRun& run) {
  const wire::TaskRow& row = run.row;
  const char* category = web_task_category(row);
  return {{"task", row.attempt.task},
          {"values", list_of(run.values,
                             [](const auto& each) { return Json::array({each.name, each.text}); })},
          {"category", category},
          {"state_text", row.outcome ? client::outcome_in_short(*row.outcome) : category},
          {"outcome_text", row.outcome ? Json(client::outcome_words(*row.outcome)) : Json()},
          {"where", row.machine.empty() ? Json::array() : Json::array({row.machine})},
          {"started_ms", or_null(row.started_at)},
          {"elapsed_ms", or_null(row.run_time)},
          {"problem", or_null(run.warning)}};
}

}  // namespace

wire::JobFilter::State job_category(const wire::JobSummary& job) {
  using State = wire::JobFilter::State;
  if (!job.outcome) return client::is_waiting(job) ? State::waiting : State::running;
  if (client::has_failed(job)) return State::failed;
  return *job.outcome == Outcome{Exited{0}} && job.cancelled == *job.pruned ? State::succeeded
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
  json["task_range"] = details ? web_range_json(tasks_of(details->shape)) : Json();
  json["asked_text"] = details ? or_null(client::requirement_words(details->requirement)) : Json();
  const client::Provenance made = client::provenance_of(job).value_or(client::Provenance());
  json["commit_text"] = or_null(made.commit + (made.is_dirty ? " with uncommitted changes" : ""));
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

void get_web_tasks(WebExchange& exchange, const wire::JobSummary& job) {
  constexpr std::uint64_t page_tasks = 20;
  if (!job.description || *job.service)
    return exchange.fail(HttpStatus::not_found, name_of_job(job.id) + " has no list of tasks");
  const JobShape& shape = job.description->shape;
  const TaskRange all = tasks_of(shape);
  const auto task = exchange.number("task", all.first.value, all.first.value, all.last.value);
  if (!task) return;
  const TaskId first{*task - *task % page_tasks};
  const TaskId last{first.value + page_tasks - 1};
  Json json = {{"previous", nullptr}, {"next", nullptr}};
  if (all.first < first)
    json["previous"] = tasks_among(shape, {all.first, {first.value - 1}}).back().last;
  if (last < all.last)
    json["next"] = tasks_among(shape, {{last.value + 1}, all.last}).front().first;
  const auto respond = [&exchange, json](Result<std::vector<client::ComparedRun>> runs) mutable {
    if (!runs.ok()) return exchange.fail(HttpStatus::bad_gateway, runs.error().message);
    json["tasks"] = list_of(runs.value(), web_task_json);
    exchange.succeed(std::move(json));
  };
  const auto collector = std::make_shared<client::RunCollector>(exchange.session(), "", 0, respond);
  exchange.hold(collector);
  collector->start({{job, TaskRange{first, last}}});
}

}  // namespace gpl::web
