#include "jobspec/rerun/original_files.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include "gpl/artifact/placed_entries.h"
#include "gpl/client/callers_python.h"
#include "gpl/client/private_queue.h"
#include "gpl/client/project_layout.h"
#include "gpl/client/provenance.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "jobspec/option_values.h"

namespace gpl::jobspec {
namespace {

Error needs_current_files(const std::string& subject) {
  return {Code::unsupported,
          subject +
              " needs the current files. Rerun from the job's directory without --as-it-was, or "
              "restore that directory with 'gpl get --source' and submit there"};
}

/// Local paths are relative to `here`, which need not be the job's directory.
Status anchor_new_files(JobRequest& request, const JobSpec& old,
                        const std::filesystem::path& here) {
  for (const std::string& path : request.options.all("stage")) {
    const std::string name = client::staged_path_of(here, path);
    if (const auto [level, rest] = split_level(name); rest.empty() || level > project_levels(old))
      return Error{Code::invalid, in_quotes(path) +
                                      " is not inside the current directory or its project. Send "
                                      "it with --data PATH=NAME"};
    request.data.push_back({"", path, name});
  }
  request.job.spec.stage = old.stage;
  for (client::DataWish& wish : request.data) {
    if (wish.alias.empty() && artifact::is_scaffolding(wish.name == "." ? "" : wish.name))
      return needs_current_files("--data " + wish.path);
    if (wish.job.empty()) wish.path = here / wish.path;
  }
  return success();
}

Result<client::SubmissionRequest> request_for_additions(JobRequest request,
                                                        const wire::JobSummary& original,
                                                        const Surroundings& around,
                                                        const client::Voice& voice) {
  const JobSpec& old = original.description->spec;
  JobSpec& spec = request.job.spec;
  // The job may be another user's, so it must not choose variables or paths of this machine.
  for (const std::string& secret : spec.secrets)
    if (std::ranges::count(request.options.all("secret"), secret) == 0)
      return Error{Code::unsupported, "secrets are deleted when a job ends. Pass --secret " +
                                          printable(secret) + " again"};
  if (spec.staging != old.staging) return needs_current_files("--no-stage");
  if (spec.omits_project_files != old.omits_project_files)
    return needs_current_files("--no-project-files");
  if (Status anchored = anchor_new_files(request, old, around.here); !anchored.ok())
    return anchored.error();
  if (!original.is_own) spec.data = spec.stage = {};
  if (request.options.has("no-git"))
    std::erase_if(spec.env, [](const EnvironmentVariable& each) {
      return each.name.starts_with("GPL_GIT_");
    });
  depend_on_inputs(request.job);

  Result<client::SubmissionRequest> made = submission_of(request, around.folders, around.here);
  if (!made.ok()) return made;
  client::SubmissionRequest& additions = made.value();
  additions.job.spec.folder = old.folder;
  additions.job.spec.umask = old.umask;
  additions.skips_directory = true;
  client::place_data(additions);
  additions.python_is_settled =
      !request.options.has("environment") && !request.options.has("image");
  if (additions.python_is_settled) return made;
  client::choose_python(additions, false, voice);
  if (*additions.job.requirement.locked || (additions.python && !additions.python->sources.empty()))
    return needs_current_files("an --environment with a lock file or editable installs");
  return made;
}

std::vector<std::string> paths_replaced_by(const JobRequest& request,
                                           const client::SubmissionRequest& additions) {
  std::vector<std::string> paths;
  paths.reserve(additions.data.size());
  for (const client::DataWish& wish : additions.data)
    if (!wish.has_earlier_tasks) paths.push_back(wish.name);
  for (const std::string& text : request.options.all("worker-data"))
    paths.push_back(parse_worker_data(text).name);
  if (request.options.has("no-git"))
    paths.push_back(stored_path(project_levels(request.job.spec), ".git"));
  if (request.options.has("image") ||
      (request.options.has("environment") && !*request.job.requirement.image))
    paths.emplace_back(ContainerImage::staged_path);
  std::erase(paths, "");
  return paths;
}

/// The submission has named only the data sets that it uploaded, and the environment.
void keep_original_data_sets(std::vector<DataSet>& sets, const wire::JobSummary& original,
                             const std::vector<std::string>& replaced) {
  std::erase_if(sets, [](const DataSet& set) { return set.kind == DataSet::Kind::folder; });
  const std::vector<client::DataOrigin> origins = client::provenance_of(original)->data;
  for (const DataSet& set : original.description->requirement.data) {
    const bool is_replaced = std::ranges::any_of(origins, [&](const client::DataOrigin& data) {
      return data.source == set.name && std::ranges::count(replaced, data.name) > 0;
    });
    if (set.kind == DataSet::Kind::arguments ||
        (!is_environment(set) && !is_replaced && sets.size() < most_data_sets))
      sets.push_back(set);
  }
}

}  // namespace

Result<JobId> submit_with_original_files(client::Session& session, const JobRequest& request,
                                         const Rerun& rerun, const Surroundings& around,
                                         const client::Voice& voice) {
  Result<client::SubmissionRequest> additions =
      request_for_additions(request, rerun.job, around, voice);
  if (!additions.ok()) return additions.error();
  const std::vector<std::string> replaced = paths_replaced_by(request, additions.value());
  auto submission = client::Submission::begin(session, std::move(additions).value(), voice);
  if (!submission.ok()) return submission.error();
  if (Status uploaded = submission.value().bring_tree(session, voice); !uploaded.ok())
    return uploaded.error();

  wire::SubmitJob job = submission.value().question(false);
  keep_original_data_sets(job.job.requirement.data, rerun.job, replaced);
  wire::RerunJob message{job.request, rerun.job.id};
  *message.description = std::move(job.job);
  message.secrets = std::move(job.secrets);
  *message.replaced_paths = replaced;
  message.packages = job.packages;
  message.shell = client::shell_for(session);
  const client::NotTaken progress(session, nullptr, voice);
  const Result<wire::Submitted> submitted = session.ask_for<wire::Submitted>(message);
  if (!submitted.ok()) return submitted.error();
  return submitted.value().job;
}

}  // namespace gpl::jobspec
