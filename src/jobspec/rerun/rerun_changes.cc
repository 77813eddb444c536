// Applies job options to the description of an earlier job. The readers of the option table write
// into that description, so only options that are read together need a rule here.
#include <set>
#include <utility>

#include "gpl/cli/user_files.h"
#include "gpl/core/command_line.h"
#include "gpl/core/job_fields.h"
#include "jobspec/job_options.h"
#include "jobspec/option_values.h"
#include "jobspec/rerun/rerun_shape.h"

namespace gpl::jobspec {
namespace {

/// Among the items with equal keys, keeps the last.
template <class Item, class Key>
void keep_last_of_each(std::vector<Item>& items, Key key) {
  std::set<std::string> seen;
  std::vector<Item> kept;
  for (std::size_t i = items.size(); i-- > 0;)
    if (seen.insert(std::invoke(key, items[i])).second) kept.push_back(std::move(items[i]));
  items.assign(kept.rbegin(), kept.rend());
}

void inherit_option(cli::ParsedOptions& options, const char* name, std::string value) {
  options.values.try_emplace(name, std::vector{std::move(value)});
}

/// The GPU options are validated together, so the reader needs the old ones too.
void inherit_gpu_options(const Requirement& old, cli::ParsedOptions& options) {
  if (old.gpus == 0 || number_in<int>(options.last("gpus")) == 0) return;
  inherit_option(options, "gpus", std::to_string(old.gpus));
  if (old.kind) inherit_option(options, "gpu", std::string(name_of(*old.kind)));
  if (old.gpu_memory_bytes)
    inherit_option(options, "gpu-memory", std::to_string(*old.gpu_memory_bytes));
  if (!old.gpu_model.empty()) inherit_option(options, "gpu-model", old.gpu_model);
  if (old.compute_capability)
    inherit_option(options, "compute-capability", to_string(*old.compute_capability));
  if (old.gpu_share) options.values["gpu-share"];
  if (!*old.checks_builds) options.values["no-build-check"];
}

/// Without GPUs, --integration sets a variable that would keep a rerun with GPUs on the CPU.
void drop_cpu_only_variables(const Requirement& old, JobSpec& spec) {
  for (const Integration& row : integrations())
    if (std::ranges::count(old.frameworks, row.framework, &FrameworkWish::name) > 0)
      std::erase_if(spec.env, [&](const EnvironmentVariable& each) {
        return each.name + "=" + each.value == row.without_gpu;
      });
}

bool replaces_software(const Requirement& old, const cli::ParsedOptions& changes) {
  return changes.has("image") ||
         (changes.has("environment") && !(*old.image && changes.last("environment") == "none"));
}

/// `needs` has what the options alone describe.
void merge_requirement(Requirement& needs, const Requirement& old,
                       const cli::ParsedOptions& changes) {
  fill_fields(FieldUse::rerun, old, needs);
  if (changes.has("same-path")) needs.no_same_path = false;
  if (changes.has("no-same-path")) needs.same_path = false;
  if (!changes.has("on")) needs.hosts = old.hosts;
  if (!changes.has("platform")) needs.platform = old.platform;
  if (!changes.has("on") && std::ranges::count(*needs.exclude, old.on) == 0) needs.on = old.on;
  for (const std::string& peer : *old.exclude)
    if (peer != needs.on) needs.exclude->push_back(peer);
  keep_last_of_each(*needs.exclude, std::identity());
  needs.labels.insert(needs.labels.begin(), old.labels.begin(), old.labels.end());
  keep_last_of_each(needs.labels, &Label::key);
  const std::vector<FrameworkWish> given = needs.frameworks;
  for (const FrameworkWish& wish : old.frameworks)
    if (!changes.has("image") && std::ranges::count(given, wish.name, &FrameworkWish::name) == 0)
      needs.frameworks.push_back(wish);
  if (!changes.has("image") && !(*old.image && replaces_software(old, changes)))
    needs.built_for = old.built_for;
  if (replaces_software(old, changes)) return;
  needs.environment = old.environment;
  needs.python = old.python;
  needs.tools = old.tools;
  needs.locked = old.locked;
  needs.image = old.image;
}

/// New data replaces old data of the same name, whichever option gave either.
void drop_replaced_data(JobRequest& request, const cli::ParsedOptions& changes) {
  std::set<std::string> names;
  for (const std::string& text : changes.all("data")) {
    const client::DataWish wish = client::parse_data(cli::expand_home(text)).value_or({});
    names.insert({wish.name, wish.alias});
  }
  // An input without a NAME has two places, and is replaced at both.
  const std::vector<JobInput>& inputs = *request.job.spec.inputs;
  std::vector<client::DataWish> old = request.data;
  for (const JobInput& input : inputs)
    old.push_back({client::selector_of(input), input.path, input.name});
  for (const client::DataWish& alias : old)
    if (!alias.job.empty() && alias.name == base_name(alias.path) && names.contains(alias.name) &&
        std::ranges::any_of(old, [&](const client::DataWish& own) {
          return own.job == alias.job && own.name == alias.path;
        }))
      names.insert(alias.path);
  for (const std::string& text : changes.all("worker-data"))
    names.insert(parse_worker_data(text).name);
  if (replaces_software(request.job.requirement, changes))
    names.emplace(ContainerImage::staged_path);
  names.erase("");
  const auto is_replaced = [&](const auto& data) { return names.contains(data.name); };
  JobSpec& spec = request.job.spec;
  std::erase_if(request.data, is_replaced);
  std::erase_if(*spec.inputs, is_replaced);
  std::erase_if(spec.data, [&](const std::string& text) {
    return is_replaced(client::parse_data(text).value_or({}));
  });
  if (*spec.worker_data) std::erase_if(**spec.worker_data, is_replaced);
  if (worker_data_of(spec).empty()) *spec.worker_data = {};
}

/// `spec` has only the new variables and secrets. Either kind replaces an old one of its name.
void merge_variables(JobSpec& spec, JobSpec old) {
  const auto is_set = [&](const std::string& name) {
    return std::ranges::count(spec.env, name, &EnvironmentVariable::name) > 0 ||
           std::ranges::count(spec.secrets, name) > 0;
  };
  if (is_set("PYTHONPATH")) *spec.python_path = {};
  std::erase_if(old.env, [&](const EnvironmentVariable& each) { return is_set(each.name); });
  std::erase_if(old.secrets, is_set);
  spec.env.insert(spec.env.begin(), old.env.begin(), old.env.end());
  spec.secrets.insert(spec.secrets.begin(), old.secrets.begin(), old.secrets.end());
}

Status prepare_command(JobRequest& request, cli::ParsedOptions& options, const Rerun& rerun) {
  JobSpec& spec = request.job.spec;
  if (options.rest.empty()) {
    options.rest = spec.command;
    return success();
  }
  const JobKind kind = kind_of(*rerun.job.description).with({JobTrait::new_command});
  if (Status permitted = check_kind(kind); !permitted.ok()) return permitted;
  const bool is_same_program = options.rest.front() == spec.command.front();
  if (*spec.batch && !is_same_program)
    return Error{Code::invalid, "the command must start with the job's batch script, " +
                                    in_quotes(spec.command.front())};
  if (!is_same_program && !*request.job.requirement.image) *request.job.requirement.built_for = {};
  if (!is_same_program) *spec.required_outputs = {};
  spec.has_long_command = false;
  request.attachments.erase(std::string(attempt::command_path));
  return success();
}

Status merge_checkpoint(JobDescription& job, const JobDescription& old,
                        const cli::ParsedOptions& changes, const Rerun& rerun) {
  if (!old.checkpoint && job.checkpoint && rerun.resumes) {
    job.checkpoint->rerun_of = rerun.job.id;
    job.checkpoint->resumes = true;
    job.checkpoint->generation = Generation::unsaved;
  }
  if (!old.checkpoint) return success();
  const CheckpointWish given = std::exchange(*job.checkpoint, *old.checkpoint);
  if (*old.checkpoint->resumes && given.folder != old.checkpoint->folder)
    return Error{Code::invalid, "--resume needs the job's own --checkpoint, " +
                                    in_quotes(relative_path(old.checkpoint->folder))};
  if (given.folder != old.checkpoint->folder) job.checkpoint->is_pattern = given.is_pattern;
  job.checkpoint->folder = given.folder;
  if (changes.has("checkpoint-every")) job.checkpoint->every = given.every;
  if (changes.has("resume-args")) job.checkpoint->resume_arguments = given.resume_arguments;
  return success();
}

}  // namespace

cli::ParsedOptions job_changes(const cli::ParsedOptions& options,
                               std::vector<std::string> command) {
  cli::ParsedOptions changes{{}, std::move(command)};
  for (const JobOption& option : job_options)
    if (option.describes_job() && options.has(option.row.name))
      changes.values.insert(*options.values.find(option.row.name));
  return changes;
}

Result<JobRequest> apply_changes(JobRequest request, const cli::ParsedOptions& changes,
                                 const Rerun& rerun) {
  cli::ParsedOptions options = changes;
  options.add(request.options);
  if (Status fits = prepare_command(request, options, rerun); !fits.ok()) return fits.error();
  if (Status fits = prepare_shape(request, options, rerun); !fits.ok()) return fits.error();
  drop_replaced_data(request, changes);
  JobDescription old = request.job;
  inherit_gpu_options(old.requirement, options);
  if (old.checkpoint) inherit_option(options, "checkpoint", old.checkpoint->folder);
  if (number_in<int>(changes.last("retries")) == 0) request.job.retry_on.clear();
  request.job.spec.env.clear();
  request.job.spec.secrets.clear();

  Result<JobRequest> changed = read_job(options, std::move(request));
  if (!changed.ok()) return changed;
  JobDescription& job = changed.value().job;
  if (old.requirement.gpus == 0 && job.requirement.gpus > 0)
    drop_cpu_only_variables(old.requirement, old.spec);
  merge_variables(job.spec, old.spec);
  merge_requirement(job.requirement, old.requirement, changes);
  keep_last_of_each(job.spec.outputs, std::identity());
  for (std::string& path : required_outputs_of(changed.value())) {
    auto& required = *job.spec.required_outputs;
    (required ? *required : required.emplace()).push_back(std::move(path));
  }
  if (Status merged = merge_checkpoint(job, old, changes, rerun); !merged.ok())
    return merged.error();
  if (Status merged = merge_shape(changed.value(), old, changes, rerun); !merged.ok())
    return merged.error();
  return changed;
}

}  // namespace gpl::jobspec
