#include "client/inputs/submission_data.h"

#include <algorithm>
#include <filesystem>
#include <ranges>
#include <utility>

#include "client/inputs/layer_search.h"
#include "client/inputs/producer.h"
#include "client/inputs/unstaged_data.h"
#include "gpl/client/job_choice.h"
#include "gpl/client/project_layout.h"
#include "gpl/client/submission.h"
#include "gpl/core/job_kind.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

/// Whether the data has a link to anything but a file or directory that is sent with the project.
/// The job gets the target instead.
bool has_outward_link(const artifact::Selection& selection, const SubmissionRequest& request,
                      const DataWish& wish) {
  const std::filesystem::path source = request.source;
  std::error_code missing;
  return std::ranges::any_of(selection.entries, [&](const artifact::Entry& entry) {
    if (entry.type != artifact::EntryType::symlink || !is_at_or_below(entry.path, wish.name))
      return false;
    const std::string target =
        std::filesystem::canonical(source / relative_path(entry.path), missing);
    const std::string stored = stored_path_at(request.source, target);
    return !missing &&
           (split_level(stored).level > project_levels(request.job.spec) ||
            !std::ranges::binary_search(selection.entries, stored, {}, &artifact::Entry::path));
  });
}

Status take_local_data(SubmissionRequest& request, artifact::Selection& selection, DataWish wish) {
  JobSpec& spec = request.job.spec;
  std::string& noted = spec.data.emplace_back(wish.path + "=./" + wish.name);
  // A rerun must not take the path for a job's name once the file is gone.
  if (noted.find(':') < noted.find('/')) noted.insert(0, "./");
  const bool is_staged = std::exchange(wish.is_staged, false);
  if (const auto added = std::ranges::find_last(spec.stage, wish.path); is_staged && !added.empty())
    spec.stage.erase(added.begin());
  request.data.push_back(wish);
  if (is_staged && !has_outward_link(selection, request, wish)) return success();
  return add_data(selection, wish.path, wish.name);
}

Status check_producer(const JobSpec& consumer, const ChosenJob& producer) {
  if (consumer.staging == StagingMode::none)
    return Error{Code::invalid,
                 "a job with --no-stage cannot receive files. Remove --no-stage, or download them "
                 "with 'gpl get' first"};
  if (producer.tasks && is_node_id(producer.tasks->first))
    return Error{Code::invalid,
                 "one node of a task cannot be selected. Name the whole task, or download the "
                 "node's files with 'gpl get' first"};
  if (*producer.job.has_no_rows)
    return Error{Code::unsupported,
                 "a worker cannot fetch the files of a job of gpl 0.1.0. Download them with 'gpl "
                 "get', and pass the local path"};
  return success();
}

Status take_input(Session& session, JobDescription& job, artifact::Selection& selection,
                  DataWish wish, const Voice& voice) {
  const std::string path = std::filesystem::path(wish.path).lexically_normal();
  if (!lies_in_a_folder(path))
    return Error{Code::invalid, "that is not a path inside a job's directory"};
  // JOB+ is another spelling of JOB, but a job's name may end with the sign too.
  if (wish.job.ends_with('+') && !choose_job(session, wish.job, {}).ok()) wish.job.pop_back();
  const Result<std::optional<ChosenJob>> found = find_producer(session, job, wish, voice);
  if (!found.ok()) return found.error();
  if (!found.value()) return success();
  const ChosenJob& chosen = *found.value();
  const wire::JobSummary& producer = chosen.job;
  if (Status usable = check_producer(job.spec, chosen); !usable.ok()) return usable;
  if (!std::ranges::contains(job.after, producer.id, &Dependency::job)) {
    const Result<After> condition = input_condition(job, chosen, wish.name);
    if (!condition.ok()) return condition.error();
    job.after.push_back({producer.id, condition.value()});
  }

  job.spec.data.push_back(selector_of({chosen}) + ":" + wish.path + "=./" + wish.name);
  JobInput& input = job.spec.inputs->emplace_back(
      JobInput{producer.id, path, wish.name, wish.tasks ? wish.tasks : chosen.tasks});
  input.is_whole = true;
  input.is_by_task =
      !*input.tasks &&
      (wish.is_by_task || std::ranges::contains(job.after, Dependency{producer.id, After::each}));
  if (Status layered = find_layers(session, input, producer); !layered.ok()) return layered;
  if (*input.is_by_task && producer.tasks < count_tasks(job.shape) &&
      std::ranges::all_of(
          *input.layers, [](const InputLayer& layer) { return layer.redone_by.empty(); }))
    voice.say(name_of_job(producer.id) +
              " has fewer tasks. A task without a counterpart gets the files of all of them");
  return reserve_for_input(selection, wish.name, input.name == input.path);
}

}  // namespace

Status settle_data(Session& session, SubmissionRequest& request, artifact::Selection& selection,
                   const Voice& voice) {
  place_data(request);
  for (const DataWish& wish : std::exchange(request.data, {})) {
    if (wish.job.empty()) {
      if (Status taken = take_local_data(request, selection, wish); !taken.ok()) return taken;
    } else if (Status taken = take_input(session, request.job, selection, wish, voice);
               !taken.ok()) {
      return Error{taken.error().code, "--data " + wish.job + ":" + relative_path(wish.path) +
                                           ": " + taken.error().message};
    }
  }
  depend_on_inputs(request.job);
  if (Status same = check_unstaged_data(request.job.spec, request.data, selection); !same.ok())
    return same;
  if (Status valid = validate(request.job.spec); !valid.ok()) return valid;
  return check_kind(kind_of(request.job));
}

}  // namespace gpl::client
