#include "client/inputs/producer.h"

#include <algorithm>
#include <filesystem>
#include <string>
#include <utility>

#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/client/fetch.h"
#include "gpl/client/job_choice.h"
#include "gpl/client/text_table.h"
#include "gpl/core/grid.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

/// Returns the description of the job if it failed without leaving its checkpoint directory `path`.
std::optional<JobDescription> describe_if_unsaved(Session& session, const wire::JobSummary& job,
                                                  const std::string& path) {
  if (!job.outcome || *job.outcome == Outcome{Exited{0}} ||
      job.status.checkpoint != CheckpointState::not_saved)
    return std::nullopt;
  Result<ChosenJob> whole = choose_job(session, std::to_string(job.id.value), {.details = true});
  if (!whole.ok()) return std::nullopt;
  const std::optional<JobDescription>& description = whole.value().job.description;
  if (!description || !description->checkpoint || description->checkpoint->folder != path)
    return std::nullopt;
  const Result<JobFiles> files = JobFiles::ask(session, {job.id, std::nullopt, false, true});
  const auto is_saved = [&](const artifact::Entry& file) {
    return artifact::covers(*description->checkpoint, stored_path(file.path));
  };
  const auto is_unknown = [](const wire::MissingFiles& missing) {
    return missing.cause != wire::MissingFiles::Cause::interrupted;
  };
  if (!files.ok() || std::ranges::any_of(files.value().entries(), is_saved) ||
      std::ranges::any_of(files.value().missing(), is_unknown))
    return std::nullopt;
  return description;
}

/// Whether the selected tasks of a failed job may not all have succeeded.
bool has_failed_already(const ChosenJob& producer) {
  const auto& [job, tasks] = producer;
  if (!tasks || job.cancelled > *job.pruned || job.failed_tasks.empty()) return true;
  return !failed_among(job.failed_tasks, tasks).empty();
}

/// Inputs and :each pair tasks by their numbers. These mean the same only in a job and in those of
/// which it repeats some tasks.
Status refuse_extended_sweep(Session& session, const std::string& name) {
  if (!is_job_name(name)) return success();
  const auto runs = choose_jobs(session, {name}, {.whole_sweep = true});
  if (!runs.ok() || runs.value().size() < 2 || runs.value().back().job.name != name)
    return success();
  std::vector<ChosenJob> others = runs.value();
  std::optional<Grid> first_grid;
  for (JobId id = others.back().job.id; id != JobId{} && !others.empty();) {
    const auto listed = list_jobs(session, ask_about(id).queries, true).value_or({});
    if (listed.empty() || !listed.front().description) break;
    const JobDescription& job = *listed.front().description;
    const Grid grid = grid_of(job) != nullptr ? *grid_of(job) : Grid();
    if (first_grid.value_or(grid) != grid) break;
    first_grid = grid;
    std::erase_if(others, [&](const ChosenJob& run) { return run.job.id == id; });
    id = *job.continues < id ? *job.continues : JobId{};
  }
  if (others.empty()) return success();
  return Error{Code::unsupported, "the sweep " + in_quotes(name) + " consists of " +
                                      shortened(selector_of(runs.value()), 200) +
                                      ". Name each of these jobs by its number"};
}

/// Drops the ended runs of a sweep that let its dependents start. A dependency on their job would
/// also cover its tasks that were repeated since.
Status drop_satisfied_runs(Session& session, std::vector<ChosenJob>& runs) {
  std::vector<ChosenJob> ended = runs;
  std::erase_if(ended, [](const ChosenJob& run) { return !run.job.ended_at; });
  const Result<std::vector<EndedChoice>> ends = wait_for(session, ended, std::nullopt);
  if (!ends.ok()) return ends.error();
  std::erase_if(runs, [](const ChosenJob& run) { return run.job.ended_at.has_value(); });
  for (const EndedChoice* failure : failures_among(ends.value())) runs.push_back(failure->job);
  return success();
}

}  // namespace

