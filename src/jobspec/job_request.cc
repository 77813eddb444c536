#include "gpl/jobspec/job_request.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "gpl/cli/output.h"
#include "gpl/cli/session.h"
#include "gpl/cli/user_files.h"
#include "gpl/client/caller_state.h"
#include "gpl/client/callers_python.h"
#include "gpl/client/local_terminal.h"
#include "gpl/client/private_queue.h"
#include "gpl/client/project_layout.h"
#include "gpl/core/command_line.h"
#include "gpl/core/job_kind.h"
#include "gpl/core/text.h"
#include "gpl/jobspec/batch_sizing.h"
#include "gpl/jobspec/env_file.h"
#include "gpl/jobspec/ignored_options.h"
#include "gpl/jobspec/input_warnings.h"
#include "gpl/jobspec/project_defaults.h"
#include "gpl/jobspec/service_request.h"
#include "gpl/posix/spawn.h"
#include "gpl/probe/machine.h"
#include "gpl/probe/toml_table.h"
#include "jobspec/batch_request.h"
#include "jobspec/gang_request.h"
#include "jobspec/gpu_option_warnings.h"
#include "jobspec/grid_placeholders.h"
#include "jobspec/grid_request.h"
#include "jobspec/image_request.h"
#include "jobspec/job_options.h"
#include "jobspec/named_paths.h"
#include "jobspec/project_settings.h"
#include "jobspec/task_outputs.h"
#include "jobspec/task_request.h"

