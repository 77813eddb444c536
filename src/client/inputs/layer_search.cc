#include "client/inputs/layer_search.h"

#include <algorithm>

#include "gpl/client/job_choice.h"
#include "gpl/client/job_grid.h"
#include "gpl/core/grid.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

using InputLayers = std::vector<InputLayer>;

Result<JobDescription> describe_producer(Session& session, JobId id) {
  const Result<ChosenJob> job = choose_job(session, std::to_string(id.value), {.details = true});
  if (!job.ok()) return job.error();
  if (!job.value().job.description)
    return Error{Code::denied, "the options of " + name_of_job(id) + " cannot be read"};
  return *job.value().job.description;
}

bool is_one_task(const std::optional<TaskRange>& tasks) { return tasks && tasks->count() == 1; }

/// The files with which the job started at the input's path.
Result<InputLayers> staged_layers(Session& session, const JobDescription& job,
                                  const JobInput& input) {
  InputLayers layers;
  for (const JobInput& given : *job.spec.inputs) {
    InputLayers all = *given.layers;
    all.push_back({given.job, given.path, given.name, *given.tasks, false, true});
    for (InputLayer& layer : all) {
      layer.shares_task_numbers = layer.shares_task_numbers && *given.is_by_task;
      if (layer.shares_task_numbers) layer.tasks = *input.tasks;
      const bool is_inside = is_at_or_below(layer.name, input.path);
      if (!is_inside && !is_at_or_below(input.path, layer.name)) continue;
      if (!is_inside && !layer.is_source && !is_one_task(layer.tasks) &&
          find_grid(session, layer.job))
        return Error{Code::invalid, "the path is part of a grid's files. Name all of " +
                                        in_quotes(relative_path(layer.name))};
      if (!is_inside) layer.path += input.path.substr(layer.name.size());
      layer.name = input.name + (is_inside ? layer.name.substr(input.path.size()) : "");
      layers.push_back(std::move(layer));
    }
  }
  if (!job.tree.empty())
    layers.push_back({input.job, input.path, input.name, *input.tasks, true, true});
  return layers;
}

/// The output files of the jobs that it resumes, or of which it repeats some tasks. A rerun has
/// only the files of its own tasks of --each-file, so `sources` gets those of these jobs.
Result<InputLayers> continued_layers(Session& session, JobDescription job, const JobInput& input,
                                     InputLayers& sources) {
  InputLayers layers;
  for (std::vector<JobId> later = {input.job}; layers.size() <= InputLayer::max_count;) {
    const JobId earlier =
        job.checkpoint && *job.checkpoint->resumes ? *job.checkpoint->rerun_of : *job.continues;
    if (earlier == JobId{} || earlier >= later.back()) break;
    Result<JobDescription> described = describe_producer(session, earlier);
    if (!described.ok())
      return Error{described.error().code,
                   "it continues " + name_of_job(earlier) + ", but " + described.error().message};
    layers.insert(layers.begin(),
                  {earlier, input.path, input.name, *input.tasks, false, true, later});
    later.push_back(earlier);
    job = std::move(described).value();
    if (!tree_of(job, DataSet::Kind::task_files).empty())
      sources.insert(sources.begin(), layers.front())->is_source = true;
  }
  return layers;
}

}  // namespace

Status find_layers(Session& session, JobInput& input, bool has_earlier_tasks) {
  // The layers for a warning must not make the job too large.
  constexpr std::size_t max_omitted = 8;
  const bool continues = *input.is_whole || has_earlier_tasks;
  const Result<JobDescription> job = describe_producer(session, input.job);
  if (!job.ok()) return continues ? job.error() : success();
  const Result<InputLayers> staged = staged_layers(session, job.value(), input);
  InputLayers all;
  const Result<InputLayers> continued = continued_layers(session, job.value(), input, all);
  if (*input.is_whole && !staged.ok()) return staged.error();
  if (continues && !continued.ok()) return continued.error();
  if (staged.ok()) std::ranges::copy(staged.value(), std::back_inserter(all));
  if (continued.ok()) std::ranges::copy(continued.value(), std::back_inserter(all));
  if (*input.is_whole &&
      (grid_of(job.value()) == nullptr || is_one_task(*input.tasks) || *input.is_by_task)) {
    *input.layers = std::move(all);
    return success();
  }
  if (continues) *input.layers = continued.value();
  if (!*input.is_by_task)
    input.omitted_layers->assign(
        all.end() - static_cast<std::ptrdiff_t>(std::min(all.size(), max_omitted)), all.end());
  return success();
}

}  // namespace gpl::client
