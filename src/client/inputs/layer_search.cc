#include "client/inputs/layer_search.h"

#include <fcntl.h>

#include <algorithm>

#include "gpl/artifact/manifest.h"
#include "gpl/attempt/temp_folder.h"
#include "gpl/client/fetch.h"
#include "gpl/client/job_choice.h"
#include "gpl/client/job_grid.h"
#include "gpl/core/grid.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"

namespace gpl::client {
namespace {

using InputLayers = std::vector<InputLayer>;

Result<JobDescription> describe_producer(Session& session, JobId id) {
  const Result<ChosenJob> job = choose_job(session, std::to_string(id.value), {.details = true});
  if (!job.ok()) return job.error();
  if (!job.value().job.description)
    return Error{Code::denied,
                 job.value().job.is_own
                     ? "the options of " + name_of_job(id) + " cannot be read"
                     : "permission denied: " + name_of_job(id) + " belongs to another user"};
  return *job.value().job.description;
}

bool is_one_task(const std::optional<TaskRange>& tasks) { return tasks && tasks->count() == 1; }

/// An empty layer would make the input depend on the job's source for nothing.
bool may_have_source(Session& session, const JobInput& input) {
  wire::AskResults request{input.job, std::nullopt};
  request.source = true;
  request.below = input.path;
  const Result<JobFiles> files = JobFiles::ask(session, request);
  return !files.ok() || !files.value().listed().empty() || !files.value().directories().empty();
}

/// A file hides all layers, so it does not matter whether they are still stored.
bool is_output_file(Session& session, const JobInput& input) {
  const Result<JobFiles> files = JobFiles::ask(session, {input.job, std::nullopt}, *input.tasks);
  return files.ok() && std::ranges::any_of(files.value().listed(), [&](const auto& file) {
           return file.path == input.path && !file.is_link;
         });
}

/// The files with which the job started at the input's path.
Result<InputLayers> staged_layers(Session& session, const JobDescription& job,
                                  const JobInput& input) {
  InputLayers layers;
  InputLayers overlays;
  for (const JobInput& given : *job.spec.inputs) {
    if (given.is_overlay()) {
      overlays.push_back({given.job, input.path, input.name, *given.tasks});
      continue;
    }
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
  if (!job.tree.empty() && may_have_source(session, input))
    layers.push_back({input.job, input.path, input.name, *input.tasks, true, true});
  layers.append_range(overlays);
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

Result<InputLayers> all_layers(Session& session, const JobInput& input) {
  const Result<JobDescription> job = describe_producer(session, input.job);
  if (!job.ok()) return job.error();
  InputLayers all;
  Result<InputLayers> staged = staged_layers(session, job.value(), input);
  if (!staged.ok()) return staged;
  Result<InputLayers> continued = continued_layers(session, job.value(), input, all);
  if (!continued.ok()) return continued;
  all.append_range(staged.value());
  all.append_range(continued.value());
  return all;
}

Result<std::string> fetch_withheld_list(Session& session, JobId job) {
  const std::string name(withheld_list);
  Result<JobFiles> files =
      JobFiles::ask(session, {.job = job, .task = std::nullopt, .source = true, .below = name});
  if (!files.ok()) return files.error();
  const auto directory = attempt::TempFolder::make_at(attempt::TempFolder::plan());
  if (!directory.ok()) return directory.error();
  const auto delivered = files.value().bring(files.value().entries(), directory.value().path());
  if (!delivered.ok()) return delivered.error();
  if (!delivered.value().failed.empty())
    return Error{Code::io, "the list " + delivered.value().failed.front().reason};
  return posix::read_file_at(AT_FDCWD, directory.value().path() + "/" + name,
                             artifact::max_manifest_bytes);
}

}  // namespace

Result<std::vector<artifact::WithheldRow>> find_withheld(Session& session, const JobInput& input) {
  std::vector<artifact::WithheldRow> rows;
  if (input.name == input.path) return rows;
  const Result<JobDescription> job = describe_producer(session, input.job);
  if (!job.ok() || !*layout_of(job.value().spec).withholds ||
      (grid_of(job.value()) != nullptr && !is_one_task(*input.tasks) && !*input.is_by_task))
    return rows;
  Result<std::string> list = fetch_withheld_list(session, input.job);
  // A single output file does not depend on the job's source.
  if (!list.ok() && !input.layers->empty())
    return Error{list.error().code, "--data: cannot tell which files were withheld from " +
                                        name_of_job(input.job) + ": " + list.error().message};
  for (artifact::WithheldRow& row : artifact::decode_withheld(std::move(list).value_or("")))
    if (row.link == 0 && is_at_or_below(row.path, input.path)) {
      row.path.replace(0, input.path.size(), input.name);
      rows.push_back(std::move(row));
    }
  return rows;
}

Status find_layers(Session& session, JobInput& input, const wire::JobSummary& producer) {
  Result<InputLayers> layers = all_layers(session, input);
  const bool is_one_result = producer.outcome && (producer.tasks == 1 || is_one_task(*input.tasks));
  if ((!layers.ok() || !layers.value().empty()) && is_one_result &&
      is_output_file(session, input) &&
      (is_one_task(*input.tasks) || !find_grid(session, input.job)))
    return success();
  if (!layers.ok()) return layers.error();
  *input.layers = std::move(layers).value();
  return success();
}

}  // namespace gpl::client
