#include "gpl/jobspec/rerun_request.h"

#include <algorithm>
#include <filesystem>
#include <functional>
#include <set>
#include <utility>

#include "gpl/client/callers_python.h"
#include "gpl/client/fetch.h"
#include "gpl/client/fetch_attachment.h"
#include "gpl/client/job_words.h"
#include "gpl/client/private_queue.h"
#include "gpl/config/caller_variables.h"
#include "gpl/core/job_fields.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/packed_environment.h"
#include "gpl/jobspec/ignored_options.h"
#include "gpl/jobspec/input_warnings.h"
#include "gpl/jobspec/job_attachments.h"
#include "gpl/slurm/submit/shared_directory.h"
#include "gpl/slurm/syntax/batch_directives.h"
#include "jobspec/batch_request.h"
#include "jobspec/named_paths.h"
#include "jobspec/rerun/original_files.h"

namespace gpl::jobspec {
namespace {

/// Turns inputs back into --data, so that the submission finds their layers again.
void redirect_inputs(JobRequest& asked, const Rerun& rerun) {
  JobSpec& spec = asked.job.spec;
  std::erase_if(*spec.inputs, [&](const JobInput& input) {
    const auto producer = rerun.producers.find(input.job);
    const bool is_redirected = producer != rerun.producers.end();
    if (!is_redirected && !rerun.uses_current_files) return false;
    // A rerun of another user's job keeps its inputs, but not the options that named them.
    const auto named = std::ranges::find(asked.data, input.name, &client::DataWish::name);
    client::DataWish& wish = named != asked.data.end() ? *named : asked.data.emplace_back();
    wish = {.job = client::selector_of(input),
            .path = input.path,
            .name = input.name,
            .has_earlier_tasks = is_redirected || !input.layers->empty(),
            .is_by_task = *input.is_by_task,
            .tasks = *input.tasks};
    if (wish.has_earlier_tasks)
      wish.job = std::to_string((is_redirected ? producer->second.back() : input.job).value);
    std::erase_if(spec.data,
                  [&](const std::string& text) { return text.ends_with("=./" + input.name); });
    return true;
  });
}

/// Adds the original's conditions on the jobs of these inputs, unless `after` has one.
void keep_input_conditions(const Rerun& rerun, const std::function<bool(const JobInput&)>& is_kept,
                           std::vector<Dependency>& after) {
  if (!rerun.job.description) return;
  const JobDescription& old = *rerun.job.description;
  for (const JobInput& input : *old.spec.inputs) {
    if (!is_kept(input) || std::ranges::contains(after, input.job, &Dependency::job)) continue;
    for (const Dependency& dependency : old.after)
      if (dependency.job == input.job) after.push_back(dependency);
  }
}

bool names_job_of(const client::DataWish& wish, const JobInput& input) {
  return wish.job == client::selector_of(input) || wish.job == std::to_string(input.job.value);
}

/// A new --after replaces the condition on an input's job.
void keep_input_conditions(client::Session& session, const Rerun& rerun, JobRequest& request) {
  std::set<JobId> named;
  for (const std::string& name : request.after_names)
    for (const client::ChosenJob& chosen : client::choose_jobs(session, {name}, {}).value_or({}))
      named.insert(chosen.job.id);
  const auto is_kept = [&](const JobInput& input) {
    const auto names_it = [&](const client::DataWish& wish) { return names_job_of(wish, input); };
    return !named.contains(input.job) &&
           (std::ranges::contains(*request.job.spec.inputs, input.job, &JobInput::job) ||
            std::ranges::any_of(request.data, names_it));
  };
  keep_input_conditions(rerun, is_kept, request.job.after);
}

/// Whether the missing files are those of a task that is rerun.
bool concerns_rerun(const wire::MissingFiles& missing, const Rerun& rerun) {
  return rerun.tasks.empty() || std::ranges::any_of(missing.tasks, [&](const TaskRange& ids) {
           const TaskRange lost = array_tasks_of(ids);
           return std::ranges::any_of(rerun.tasks, [&](const TaskRange& each) {
             return each.first <= lost.last && lost.first <= each.last;
           });
         });
}

/// In a case of doubt, this returns false, and the worker decides.
bool is_input_lost(const JobInput& input, const client::JobFiles& files, const Rerun& rerun) {
  using Cause = wire::MissingFiles::Cause;
  if (std::ranges::contains(files.missing(), Cause::unreachable, &wire::MissingFiles::cause))
    return false;
  bool has_whole_copy = false;
  bool lacks_listed_file = false;
  for (const wire::ResultFile& file : files.listed()) {
    const std::optional<wire::StoredFile>& stored = *file.stored;
    if (!stored || !is_at_or_below(file.path, input.path)) continue;
    if (!stored->unavailable.empty()) lacks_listed_file = true;
    if (file.path == input.path || stored->is_from_checkpoint) has_whole_copy = true;
  }
  return std::ranges::any_of(files.missing(), [&](const wire::MissingFiles& missing) {
    return missing.cause == Cause::lost && (!*input.is_by_task || concerns_rerun(missing, rerun)) &&
           (missing.message.empty() ? lacks_listed_file : !has_whole_copy);
  });
}

Status check_resumed_inputs(client::Session& session, const Rerun& rerun,
                            const std::function<bool(const JobInput&)>& is_kept) {
  if (!rerun.resumes || !rerun.job.description) return success();
  for (const JobInput& input : *rerun.job.description->spec.inputs) {
    if (!is_kept(input)) continue;
    const auto files =
        client::JobFiles::ask(session, {input.job, std::nullopt, false, true}, *input.tasks);
    if (files.ok() && is_input_lost(input, files.value(), rerun))
      return Error{
          Code::not_found,
          "its input " + in_quotes(relative_path(input.path)) + " from " + name_of_job(input.job) +
              " was lost with a machine that left the cluster. To create it again and "
              "resume, run 'gpl rerun --resume " +
              client::job_argument(input.job) + " " + client::job_argument(rerun.job.id) + "'"};
  }
  return success();
}

Status check_unsaved_files(client::Session& session, const Rerun& rerun) {
  using Cause = wire::MissingFiles::Cause;
  const auto files = client::JobFiles::ask(session, {rerun.job.id, std::nullopt, false, true});
  const auto is_gone = [&](const wire::MissingFiles& missing) {
    return (missing.cause == Cause::lost || missing.cause == Cause::interrupted) &&
           !missing.message.empty() && concerns_rerun(missing, rerun);
  };
  if (!files.ok() || std::ranges::none_of(files.value().missing(), is_gone)) return success();
  return Error{
      Code::not_found,
      std::string("its unsaved files are on a machine that is unreachable or has left "
                  "the cluster. ") +
          (rerun.job.description->checkpoint ? "Omit --generation to resume from its checkpoint"
                                             : "Omit --resume to start again")};
}

/// The current files include the batch script. The job's options stay as they were.
Status take_current_script(JobRequest& asked, const client::Voice& voice) {
  const auto stored = asked.attachments.find(attempt::script_path);
  if (stored == asked.attachments.end()) return success();
  const std::string& file = asked.job.spec.command.front();
  Result<std::string> current = read_batch_script(file);
  if (!current.ok()) return Error{Code::invalid, current.error().message + ". Try --as-it-was"};
  const auto options_in = [&](const std::string& text) {
    std::vector<std::string> options;
    if (const Result<slurm::BatchDirectives> read = slurm::parse_batch_directives(text, file);
        read.ok())
      for (const slurm::BatchDirective& each : read.value().active)
        options.push_back(each.option.name + "=" + each.option.value);
    return options;
  };
  if (options_in(stored->second) != options_in(current.value()))
    voice.complain("warning: a rerun ignores the changes to the #SBATCH lines of " + file +
                   ". To apply them, use 'gpl submit'");
  stored->second = std::move(current).value();
  return success();
}

}  // namespace

Result<JobRequest> original_request(client::Session& session, const Rerun& rerun) {
  JobRequest asked;
  JobDescription& job = asked.job;
  for (const FieldUse use : {FieldUse::rerun, FieldUse::rerun_merged})
    copy_fields(use, *rerun.job.description, job);
  job.after = rerun.after;
  if (rerun.drops_pin) job.requirement.on.clear();
  if (job.checkpoint) {
    job.checkpoint->rerun_of = rerun.job.id;
    job.checkpoint->resumes = rerun.resumes;
    job.checkpoint->generation = rerun.generation;
  }
  if (const Status some = rerun.tasks.empty() ? success() : narrow_to(job, rerun.tasks); !some.ok())
    return some.error();
  if (!rerun.tasks.empty()) job.continues = rerun.continues;
  if (!rerun.uses_current_files) {
    redirect_inputs(asked, rerun);
    return asked;
  }
  if (needs_shared_directory(job.spec))
    if (Status found = slurm::require_shared_directory(job.spec); !found.ok()) return found.error();
  // Submission finds the rest again.
  job.tree.clear();
  *job.spec.layout = {};
  if (std::erase_if(job.spec.env, [](const EnvironmentVariable& each) {
        return each.name.starts_with("GPL_GIT_");
      }) == 0)
    asked.options.values["no-git"];
  Requirement& needs = job.requirement;
  needs.data.clear();
  if (needs.python) needs.environment = needs.python->environment.root;
  if (needs.environment.empty()) needs.environment = "none";
  if (needs.python) *needs.locked = {};  // gpl added it, and decides again
  needs.python = {};
  for (const std::string& text : std::exchange(job.spec.data, {})) {
    Result<client::DataWish> wish = client::parse_data(text);
    if (!wish.ok()) return wish.error();
    asked.data.push_back(std::move(wish).value());
  }
  redirect_inputs(asked, rerun);
  for (const std::string_view path : attempt::attachments_of(job)) {
    Result<std::string> bytes = client::fetch_attachment(session, rerun.job.id, path);
    if (!bytes.ok()) return bytes.error();
    asked.attachments.emplace(path, std::move(bytes).value());
  }
  return asked;
}

Result<JobId> submit_rerun(client::Session& session, JobRequest request, const Rerun& rerun,
                           const Surroundings& around, const client::Voice& voice) {
  warn_of_ignored_options(request, RunMode::detached);
  if (rerun.job.is_own && request.job.spec.name == rerun.job.name)
    request.job.sweep = sweep_of(rerun.job);
  keep_input_conditions(session, rerun, request);
  const auto is_kept = [&](const JobInput& input) {
    return std::ranges::contains(*request.job.spec.inputs, input) ||
           std::ranges::any_of(request.data, [&](const client::DataWish& wish) {
             return wish.name == input.name && names_job_of(wish, input);
           });
  };
  if (Status usable = check_resumed_inputs(session, rerun, is_kept); !usable.ok())
    return usable.error();
  if (const auto& wish = request.job.checkpoint; wish && *wish->generation == Generation::unsaved) {
    if (Status usable = check_unsaved_files(session, rerun); !usable.ok()) return usable.error();
    request.job.after.push_back({rerun.job.id, After::any});
  }
  if (!rerun.uses_current_files)
    return submit_with_original_files(session, request, rerun, around, voice);
  if (Status taken = take_current_script(request, voice); !taken.ok()) return taken.error();
  auto whole = submission_of(request, around.folders, around.here);
  if (!whole.ok()) return whole.error();
  client::UploadConsent& consent = whole.value().consent;
  if (*request.job.spec.batch)
    consent.paths.emplace(std::filesystem::path(around.here) / request.job.spec.command.front(),
                          client::UploadConsent::Namer::earlier_job);
  attribute_to_project(consent, around.here);
  client::choose_python(whole.value(), false, voice);
  auto submission = client::Submission::begin(session, std::move(whole).value(), voice);
  return submission.ok() ? client::submit_detached(session, submission.value(), voice)
                         : submission.error();
}

Result<JobId> submit_unchanged(client::Session& session, const Rerun& rerun,
                               const client::Voice& voice) {
  const auto is_kept = [](const JobInput&) { return true; };
  if (Status usable = check_resumed_inputs(session, rerun, is_kept); !usable.ok())
    return usable.error();
  const client::NotTaken not_taken(session, nullptr, voice);
  const Result<RequestId> id = client::draw_request_id();
  if (!id.ok()) return id.error();
  std::vector<Dependency> after = rerun.after;
  keep_input_conditions(rerun, is_kept, after);
  wire::RerunJob request{
      id.value(), rerun.job.id, false, rerun.tasks, after, client::enclosing_job(), rerun.resumes};
  request.shell = client::shell_for(session);
  // A job of an earlier release has no PATH of its own.
  if (*request.shell) *request.caller = CallerState{config::pack_own_variables()};
  const auto made = session.ask_for<wire::Submitted>(request);
  if (!made.ok()) return made.error();
  return made.value().job;
}

}  // namespace gpl::jobspec