namespace gpl::jobspec {
namespace {

Status add_integration(const std::string& name, JobDescription& job) {
  std::vector<std::string> names;
  for (const Integration& row : integrations()) {
    names.emplace_back(row.name);
    if (row.name != name) continue;
    Requirement& asked = job.requirement;
    asked.frameworks.push_back({std::string(row.framework), asked.kind, {}});
    JobSpec own;
    const std::string_view variable = asked.gpus == 0   ? row.without_gpu
                                      : asked.gpu_share ? row.on_shared_gpu
                                                        : "";
    if (!variable.empty()) client::add_variable(own, std::string(variable));
    job.spec.env.insert(job.spec.env.begin(), own.env.begin(), own.env.end());
    return success();
  }
  return Error{Code::invalid, "--integration: unknown name '" + name + "': expected one of " +
                                  joined(names, ", ")};
}

RequirementText requirement_text(const cli::ParsedOptions& options) {
  const auto value = [&](std::string_view name) {
    return options.has(name) ? std::optional<std::string>(options.last(name)) : std::nullopt;
  };
  RequirementText text;
  text.gpus = value("gpus");
  text.gpu = value("gpu");
  text.gpu_memory = value("gpu-memory");
  text.gpu_share = options.has("gpu-share");
  text.gpu_model = value("gpu-model");
  text.compute_capability = value("compute-capability");
  text.cpus = value("cpus");
  text.memory = value("memory");
  text.frameworks = options.all("framework");
  text.environment = value("environment");
  text.on = value("on");
  text.exclude = options.all("exclude");
  text.platform = value("platform");
  text.labels = options.all("label");
  text.no_build_check = options.has("no-build-check");
  return text;
}

/// A shell expands ~/ only at the start of an argument, and not in a job file.
cli::ParsedOptions with_home_expanded(cli::ParsedOptions options) {
  for (const JobOption& option : job_options)
    if (const auto found = options.values.find(option.row.name);
        found != options.values.end() && option.type == JobOption::Type::path)
      for (std::string& value : found->second) value = cli::expand_home(value);
  return options;
}

/// sbatch accepts a script that is neither on the PATH nor executable, but a command must be both.
std::vector<std::string> as_runnable(std::vector<std::string> words) {
  std::string& file = words.front();
  if (cli::read_file_head(file).empty()) return words;
  if (::access(file.c_str(), X_OK) == 0)
    file.insert(0, file.find('/') == file.npos ? "./" : "");
  else if (file.ends_with(".sh") || file.ends_with(".py"))
    words.insert(words.begin(), file.ends_with(".sh") ? "bash" : "python3");
  return words;
}

/// Checks the `words` that start a command without a `--` in front. Returns the mistake, or "".
std::string bare_command_fault(const std::string& name, const std::vector<std::string>& words,
                               const cli::ParsedOptions& given) {
  const posix::Command command{words, probe::own_environment(), probe::working_folder()};
  if (posix::find_program(command).failure.errno_value == 0) return "";
  // The word is more likely an option's second value, as from --out *.png, than a program.
  if (words.size() < given.rest.size() && !given.values.empty())
    return "unexpected " + in_quotes(words.front()) + " before --. " +
           (given.has("grid") ? "Write a grid as in '--grid lr=0.1,0.01 --grid seed=1,2'"
            : is_marked_as_service(given) && !given.has("name")
                ? "To serve a command, give the name with --name"
                : "An option takes one value. If this is the command, put -- before it");
  const std::vector<std::string> runnable = as_runnable(words);
  if (runnable == words) return "";
  return in_quotes(words.front()) + " is not a command. Write: gpl " + name + " -- " +
         shell_words(runnable);
}

/// Turns TOKEN=$TOKEN back into TOKEN, so that the value is not printed.
std::string without_inherited_value(const std::string& entry) {
  std::string name = entry.substr(0, entry.find('='));
  const char* value = std::getenv(name.c_str());
  return value != nullptr && entry == name + "=" + value ? name : entry;
}

std::vector<std::string> invocation_of(const std::string& command,
                                       std::span<const cli::OptionRow> table,
                                       const cli::ParsedOptions& options) {
  std::vector<std::string> words = {"gpl", command};
  for (const cli::OptionRow& row : table) {
    if (!options.has(row.name) || row.name == "environment") continue;
    const std::string option = "--" + std::string(row.name);
    if (row.kind == cli::Kind::flag) words.push_back(option);
    for (const std::string& value : options.all(row.name))
      words.insert(words.end(),
                   {option, row.name == "env" ? without_inherited_value(value) : value});
  }
  return words;
}

/// Returns the values of --out that are not the project's defaults, and that no '' has dropped.
std::vector<std::string> typed_outputs_of(const JobRequest& asked) {
  std::vector<std::string> patterns = asked.options.all("out");
  for (const OptionOrigin& each : asked.origins)
    if (const auto at = std::ranges::find(patterns, each.value);
        each.is_default && each.option == "out" && at != patterns.end())
      patterns.erase(at);
  patterns.erase(patterns.begin(), std::find(patterns.rbegin(), patterns.rend(), "").base());
  for (std::string& pattern : patterns) pattern = client::job_path_of(pattern);
  return patterns;
}

/// Decides what an attached client downloads and demands.
void settle_downloads(JobRequest& asked) {
  asked.downloads_changes =
      !asked.options.has("out") && grid_of(asked.job) == nullptr && !is_service(asked.job);
  asked.required_outputs = required_outputs_of(asked);
}

/// The umask can be read only by setting it.
std::uint32_t own_umask() {
  const mode_t mask = ::umask(077);
  ::umask(mask);
  return mask;
}

}  // namespace

Status check_request_kind(const JobDescription& job) {
  return check_kind(kind_of(job).without({JobTrait::checkpoint, JobTrait::preemptible}));
}

Result<JobRequest> read_options(const cli::ParsedOptions& given, std::string& faulty,
                                JobRequest asked) {
  const cli::ParsedOptions options = with_home_expanded(given);
  JobDescription& job = asked.job;
  job.spec.command = options.rest;
  if (options.has("tty")) {
    job.spec.pass_stdin = true;
    job.spec.terminal = client::terminal_size(STDIN_FILENO);
    for (const char* name : {"TERM=xterm", "TERM", "COLORTERM", "LANG"})
      client::add_variable(job.spec, name);
  }
  for (const std::string& file : options.all("env-file")) {
    faulty = "env-file";
    const Result<std::vector<std::string>> entries = read_env_file(file);
    if (!entries.ok()) return entries.error();
    for (const std::string& entry : entries.value()) client::add_variable(job.spec, entry);
  }
  faulty.clear();
  if (Status valid = check_variable_names(options.all("env")); !valid.ok()) return valid.error();
  for (const std::string& entry : options.all("env")) client::add_variable(job.spec, entry);
  for (const std::string name : {"checkpoint-every", "resume-args"})
    if (options.has(name) && !options.has("checkpoint"))
      return Error{Code::invalid, "--" + name + " requires --checkpoint DIR"};
  for (const JobOption& option : job_options) {
    if (option.read == nullptr || !options.has(option.row.name)) continue;
    faulty = option.row.name;
    for (const std::string& text :
         option.type == JobOption::Type::flag ? std::vector<std::string>(1) : options.all(faulty))
      if (Status read = option.read(text, asked); !read.ok()) return std::move(read).error();
  }
  faulty.clear();
  // The shell would take the first argument for the script's name.
  if (const std::vector<std::string>& words = job.spec.command;
      job.checkpoint && !job.checkpoint->resume_arguments->empty() && words.size() == 3 &&
      has_word("sh bash dash zsh", base_name(words[0])) && words[1].starts_with('-') &&
      words[1].ends_with('c'))
    return Error{Code::invalid, "--resume-args: a script of " + words[0] +
                                    " -c would not get them. Write: " + words[0] +
                                    " -c 'COMMAND \"$@\"' " + words[0]};
  std::set<std::string> names;
  for (const client::DataWish& wish : asked.data)
    if (!names.insert(wish.name).second)
      return Error{Code::invalid, "--data: two paths have the name '" + relative_path(wish.name) +
                                      "'. Rename one with PATH=NAME"};
  for (const WorkerData& data : worker_data_of(job.spec))
    if (!data.name.empty() && !names.insert(data.name).second)
      return Error{Code::invalid, "--worker-data: two paths have the name " + in_quotes(data.name)};
  asked.options = options;
  if (Status tasks = read_tasks(options, asked, faulty); !tasks.ok()) return tasks.error();
  if (Status served = read_service_options(options, asked, faulty); !served.ok())
    return served.error();
  if (!is_service(job))
    if (Status nodes = read_gang(options, job, faulty); !nodes.ok()) return nodes.error();
  faulty.clear();
  Result<Requirement> wanted = parse_requirement(requirement_text(options));
  if (!wanted.ok()) return std::move(wanted).error();
  job.requirement = std::move(wanted).value();
  if (options.has("same-path") && options.has("no-same-path"))
    return Error{Code::invalid, "--same-path cannot be combined with --no-same-path"};
  job.requirement.same_path = options.has("same-path") && job.spec.staging == StagingMode::copy;
  job.requirement.no_same_path = options.has("no-same-path");
  for (const std::string& name : options.all("integration"))
    if (Status added = add_integration(name, job); !added.ok()) return added.error();
  if (Status image = read_image(options, asked); !image.ok()) return image.error();
  if (Status valid = validate(job.spec); !valid.ok()) return std::move(valid).error();
  if (Status permitted = check_request_kind(job); !permitted.ok()) return permitted.error();
  return asked;
}

std::vector<std::string> required_outputs_of(const JobRequest& asked) {
  std::vector<std::string> paths = typed_outputs_of(asked);
  std::erase_if(paths, [](const std::string& path) {
    return path == "." || path.find_first_of("*?[\\") != path.npos;
  });
  return paths;
}

Result<JobRequest> read_job(const cli::ParsedOptions& options, JobRequest base) {
  std::string faulty;
  const bool extends_grid = grid_of(base.job) != nullptr;
  Result<JobRequest> asked = read_options(options, faulty, std::move(base));
  if (asked.ok() && !extends_grid)
    if (Status spelled = check_grid_placeholders(asked.value().job, options); !spelled.ok())
      return spelled.error();
  // Not in read_options(): a job file may leave --retries to the command line.
  if (asked.ok() && !asked.value().job.retry_on.empty() && asked.value().job.retries == 0)
    return Error{
        Code::invalid,
        "--retry-on requires --retries of 1 or more (in a job file, retry_on requires retries)"};
  if (asked.ok() && !options.has("quiet")) {
    warn_if_size_lacks_unit("--memory", options.last("memory"));
    warn_if_size_lacks_unit("--gpu-memory", options.last("gpu-memory"));
  }
  if (asked.ok()) {
    warn_if_command_selects_gpus(asked.value().job);
    for (const std::string& warning : asked.value().warnings) warn_once(warning);
    if (!options.has("no-stage")) warn_of_ignore_file();
  }
  const std::string option = "--" + faulty;
  if (asked.ok() || faulty.empty() || asked.error().message.starts_with(option)) return asked;
  return Error{asked.error().code, option + ": " + asked.error().message};
}

bool is_job_file(const std::string& path) { return to_lower(path).ends_with(".toml"); }

Result<JobRequest> read_job_request(const std::string& command,
                                    std::span<const cli::OptionRow> table,
                                    const cli::ParsedOptions& given) {
  const auto usage = [&](const std::string& what) {
    return Error{Code::invalid, command + ": " + what + cli::help_hint(command)};
  };
  const auto dashes = std::find(given.rest.begin(), given.rest.end(), "--");
  const std::vector<std::string> words(given.rest.begin(), dashes);
  cli::ParsedOptions options;
  cli::ParsedOptions flags = given;
  const std::string file = !words.empty() && is_job_file(words.front()) ? words.front() : "";
  if (!file.empty()) {
    Result<cli::ParsedOptions> more = cli::parse_options(table, words);
    if (!more.ok()) return Error{more.error().code, command + ": " + more.error().message};
    if (more.value().has("help")) return usage("--help must come before the job file");
    const std::vector<std::string>& files = more.value().rest;
    if (files.size() > 1)
      return usage("expected one job file, but got " + shell_words(files) +
                   ". Put extra arguments after --");
    if (more.value().has("trust-project"))
      return usage("--trust-project must come before the job file");
    Result<std::string> text = probe::read_toml_file(files.front());
    if (!text.ok()) return std::move(text).error();
    Result<cli::ParsedOptions> job =
        parse_job_file(text.value(), files.front(), is_marked_as_service(given),
                       {dashes == given.rest.end() ? dashes : dashes + 1, given.rest.end()});
    if (!job.ok()) return job.error();
    options = std::move(job).value();
    flags.add(more.value());
    if (Status read = inline_env_files(flags); !read.ok()) return usage(read.error().message);
    drop_overridden_axes(options, flags);
    options.add(flags);
  } else if (is_marked_as_service(given) && words.empty() && given.rest.size() < 2) {
    return usage(
        "give the name with --name and then the command, as in 'gpl serve --name web python "
        "server.py --port {port}'");
  } else if (!words.empty() && !is_marked_as_service(given) && is_batch_script(words.front())) {
    Result<JobRequest> asked = read_batch_request(table, given);
    if (asked.ok()) settle_downloads(asked.value());
    if (asked.ok()) return asked;
    return Error{asked.error().code, command + ": " + asked.error().message};
  } else if (!words.empty()) {
    if (const std::string fault = bare_command_fault(command, words, given); !fault.empty())
      return usage(fault);
    options = given;
  } else if (given.rest.size() < 2) {
    return usage("missing command, as in 'gpl " + command + " python train.py'");
  } else {
    options = given;
    options.rest.erase(options.rest.begin());
  }
  const Result<ProjectDefaults> defaults = ProjectDefaults::select(table, options);
  if (!defaults.ok()) return defaults.error();
  Result<JobRequest> asked = defaults.value().read_job_with(options);
  if (asked.ok()) record_origins(asked.value(), options, flags, file);
  if (asked.ok()) settle_downloads(asked.value());
  if (asked.ok() && !options.has("quiet") && !file.empty()) announce_job_file(asked.value(), file);
  // With a job file, the options include values from --env-file, which must not be printed.
  if (asked.ok() && file.empty()) asked.value().invocation = invocation_of(command, table, options);
  return asked.ok() ? std::move(asked) : usage(asked.error().message);
}

bool is_plain_run(const JobRequest& asked) {
  const BatchScript* batch = asked.job.spec.batch->get();
  return std::holds_alternative<Single>(asked.job.shape) && !refers_to_queue(asked) &&
         !begin_time_of(asked.job.spec) && !(batch != nullptr && *batch->is_singleton) &&
         std::ranges::none_of(job_options, [&](const JobOption& option) {
           return (option.scope & JobOption::for_queue) != 0 &&
                  is_given_by_user(asked, option.row.name) &&
                  (option.row.kind == cli::Kind::flag ||
                   asked.options.last(option.row.name).find_first_not_of('0') != std::string::npos);
         });
}

bool refers_to_queue(const JobRequest& asked) {
  return asked.options.has("after") || asked.options.has("service") ||
         !std::ranges::all_of(asked.data, &std::string::empty, &client::DataWish::job);
}

Result<client::SubmissionRequest> submission_of(const JobRequest& asked,
                                                const config::Folders& folders,
                                                const std::string& here) {
  client::SubmissionRequest request;
  for (const std::string& name : asked.job.spec.secrets) {
    const char* value = std::getenv(name.c_str());
    if (value == nullptr) {
      return Error{
          Code::invalid,
          "--secret " + name + ": the variable is not set in your environment. Export it first"};
    }
    request.secrets.push_back({name, value});
  }
  request.job = asked.job;
  if (asked.downloads_changes) request.job.spec.downloads_changes = true;
  // A rerun can make a grid of a job that was none.
  if (grid_of(request.job) != nullptr) request.job.spec.downloads_changes = false;
  if (auto& required = *request.job.spec.required_outputs; !asked.required_outputs.empty())
    (required ? *required : required.emplace()).append_range(asked.required_outputs);
  client::capture_caller(request.job);
  request.job.spec.folder = here;
  request.job.spec.umask = std::optional(own_umask());
  request.data = asked.data;
  request.unstaged = asked.unstaged;
  request.skipped_outputs = asked.skipped_outputs;
  request.project_chose_task_files = std::ranges::any_of(
      asked.origins,
      [](const OptionOrigin& each) { return each.is_default && (each.option == "each-file"); });
  request.after_names = asked.after_names;
  request.forward = asked.forward;
  request.invocation = asked.invocation;
  request.attachments = asked.attachments;
  request.source = here;
  request.consent = consent_of(asked, here);
  request.cache_folder = folders.state + "/stat-cache";
  request.follows_links = asked.options.has("follow-links");
  for (const std::string& pattern : typed_outputs_of(asked))
    request.typed_outputs.push_back(output_pattern(pattern, *asked.job.line_use));
  if (!asked.options.has("no-git")) request.git_folder = folders.state + "/git";
  return request;
}

Result<SubmittedJob> submit_request(const JobRequest& asked, const client::Voice& voice) {
  if (asked.job.spec.pass_stdin) return check_kind({JobTrait::submit, JobTrait::input}).error();
  warn_of_ignored_options(asked, RunMode::detached);
  Result<Surroundings> around = look_around();
  if (!around.ok()) return std::move(around).error();
  const auto& [folders, configuration, here] = around.value();
  Result<client::SubmissionRequest> request = submission_of(asked, folders, here);
  if (!request.ok()) return std::move(request).error();
  client::forward_variables(request.value().job.spec, configuration);
  if (!asked.options.has("notify")) request.value().job.notify = configuration.notify;
  if (asked.job.spec.staging != StagingMode::none)
    request.value().listing = client::begin_listing(here);
  Result<std::unique_ptr<client::Session>> session = client::need_cluster(
      cli::cluster_choice(asked.options, client::QueueUse::create), folders, voice);
  if (!session.ok()) return std::move(session).error();
  size_batch_job(*session.value(), asked, request.value().job, voice);
  client::choose_python(request.value(), false, voice);
  Result<client::Submission> submission =
      client::Submission::begin(*session.value(), std::move(request).value(), voice);
  if (!submission.ok()) return std::move(submission).error();
  const Result<JobId> job = client::submit_detached(*session.value(), submission.value(), voice);
  if (!job.ok()) return job.error();
  return SubmittedJob{std::move(session).value(), job.value()};
}

Result<Surroundings> look_around() {
  Result<config::Folders> folders = cli::own_folders();
  if (!folders.ok()) return std::move(folders).error();
  Result<config::Configuration> configuration = cli::own_configuration(folders.value());
  if (!configuration.ok()) return std::move(configuration).error();
  Result<std::string> here = cli::current_folder();
  if (!here.ok()) return std::move(here).error();
  return Surroundings{std::move(folders).value(), std::move(configuration).value(),
                      std::move(here).value()};
}

Result<JobRequest> read_function_job(const cli::ParsedOptions& options) {
  cli::ParsedOptions own = options;
  if (own.has("no-stage")) own.values.erase("stage");
  const Result<ProjectDefaults> defaults = ProjectDefaults::select(call_options, own);
  if (!defaults.ok()) return defaults.error();
  return defaults.value().read_job_with(std::move(own));
}

Result<client::SubmissionRequest> function_request(const cli::ParsedOptions& options,
                                                   const Surroundings& around) {
  if (options.has("dry-run"))
    return Error{Code::invalid, "a Python function has no dry run. Use 'gpl call --dry-run'"};
  Result<JobRequest> asked = read_function_job(options);
  if (!asked.ok()) return asked.error();
  Result<client::SubmissionRequest> request =
      submission_of(asked.value(), around.folders, around.here);
  if (options.has("stage")) asked.value().options.values.try_emplace("stage");
  warn_of_ignored_options(asked.value(), RunMode::attached);
  if (request.ok()) client::forward_variables(request.value().job.spec, around.configuration);
  return request;
}

}  // namespace gpl::jobspec
