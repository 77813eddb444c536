#include "client/run/producer.h"

#include <algorithm>
#include <filesystem>
#include <string>
#include <utility>

#include "gpl/client/fetch.h"
#include "gpl/client/job_choice.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

/// Returns the description of the job if it failed without leaving its checkpoint directory `path`.
std::optional<JobDescription> describe_if_unsaved(Session& session, const wire::JobSummary& job,
                                                  const std::string& path) {
  if (!job.outcome || *job.outcome == Outcome{Exited{0}} ||
      status_of(job).checkpoint != CheckpointState::not_saved)
    return std::nullopt;
  Result<ChosenJob> whole = choose_job(session, std::to_string(job.id.value), {.details = true});
  if (!whole.ok()) return std::nullopt;
  const std::optional<JobDescription>& description = whole.value().job.description;
  if (!description || !description->checkpoint || description->checkpoint->folder != path)
    return std::nullopt;
  const Result<JobFiles> files = JobFiles::ask(session, {job.id, std::nullopt, false, true});
  const auto is_saved = [&](const artifact::Entry& file) {
    return description->checkpoint->covers(file.path);
  };
  const auto is_unknown = [](const wire::MissingFiles& missing) {
    return missing.cause != wire::MissingFiles::Cause::interrupted;
  };
  if (!files.ok() || std::ranges::any_of(files.value().entries(), is_saved) ||
      std::ranges::any_of(files.value().missing(), is_unknown))
    return std::nullopt;
  return description;
}

}  // namespace

Result<std::optional<wire::JobSummary>> find_producer(Session& session,
                                                      const JobDescription& consumer,
                                                      const DataWish& wish, const Voice& voice) {
  const std::string path = std::filesystem::path(wish.path).lexically_normal();
  for (std::string selector = wish.job;;) {
    Result<ChosenJob> chosen = choose_job(session, selector, {});
    if (!chosen.ok()) return chosen.error();
    wire::JobSummary& job = chosen.value().job;
    const std::optional<JobDescription> unsaved = describe_if_unsaved(session, job, path);
    if (!unsaved) return std::optional(std::move(job));
    const std::string problem =
        "--data: " + name_of_job(job.id) + " ended before it saved a checkpoint";
    const auto& inputs = *unsaved->spec.inputs;
    const auto given = std::ranges::find(inputs, path, &JobInput::name);
    if (given != inputs.end() && given->path == path) {
      voice.say(problem + ". Using the checkpoint of " + name_of_job(given->job) +
                ", from which it started");
      selector = std::to_string(given->job.value);
    } else if (given == inputs.end() && consumer.checkpoint &&
               consumer.checkpoint->folder == wish.name) {
      voice.say(problem + ", so the new job starts without one");
      return std::optional<wire::JobSummary>();
    } else {
      return std::optional(std::move(job));
    }
  }
}

}  // namespace gpl::client
