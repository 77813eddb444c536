#include "gpl/jobspec/project_defaults.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <utility>

#include "gpl/cli/session.h"
#include "gpl/core/text.h"
#include "gpl/jobspec/env_file.h"
#include "gpl/jobspec/service_request.h"
#include "gpl/posix/error.h"
#include "jobspec/option_values.h"
#include "jobspec/project_settings.h"

namespace gpl::jobspec {
namespace {

using OptionRule = std::pair<std::string_view, std::string_view>;

/// A given option on one side turns off the defaults on the other side.
constexpr OptionRule exclusive_options[] = {
    {"image", "environment framework integration"},
    {"no-stage", "stage checkpoint same-path no-same-path no-project-files"},
    {"same-path", "no-same-path"},
    {"on", "exclude label"},
    {"local", "peers on exclude label"},
    {"nodes", "array each-line each-file grid grid-file max-failures stdin tty"},
    {"stdin tty", "preemptible array each-line each-file grid grid-file"},
    {"array", "each-line each-file"},
    {"each-file chunk", "each-line grid grid-file"},
    {"each-file", "chunk"},
    {"grid grid-file", "array each-line each-file grid grid-file"},
    {"forward", "array each-line each-file grid grid-file"},
};
/// The defaults on the right apply only to a job that has an option on the left.
constexpr OptionRule dependent_options[] = {
    {"retries", "retry-on"},
    {"array", "chunk"},
    {"each-file chunk grid grid-file", "skip-existing"},
    {"checkpoint", "checkpoint-every resume-args"},
    {"nodes", "launcher ranks-per-node"},
    {"nodes serve", "start-timeout"},
    {"array each-line each-file grid grid-file", "max-failures"},
    {"array each-line each-file grid grid-file nodes", "output-dir"},
    {"gpu-memory", "gpu-share"},
    {"gpus gpu gpu-memory gpu-model compute-capability", "gpu-idle-limit"},
};
constexpr std::string_view gpu_option_names = "gpu gpu-memory gpu-model compute-capability";

bool is_name_in(std::string_view names, std::string_view name) {
  return std::ranges::count(split(names, ' '), name) > 0;
}

bool has_project_key(const JobOption& option) {
  return (option.scope & JobOption::in_file) != 0 || option.row.name == "peers";
}

struct JobCommand {
  std::string_view name;
  const std::span<const cli::OptionRow>* table;
  int scope;
};
constexpr JobCommand job_commands[] = {{"run", &run_options, JobOption::in_run},
                                       {"submit", &submit_options, JobOption::in_submit},
                                       {"serve", &serve_options, JobOption::in_serve},
                                       {"dev", &dev_options, JobOption::in_dev},
                                       {"call", &call_options, JobOption::in_call},
                                       {"map", &map_options, JobOption::in_map}};

/// A command may have its own declaration of a name, which is no key, such as a session's --name.
bool takes_default(std::span<const cli::OptionRow> table, std::string_view name) {
  JobKind kind;
  for (const JobCommand& command : job_commands)
    if (command.table->data() == table.data()) kind = JobOption::kind_for(command.scope);
  const auto row = std::ranges::find(table, name, &cli::OptionRow::name);
  return row != table.end() && std::ranges::any_of(job_options, [&](const JobOption& option) {
           return option.row.name == name && option.row.help == row->help &&
                  has_project_key(option) &&
                  find_rule(KindRule::Effect::no_default, kind.with(option.traits)) == nullptr;
         });
}

/// Two values of a repeatable option with the same identity replace each other.
std::string value_identity(std::string_view option, const std::string& value) {
  if (option == "data") return client::parse_data(value).value_or({"", "", value}).name;
  if (option == "worker-data") {
    const std::string name = parse_worker_data(value).name;
    return name.empty() ? value : name;
  }
  if (option == "framework") return value.substr(0, value.find_first_of("<>=!~. "));
  return is_name_in("env secret label", option) ? value.substr(0, value.find('=')) : value;
}

bool is_replaced(const ProjectSetting& setting, const cli::ParsedOptions& given) {
  const std::string name = setting.name();
  if (name == "peers") return !cli::cluster_choice(given).peers.empty();
  if (setting.option->row.kind != cli::Kind::list) return given.has(name);
  std::string_view rivals = name;
  for (const std::string_view group : {"env secret", "data worker-data"})
    if (is_name_in(group, name)) rivals = group;
  for (const std::string_view rival : split(rivals, ' '))
    for (const std::string& value : given.all(rival))
      if (value_identity(rival, value) == value_identity(name, setting.value)) return true;
  return false;
}

bool is_contradicted(const std::string& name, const cli::ParsedOptions& given) {
  const auto has_any = [&](std::string_view names) {
    return std::ranges::any_of(split(names, ' '), [&](auto each) { return given.has(each); });
  };
  if (name == "max-failures") return false;  // It applies to an array with --nodes too.
  return std::ranges::any_of(exclusive_options, [&](const OptionRule& rule) {
    return (is_name_in(rule.first, name) && has_any(rule.second)) ||
           (is_name_in(rule.second, name) && has_any(rule.first));
  });
}

/// A missing path in another part of the project does not stop a job.
bool is_missing_elsewhere(const ProjectSetting& setting, const std::string& root) {
  if (setting.name() != "stage") return false;
  const std::string path = std::filesystem::path(setting.value).lexically_normal().string() + "/";
  return path.starts_with(root + "/") && ::access(setting.value.c_str(), F_OK) != 0 &&
         !path.starts_with(cli::current_folder().value_or("") + "/");
}

/// Whoever reads gpl.toml for the job reports its errors.
void add_user_defaults(std::vector<ProjectSetting>& settings) {
  const config::Configuration user =
      cli::own_configuration(cli::own_folders().value_or({})).value_or({});
  for (const JobOption& option : job_options)
    if (((option.row.name == "same-path" && user.same_path) ||
         (option.row.name == "no-project-files" && user.omits_project_files)) &&
        std::ranges::count(settings, &option, &ProjectSetting::option) == 0 &&
        !client::is_home_or_root("."))
      settings.push_back({&option, "", "gpl.toml"});
}

void drop_orphaned_defaults(std::vector<ProjectSetting>& settings,
                            const cli::ParsedOptions& given) {
  const auto is_set = [&](std::string_view name) {
    if (given.has(name)) return given.last(name) != "0" || name == "array";
    return std::ranges::any_of(settings, [&](const ProjectSetting& each) {
      return each.name() == name && each.value != "0";
    });
  };
  for (const OptionRule& rule : dependent_options)
    if (std::ranges::none_of(split(rule.first, ' '), is_set))
      std::erase_if(settings, [&](auto& each) { return is_name_in(rule.second, each.name()); });
}

Status check_disabled_names(const std::vector<std::string>& disabled) {
  std::vector<std::string> known = {"all"};
  for (const JobOption& option : job_options) known.emplace_back(option.row.name);
  for (const std::string& name : disabled) {
    if (std::ranges::count(known, name) > 0) continue;
    const std::optional<std::string> meant = nearest(name, known);
    return Error{Code::invalid, "--no-default: unknown key " + in_quotes(key_of(name)) +
                                    (meant ? "; did you mean '" + key_of(*meant) + "'?" : "")};
  }
  return success();
}

/// A job contains only the current directory, and its build needs the lock file's project.
Status check_lock_location(const std::filesystem::path& file) {
  std::error_code error;
  const std::filesystem::path directory = std::filesystem::relative(file.parent_path(), error);
  if (directory.empty() || *directory.begin() != "..") return success();
  return Error{Code::invalid,
               file.filename().string() +
                   " is outside the current directory, so the job would not have it. Run gpl in " +
                   printable(file.parent_path().string()) + ", or pass --no-default environment"};
}

/// Checks a value by itself, so that the error can give its line.
Status check_setting(const ProjectSetting& setting, bool is_service) {
  const std::string name = setting.name();
  if (std::ranges::any_of(dependent_options,
                          [&](const OptionRule& rule) { return is_name_in(rule.second, name); }) ||
      is_name_in("array each-line each-file grid grid-file", name))
    return success();
  if (const std::string file = lock_file_in(setting.value); name == "environment" && !file.empty())
    return check_lock_location(file);
  cli::ParsedOptions alone;
  alone.values[name] = {setting.value};
  alone.rest = {"true"};
  if (is_service) mark_as_service(alone);
  std::string faulty;
  const Result<JobRequest> request = read_options(alone, faulty);
  if (!request.ok()) return request.error();
  for (const client::DataWish& wish : request.value().data)
    if (wish.job.empty() && ::access(wish.path.c_str(), F_OK) != 0)
      return posix::io_error("cannot read " + wish.path);
  return success();
}

}  // namespace

Result<ProjectDefaults> ProjectDefaults::select(std::span<const cli::OptionRow> table,
                                                const cli::ParsedOptions& given) {
  ProjectDefaults defaults;
  const std::vector<std::string> disabled = config::disabled_defaults(given.all("no-default"));
  const auto is_off = [&](std::string_view name) { return std::ranges::count(disabled, name) > 0; };
  if (is_off("all")) return defaults;
  Result<Project> project = read_project();
  if (!project.ok()) return project.error();
  std::vector<ProjectSetting>& settings = project.value().settings;
  add_user_defaults(settings);
  if (settings.empty()) return defaults;
  if (Status known = check_disabled_names(disabled); !known.ok()) return known.error();
  const bool wants_no_gpu = given.last("gpus") == "0" || is_off("gpus");
  std::erase_if(settings, [&](const ProjectSetting& setting) {
    const std::string name = setting.name();
    return !takes_default(table, name) || is_off(name) ||
           (wants_no_gpu && is_name_in(gpu_option_names, name)) || is_replaced(setting, given) ||
           is_contradicted(name, given) || is_missing_elsewhere(setting, project.value().root);
  });
  drop_orphaned_defaults(settings, given);
  if (Status trusted = require_trust(project.value()); !trusted.ok()) return trusted.error();
  for (const ProjectSetting& setting : settings) {
    if (Status valid = check_setting(setting, is_marked_as_service(given)); !valid.ok())
      return Error{valid.error().code,
                   setting.location + ": " + key_of(setting.name()) + ": " + valid.error().message};
    defaults.values_.push_back({setting.name(), setting.value, setting.location, true});
  }
  if (!given.has("quiet")) announce_labels(project.value());
  return defaults;
}

Result<JobRequest> ProjectDefaults::read_job_with(cli::ParsedOptions given) const {
  cli::ParsedOptions options;
  for (const OptionOrigin& each : values_) options.values[each.option].push_back(each.value);
  if (options.has("env"))
    if (Status read = inline_env_files(given); !read.ok()) return read.error();
  options.add(given);
  options.rest = std::move(given.rest);
  // The gpulayer package sets this for the system's Python. As an option it would beat the project.
  if (const char* name = std::getenv("GPL_FALLBACK_ENVIRONMENT"); name != nullptr && *name != '\0')
    options.values.try_emplace("environment", 1, name);
  Result<JobRequest> request = read_job(options);
  if (request.ok()) request.value().origins = values_;
  if (request.ok() || values_.empty()) return request;
  const std::string& location = values_.front().origin;
  return Error{request.error().code, request.error().message + " (with the defaults of " +
                                         location.substr(0, location.rfind(':')) + ")"};
}

void record_origins(JobRequest& request, const cli::ParsedOptions& options,
                    const cli::ParsedOptions& flags, const std::string& file) {
  for (auto [name, values] : options.values) {
    const auto option = std::ranges::find_if(job_options, [&wanted = name](const JobOption& each) {
      return each.row.name == wanted && has_project_key(each);
    });
    if (option == job_options.end()) continue;
    if (option->row.kind != cli::Kind::list) values = {options.last(name)};
    const std::size_t of_flags =
        std::max<std::size_t>(flags.all(name).size(), flags.has(name) ? 1 : 0);
    for (std::size_t i = 0; i < values.size(); ++i)
      request.origins.push_back(
          {name, values[i], i + of_flags >= values.size() ? "command line" : file, false});
  }
}

std::vector<SkippedDefault> skipped_defaults(std::span<const cli::OptionRow> table,
                                             const std::vector<OptionOrigin>& origins) {
  std::vector<SkippedDefault> skipped;
  // With --no-default all, the file may be invalid.
  const Project project = read_project().value_or({});
  for (const ProjectSetting& setting : project.settings) {
    const std::string name = setting.name();
    if (!skipped.empty() && skipped.back().key == key_of(name)) continue;
    SkippedDefault row{key_of(name), setting.location, "", {}};
    for (const JobCommand& command : job_commands)
      if (!takes_default(*command.table, name)) row.commands.emplace_back(command.name);
    if (std::ranges::none_of(origins, [&](const OptionOrigin& each) {
          return each.is_default && each.option == name;
        }))
      row.reason = !takes_default(table, name)
                       ? "this command does not take it from the project"
                       : "the job's other options replace it or rule it out";
    if (!row.reason.empty() || !row.commands.empty()) skipped.push_back(std::move(row));
  }
  return skipped;
}

}  // namespace gpl::jobspec
