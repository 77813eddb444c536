#include "gpl/jobspec/job_request.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "gpl/cli/output.h"
#include "gpl/cli/session.h"
#include "gpl/client/callers_python.h"
#include "gpl/client/local_terminal.h"
#include "gpl/core/text.h"
#include "gpl/jobspec/batch_request.h"
#include "gpl/jobspec/env_file.h"
#include "gpl/jobspec/input_warnings.h"
#include "gpl/jobspec/service_request.h"
#include "gpl/jobspec/user_files.h"
#include "gpl/posix/signal_numbers.h"
#include "gpl/posix/spawn.h"
#include "gpl/probe/glob.h"
#include "gpl/probe/toml_table.h"
#include "jobspec/gang_request.h"
#include "jobspec/gpu_option_warnings.h"
#include "jobspec/image_request.h"
#include "jobspec/task_request.h"

namespace gpl::jobspec {
namespace {

Error wrong(std::string_view text, const std::string& why) {
  return Error{Code::invalid, "'" + std::string(text) + "' " + why};
}

Result<std::uint32_t> parse_retries(std::string_view text) {
  const std::optional<std::uint32_t> number = number_in<std::uint32_t>(text);
  if (!number) return wrong(text, "is not a valid count: expected an integer of 0 or more");
  return *number;
}

Result<std::vector<std::int32_t>> parse_codes(std::string_view text) {
  std::vector<std::int32_t> codes;
  for (const std::string_view each : split(text, ',')) {
    const std::optional<std::int32_t> code = number_in<std::int32_t>(each);
    if (!code || *code < 1 || *code > 255)
      return wrong(text, "is not a list of exit codes from 1 to 255, such as 1,137");
    codes.push_back(*code);
  }
  return codes;
}

Result<std::uint64_t> parse_max_failures(std::string_view text) {
  const std::optional<std::uint64_t> number = number_in<std::uint64_t>(text);
  if (!number || *number == 0)
    return wrong(text, "is not a valid count: expected an integer of 1 or more");
  return *number;
}

Result<OnLoss> parse_on_loss(std::string_view text) {
  for (const OnLoss way : {OnLoss::wait, OnLoss::restart, OnLoss::retry, OnLoss::fail})
    if (text == enumerator_name(way)) return way;
  return wrong(text, "is not a valid policy: expected wait, restart, retry or fail");
}

Result<std::int32_t> parse_priority(std::string_view text) {
  const std::optional<std::int32_t> number = number_in<std::int32_t>(text);
  if (!number) return wrong(text, "is not a valid priority: expected an integer");
  return *number;
}

Result<Dependency> parse_after(std::string_view text) {
  const std::size_t colon = text.find(':');
  const std::optional<std::uint64_t> job = number_in<std::uint64_t>(text.substr(0, colon));
  if (job.value_or(0) == 0 && text.substr(0, colon) != "last")
    return wrong(text,
                 "is not a job number or 'last'. Examples: 12, 12:any, last:fail. For several "
                 "jobs, repeat --after");
  for (const After how : {After::ok, After::any, After::fail, After::each})
    if (colon == text.npos || text.substr(colon + 1) == enumerator_name(how))
      return Dependency{JobId{job.value_or(0)}, how};
  return wrong(text,
               "has an unknown condition: expected :ok, :any, :fail or :each. For several jobs, "
               "repeat --after");
}

Result<std::string> parse_secret(std::string_view text) {
  if (text.empty() || text.find('=') != text.npos || text.find('\0') != text.npos) {
    return wrong(
        text,
        "is not a variable name. Pass only the name; the value is read from your environment");
  }
  return std::string(text);
}

/// "ckpt" of "./ckpt/".
std::string plain_path(const std::string& text) {
  std::string path = std::filesystem::path(text).lexically_normal();
  if (path.size() > 1 && path.ends_with('/')) path.pop_back();
  return path;
}

// K takes the caller's value, and nothing when the caller has none: docker's and srun's habit.
void add_variable(JobSpec& spec, const std::string& given) {
  const std::size_t equals = given.find('=');
  if (equals != std::string::npos) {
    spec.env.push_back({given.substr(0, equals), given.substr(equals + 1)});
    return;
  }
  const char* value = std::getenv(given.c_str());
  if (value != nullptr || given.empty()) spec.env.push_back({given, value ? value : ""});
}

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
    if (!variable.empty()) add_variable(own, std::string(variable));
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
  for (const char* name :
       {"stage", "data", "each-line", "env-file", "output-dir", "launcher", "image"})
    if (const auto found = options.values.find(name); found != options.values.end())
      for (std::string& value : found->second) value = expand_home(value);
  return options;
}

/// sbatch accepts a script that is neither on the PATH nor executable, but a command must be both.
std::vector<std::string> as_runnable(std::vector<std::string> words) {
  std::string& file = words.front();
  if (read_file_head(file).empty()) return words;
  if (::access(file.c_str(), X_OK) == 0)
    file.insert(0, file.find('/') == file.npos ? "./" : "");
  else if (file.ends_with(".sh") || file.ends_with(".py"))
    words.insert(words.begin(), file.ends_with(".sh") ? "bash" : "python3");
  return words;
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

/// Parses SIG@DUR. Without DUR, the signal comes a minute ahead, as in Slurm.
Result<std::pair<std::int32_t, Duration>> parse_warning_signal(std::string_view text) {
  constexpr std::int32_t max_signal = 31;
  const std::size_t at = text.find('@');
  std::string name = to_lower(text.substr(0, at));
  if (name.starts_with("sig")) name.erase(0, 3);
  const Result<Duration> lead = at == text.npos ? seconds(60) : parse_duration(text.substr(at + 1));
  if (!lead.ok()) return lead.error();
  for (std::int32_t number = 1; number <= max_signal; ++number)
    if (name == to_lower(posix::signal_name(number)) || name == std::to_string(number))
      return std::pair(number, lead.value());
  return Error{Code::invalid,
               "expected a signal and a time, such as USR1@2m, but found " + in_quotes(text)};
}

/// The umask can be read only by setting it.
std::uint32_t own_umask() {
  const mode_t mask = ::umask(077);
  ::umask(mask);
  return mask;
}

}  // namespace

Result<JobRequest> read_options(const cli::ParsedOptions& given, std::string& faulty) {
  const cli::ParsedOptions options = with_home_expanded(given);
  std::optional<Error> error;
  // Takes every value of an option, the last one in the end.
  const auto each = [&](const char* name, auto parse, auto put) {
    for (const std::string& text : options.all(name)) {
      auto value = parse(text);
      if (!value.ok()) {
        faulty = name;
        error = std::move(value).error();
        return false;
      }
      put(std::move(value).value());
    }
    return true;
  };
  JobRequest asked;
  JobDescription& job = asked.job;
  job.spec.command = options.rest;
  job.spec.name = options.last("name");
  if (options.has("tty")) {
    job.spec.terminal = client::terminal_size(STDIN_FILENO);
    for (const char* name : {"TERM=xterm", "TERM", "COLORTERM", "LANG"})
      add_variable(job.spec, name);
  }
  for (const std::string& file : options.all("env-file")) {
    faulty = "env-file";
    const Result<std::vector<std::string>> entries = read_env_file(file, asked.warnings);
    if (!entries.ok()) return entries.error();
    for (const std::string& entry : entries.value()) add_variable(job.spec, entry);
  }
  faulty.clear();
  for (const std::string& entry : options.all("env")) add_variable(job.spec, entry);
  job.spec.stage = options.all("stage");
  job.spec.outputs = options.all("out");
  if (options.has("no-stage")) job.spec.staging = StagingMode::none;
  job.spec.pass_stdin = options.has("stdin") || options.has("tty");
  if (options.has("checkpoint"))
    job.checkpoint.emplace().folder = plain_path(options.last("checkpoint"));
  if (options.has("checkpoint-every") && !job.checkpoint)
    return Error{Code::invalid, "--checkpoint-every requires --checkpoint DIR"};
  job.allow_pending = options.has("allow-pending");
  job.preemptible = options.has("preemptible");
  const auto stop_options = [&]() -> StopOptions& {
    return *job.spec.stop ? **job.spec.stop : job.spec.stop->emplace();
  };
  const bool read =
      each("time-limit", parse_duration, [&](auto limit) { job.spec.time_limit = limit; }) &&
      each("grace", parse_duration, [&](auto grace) { stop_options().grace = grace; }) &&
      each("signal", parse_warning_signal,
           [&](auto warning) { std::tie(stop_options().signal, stop_options().lead) = warning; }) &&
      each("checkpoint-every", parse_duration,
           [&](auto every) { job.checkpoint->every = every; }) &&
      each("retries", parse_retries, [&](auto number) { job.retries = number; }) &&
      each("retry-on", parse_codes, [&](auto codes) { job.retry_on = std::move(codes); }) &&
      each("max-failures", parse_max_failures, [&](auto most) { job.max_failures = most; }) &&
      each("on-loss", parse_on_loss, [&](auto way) { job.on_loss = way; }) &&
      each("priority", parse_priority, [&](auto number) { job.priority = number; }) &&
      each("after", parse_after, [&](auto before) { job.after.push_back(before); }) &&
      each("secret", parse_secret, [&](const auto& name) { job.spec.secrets.push_back(name); }) &&
      each("data", client::parse_data, [&](const auto& wish) { asked.data.push_back(wish); });
  if (!read) return std::move(*error);
  job.notify = options.last("notify");
  std::set<std::string> names;
  for (const client::DataWish& wish : asked.data)
    if (!names.insert(wish.name).second)
      return Error{Code::invalid, "--data: two paths have the name '" + wish.name +
                                      "'. Rename one with PATH=NAME"};
  if (Status tasks = read_tasks(options, asked, faulty); !tasks.ok()) return tasks.error();
  if (Status served = read_service_options(options, asked, faulty); !served.ok())
    return served.error();
  if (!is_service(job))
    if (Status nodes = read_gang(options, job, faulty); !nodes.ok()) return nodes.error();
  faulty.clear();
  Result<Requirement> wanted = parse_requirement(requirement_text(options));
  if (!wanted.ok()) return std::move(wanted).error();
  job.requirement = std::move(wanted).value();
  for (const std::string& name : options.all("integration"))
    if (Status added = add_integration(name, job); !added.ok()) return added.error();
  if (Status image = read_image(options, asked); !image.ok()) return image.error();
  if (Status valid = validate(job.spec); !valid.ok()) return std::move(valid).error();
  asked.options = options;
  return asked;
}

Result<JobRequest> read_job(const cli::ParsedOptions& options) {
  std::string faulty;
  Result<JobRequest> asked = read_options(options, faulty);
  // Not in read_options(): a job file may leave --retries to the command line.
  if (asked.ok() && !asked.value().job.retry_on.empty() && asked.value().job.retries == 0)
    return Error{
        Code::invalid,
        "--retry-on requires --retries of 1 or more (in a job file, retry_on requires retries)"};
  if (asked.ok() && !options.has("quiet")) {
    warn_if_size_lacks_unit("--memory", options.last("memory"));
    warn_if_size_lacks_unit("--gpu-memory", options.last("gpu-memory"));
    warn_if_command_selects_gpus(asked.value().job);
    for (const std::string& warning : asked.value().warnings) warn_once(warning);
    warn_of_variable_names(options.all("env"));
    if (!options.has("no-stage")) warn_of_ignore_file();
    warn_of_job_name(options.last("name"));
  }
  const std::string option = "--" + faulty;
  if (asked.ok() || faulty.empty() || asked.error().message.starts_with(option)) return asked;
  return Error{asked.error().code, option + ": " + asked.error().message};
}

Result<JobRequest> read_job_request(const std::string& command,
                                    std::span<const cli::OptionRow> table,
                                    const cli::ParsedOptions& given) {
  const auto usage = [&](const std::string& what) {
    return Error{Code::invalid, command + ": " + what + cli::help_hint(command)};
  };
  const auto dashes = std::find(given.rest.begin(), given.rest.end(), "--");
  const std::vector<std::string> words(given.rest.begin(), dashes);
  cli::ParsedOptions options;
  if (!words.empty() && to_lower(words.front()).ends_with(".toml")) {
    Result<cli::ParsedOptions> more = cli::parse_options(table, words);
    if (!more.ok()) return Error{more.error().code, command + ": " + more.error().message};
    if (more.value().has("help")) return usage("--help must come before the job file");
    const std::vector<std::string>& files = more.value().rest;
    if (files.size() > 1) return usage("expected one job file, but got " + shell_words(files));
    Result<std::string> text = probe::read_toml_file(files.front());
    if (!text.ok()) return std::move(text).error();
    Result<cli::ParsedOptions> job =
        parse_job_file(text.value(), files.front(), is_marked_as_service(given));
    if (!job.ok()) return job.error();
    if (dashes != given.rest.end())
      return usage("a job file cannot be combined with a command after --");
    options = std::move(job).value();
    cli::ParsedOptions flags = given;
    flags.add(more.value());
    if (Status read = inline_env_files(flags); !read.ok()) return usage(read.error().message);
    options.add(flags);
  } else if (is_marked_as_service(given) && (!words.empty() || given.rest.size() < 2)) {
    return usage(
        "give the name with --name and the command after --, as in 'gpl serve --name web -- python "
        "server.py --port {port}'");
  } else if (!words.empty() && is_batch_script(words.front())) {
    Result<JobRequest> asked = read_batch_request(table, given);
    if (asked.ok()) return asked;
    return Error{asked.error().code, command + ": " + asked.error().message};
  } else if (!words.empty()) {
    return usage("put -- before the command: gpl " + command + " -- " +
                 shell_words(as_runnable(words)));
  } else if (given.rest.size() < 2) {
    return usage("missing command. Put it after --, as in 'gpl " + command +
                 " -- python train.py'");
  } else {
    options = given;
    options.rest.erase(options.rest.begin());
  }
  Result<JobRequest> asked = read_job(options);
  if (asked.ok() && !options.has("quiet")) warn_of_script(options.rest, command);
  // With a job file, the options include values from --env-file, which must not be printed.
  if (asked.ok() && words.empty())
    asked.value().invocation = invocation_of(command, table, options);
  return asked.ok() ? std::move(asked) : usage(asked.error().message);
}

std::string needing_cluster(const JobRequest& asked) {
  if (asked.job.retries > 0) return "--retries";
  if (!asked.job.notify->empty()) return "--notify";
  for (const char* option :
       {"nodes", "array", "each-line", "max-failures", "on-loss", "priority", "after",
        "allow-pending", "checkpoint", "output-dir", "service", "preemptible"})
    if (asked.options.has(option)) return std::string("--") + option;
  const bool of_jobs = std::any_of(asked.data.begin(), asked.data.end(),
                                   [](const client::DataWish& wish) { return !wish.job.empty(); });
  return of_jobs ? "--data JOB:PATH" : "";
}

void forward_variables(JobSpec& spec, const config::Configuration& configuration) {
  std::vector<EnvironmentVariable> forwarded;
  for (char** entry = ::environ; entry != nullptr && *entry != nullptr; ++entry) {
    const std::string_view variable(*entry);
    const std::size_t equals = variable.find('=');
    if (equals == 0 || equals == variable.npos) continue;
    const std::string_view name = variable.substr(0, equals);
    if (is_of_other_launcher(name)) continue;
    const auto takes = [&](const std::string& glob) { return probe::matches(glob, name); };
    if (std::any_of(configuration.forward_env.begin(), configuration.forward_env.end(), takes)) {
      forwarded.push_back({std::string(name), std::string(variable.substr(equals + 1))});
    }
  }
  spec.env.insert(spec.env.begin(), forwarded.begin(), forwarded.end());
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
  request.job.spec.folder = here;
  request.job.spec.umask = std::optional(own_umask());
  request.data = asked.data;
  request.forward = asked.forward;
  request.invocation = asked.invocation;
  request.attachments = asked.attachments;
  request.source = here;
  request.cache_folder = folders.state + "/stat-cache";
  request.follows_links = asked.options.has("follow-links");
  if (!asked.options.has("no-git")) request.git_folder = folders.state + "/git";
  return request;
}

Result<SubmittedJob> submit_request(const JobRequest& asked, const client::Voice& voice) {
  if (asked.job.spec.pass_stdin) {
    return Error{
        Code::invalid,
        "submit: a submitted job cannot read standard input. Use 'gpl run --stdin' instead"};
  }
  Result<Surroundings> around = look_around();
  if (!around.ok()) return std::move(around).error();
  const auto& [folders, configuration, here] = around.value();
  Result<client::SubmissionRequest> request = submission_of(asked, folders, here);
  if (!request.ok()) return std::move(request).error();
  forward_variables(request.value().job.spec, configuration);
  if (!asked.options.has("notify")) request.value().job.notify = configuration.notify;
  if (asked.job.spec.staging != StagingMode::none)
    request.value().listing = client::begin_listing(here);
  Result<std::unique_ptr<client::Session>> session =
      client::need_cluster(cli::cluster_choice(asked.options), folders, voice);
  if (!session.ok()) return std::move(session).error();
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

Result<client::SubmissionRequest> function_request(const cli::ParsedOptions& options,
                                                   const Surroundings& around, bool has_cluster) {
  cli::ParsedOptions own = options;
  if (own.has("no-stage")) own.values.erase("stage");
  const Result<JobRequest> asked = read_job(own);
  if (!asked.ok()) return asked.error();
  if (const std::string option = needing_cluster(asked.value()); !has_cluster && !option.empty())
    return Error{Code::invalid, option + cli::needs_cluster_message};
  Result<client::SubmissionRequest> request =
      submission_of(asked.value(), around.folders, around.here);
  if (request.ok()) forward_variables(request.value().job.spec, around.configuration);
  return request;
}

}  // namespace gpl::jobspec
