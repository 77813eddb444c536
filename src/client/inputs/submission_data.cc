// Turns each --data into uploaded files, or into an input that the worker fetches.
#include <algorithm>
#include <filesystem>
#include <utility>

#include "client/inputs/layer_search.h"
#include "client/inputs/producer.h"
#include "client/inputs/unstaged_data.h"
#include "gpl/client/fetch.h"
#include "gpl/client/job_choice.h"
#include "gpl/client/job_grid.h"
#include "gpl/client/submission.h"
#include "gpl/core/job_kind.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"

namespace gpl::client {

/// Afterwards `request_.data` has only the data that this client uploads.
Status Submission::take_data(Session& session, const Voice& voice) {
  for (DataWish& wish : std::exchange(request_.data, {})) {
    std::string& noted = request_.job.spec.data.emplace_back(wish.path + "=./" + wish.name);
    if (wish.job.empty()) {
      // A rerun must not take the path for a job's name once the file is gone.
      if (noted.find(':') < noted.find('/')) noted.insert(0, "./");
      request_.data.push_back(wish);
      if (Status added = add_data(selection_, wish.path, wish.name); !added.ok()) return added;
      continue;
    }
    // A job's name may end with the sign too.
    const bool is_whole = wish.job.ends_with('+') && !choose_job(session, wish.job, {}).ok();
    if (is_whole) wish.job.pop_back();
    const Result<std::optional<ChosenJob>> chosen =
        find_producer(session, request_.job, wish, voice);
    if (!chosen.ok())
      return Error{chosen.error().code, "--data " + wish.job + ":" + relative_path(wish.path) +
                                            ": " + chosen.error().message};
    if (!chosen.value()) {
      request_.job.spec.data.pop_back();
      continue;
    }
    const wire::JobSummary& producer = chosen.value()->job;
    noted.insert(0, selector_of({*chosen.value()}) + (is_whole ? "+:" : ":"));
    // The client downloads what a job description cannot name as an input. The files of a job
    // without rows have no hashes, so a worker cannot fetch them.
    const JobSpec& spec = request_.job.spec;
    const bool is_input = !*producer.has_no_rows && spec.staging != StagingMode::none &&
                          spec.inputs->size() < JobInput::max_count;
    if (!is_input && (is_whole || chosen.value()->tasks || find_grid(session, producer.id)))
      return Error{Code::unsupported, "--data " + wish.job + ":" + wish.path +
                                          ": a worker cannot fetch these files. Download "
                                          "them with 'gpl get', and pass the local path"};
    if (!is_input) request_.data.push_back(wish);
    Status taken = is_input ? add_input(session, *chosen.value(), wish, is_whole, voice)
                            : download_data(session, producer, wish);
    if (!taken.ok()) return taken;
  }
  depend_on_inputs(request_.job);
  if (Status same = check_unstaged_data(request_.job.spec, request_.data, selection_); !same.ok())
    return same;
  if (Status valid = validate(request_.job.spec); !valid.ok()) return valid;
  return check_kind(kind_of(request_.job));
}

Status Submission::add_input(Session& session, const ChosenJob& chosen, const DataWish& wish,
                             bool is_whole, const Voice& voice) {
  JobDescription& job = request_.job;
  const wire::JobSummary& producer = chosen.job;
  if (chosen.tasks && is_node_id(chosen.tasks->first))
    return Error{Code::invalid,
                 "--data cannot select one node of a task. Name the whole task, or download the "
                 "node's files with 'gpl get' first"};
  job.spec.inputs->push_back({producer.id,
                              std::filesystem::path(wish.path).lexically_normal().string(),
                              wish.name, wish.tasks ? wish.tasks : chosen.tasks});
  JobInput& input = job.spec.inputs->back();
  input.is_whole = is_whole;
  input.is_by_task =
      !*input.tasks &&
      (wish.is_by_task || std::ranges::count(job.after, Dependency{producer.id, After::each}) > 0);
  if (Status found = find_layers(session, input, wish.has_earlier_tasks); !found.ok())
    return Error{found.error().code,
                 "--data: " + name_of_job(producer.id) + ": " + found.error().message};
  if (*input.is_by_task && producer.tasks < count_tasks(job.shape) &&
      std::ranges::all_of(*input.layers,
                          [](const InputLayer& layer) { return layer.redone_by.empty(); }))
    voice.complain(
        "warning: " + name_of_job(producer.id) +
        " has fewer tasks. A task without a counterpart gets the files of all of them" +
        (is_whole ? ", and every task gets the outputs that --skip-existing found" : ""));
  if (std::ranges::find(job.after, producer.id, &Dependency::job) == job.after.end()) {
    // This is how a job resumes from the checkpoint of a failed one.
    const bool is_failed = producer.outcome && *producer.outcome != Outcome{Exited{0}};
    if (has_failed_already(chosen))
      voice.say("--data: " + name_of_job(producer.id) +
                " did not succeed, so its files may be incomplete");
    job.after.push_back({producer.id, is_failed ? After::any : After::ok});
  }
  return reserve_for_input(selection_, wish.name);
}

Status Submission::download_data(Session& session, const wire::JobSummary& producer,
                                 const DataWish& wish) {
  const JobId job = producer.id;
  Result<JobFiles> files = JobFiles::ask(session, {job, std::nullopt, false, has_ended(producer)});
  if (!files.ok()) return std::move(files).error();
  if (producer.tasks > 1 && !files.value().lacking().empty())
    return Error{Code::not_found, "--data: job " + wish.job + ": " + files.value().lacking()};
  std::vector<artifact::Entry> wanted = files.value().entries();
  std::erase_if(wanted, [&](const artifact::Entry& file) {
    return !(file.path + "/").starts_with(relative_path(wish.path) + "/");
  });
  if (wanted.empty()) {
    return Error{
        Code::not_found,
        "--data: job " + wish.job + " has no output file '" + wish.path +
            "'. The job has not created it, or --out already downloaded it, or it was deleted"};
  }
  if (Status made = make_temp_folder(); !made.ok()) return made;
  // Two wishes may name the same path of two jobs.
  const std::string target = temp_->path() + "/" + std::to_string(job.value);
  if (Status made = posix::make_folders(target, 0700); !made.ok()) return made;
  Result<artifact::Delivered> here = files.value().bring(wanted, target);
  if (!here.ok()) return std::move(here).error();
  if (!here.value().failed.empty()) {
    const artifact::Undelivered& first = here.value().failed.front();
    return Error{Code::io,
                 "--data: " + first.entry.path + " of job " + wish.job + " " + first.reason};
  }
  return add_data(selection_, target + "/" + enclosed_path(wish.path), wish.name);
}

}  // namespace gpl::client