Result<std::optional<ChosenJob>> find_producer(Session& session, const JobDescription& consumer,
                                               const DataWish& wish, const Voice& voice) {
  const std::string path =
      stored_path(std::filesystem::path(wish.path).lexically_normal().native());
  for (std::string selector = wish.job;;) {
    if (Status whole = refuse_extended_sweep(session, selector); !whole.ok()) return whole.error();
    Result<ChosenJob> chosen = choose_job(session, selector, {});
    if (!chosen.ok() && chosen.error().code == Code::invalid)
      return Error{Code::not_found, "there is no such local path, and " + chosen.error().message};
    if (!chosen.ok()) return chosen.error();
    const wire::JobSummary& job = chosen.value().job;
    const std::optional<JobDescription> unsaved = describe_if_unsaved(session, job, path);
    if (!unsaved) return std::optional(std::move(chosen).value());
    const std::string problem =
        "--data: " + name_of_job(job.id) + " ended before it saved a checkpoint";
    const auto& inputs = *unsaved->spec.inputs;
    const auto given = std::ranges::find(inputs, path, &JobInput::name);
    if (given != inputs.end() && given->path == path) {
      voice.say(problem + ". Using the checkpoint of " + name_of_job(given->job) +
                ", from which it started");
      selector = selector_of(*given);
    } else if (given == inputs.end() && consumer.checkpoint &&
               consumer.checkpoint->folder == stored_path(wish.name)) {
      voice.say(problem + ", so the new job starts without one");
      return std::optional<ChosenJob>();
    } else {
      return std::optional(std::move(chosen).value());
    }
  }
}

Result<After> input_condition(const JobDescription& consumer, const ChosenJob& producer,
                              const std::string& name) {
  const wire::JobSummary& job = producer.job;
  if (!job.outcome || *job.outcome == Outcome{Exited{0}}) return After::ok;
  const CheckpointWish* own = consumer.checkpoint.get();
  const bool resumes =
      own != nullptr && !*own->is_pattern &&
      (is_at_or_below(own->folder, name) ||
       (is_at_or_below(name, own->folder) && job.status.checkpoint == CheckpointState::saved));
  if (resumes || !has_failed_already(producer)) return After::any;
  return Error{Code::denied, name_of_job(job.id) +
                                 " did not succeed, so its files may be incomplete. Rerun it, or "
                                 "pass --after " +
                                 std::to_string(job.id.value) + ":any to use them"};
}

Status resolve_dependencies(Session& session, std::vector<Dependency>& after,
                            const std::vector<std::string>& names) {
  auto next = names.begin();
  for (const Dependency& dependency : std::exchange(after, {})) {
    if (dependency.job != JobId{}) {
      after.push_back(dependency);
      continue;
    }
    const std::string name = next != names.end() ? *next++ : "last";
    const bool is_for_all = dependency.after == After::ok || dependency.after == After::any;
    Result<std::vector<ChosenJob>> jobs = choose_jobs(session, {name}, {.whole_sweep = is_for_all});
    const std::string option = "--after " + printable(name) + ": ";
    if (!jobs.ok()) return Error{jobs.error().code, option + jobs.error().message};
    const bool is_sweep = jobs.value().size() > 1 && jobs.value().front().job.name == name;
    if (const Status usable = dependency.after == After::each ? refuse_extended_sweep(session, name)
                              : is_sweep ? drop_satisfied_runs(session, jobs.value())
                                         : success();
        !usable.ok())
      return Error{usable.error().code, option + usable.error().message};
    for (const auto& [job, tasks] : jobs.value()) {
      if (tasks && !is_sweep)
        return Error{Code::invalid, option + "a job can wait only for a whole job"};
      if (!std::ranges::contains(after, Dependency{job.id, dependency.after}))
        after.push_back({job.id, dependency.after});
    }
  }
  return success();
}

}  // namespace gpl::client
