#include "gpl/client/caller_state.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>

#include "client/environments/unsent_environments.h"
#include "gpl/attempt/attachments.h"
#include "gpl/config/caller_variables.h"
#include "gpl/core/packed_environment.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/probe/glob.h"
#include "gpl/probe/machine.h"

namespace gpl::client {
namespace {

std::string read_accelerate_config() {
  constexpr std::size_t max_config_bytes = 65536;
  for (const auto& [name, below] :
       {std::pair("HF_HOME", ""), std::pair("XDG_CACHE_HOME", "/huggingface"),
        std::pair("HOME", "/.cache/huggingface")})
    if (const char* value = std::getenv(name))
      return posix::read_file_at(AT_FDCWD,
                                 std::string(value) + below + "/accelerate/default_config.yaml",
                                 max_config_bytes)
          .value_or("");
  return "";
}

/// As a variable of the job, PYTHONPATH has its directories uploaded. The worker adds gpl's own.
void promote_python_path(JobDescription& job) {
  const auto variables = unpack_environment((*job.spec.caller)->variables).value_or({});
  const auto path = std::ranges::find(variables, "PYTHONPATH", &EnvironmentVariable::name);
  if (path == variables.end() ||
      std::ranges::count(job.spec.env, path->name, &EnvironmentVariable::name) > 0)
    return;
  std::vector<std::string> entries;
  for (const std::string_view entry : split(path->value, ':'))
    if (!entry.ends_with(attempt::import_hook_directory) &&
        ::access((std::string(entry) + "/gpulayer/_runner.py").c_str(), F_OK) != 0)
      entries.emplace_back(entry);
  if (const std::string value = joined(entries, ":"); !value.empty())
    job.spec.env.push_back({path->name, value});
}

}  // namespace

void add_variable(JobSpec& spec, const std::string& given) {
  if (const std::size_t equals = given.find('='); equals != std::string::npos)
    spec.env.push_back({given.substr(0, equals), given.substr(equals + 1)});
  else if (const char* value = std::getenv(given.c_str()); value != nullptr || given.empty())
    spec.env.push_back({given, value != nullptr ? value : ""});
}

void forward_variables(JobSpec& spec, const config::Configuration& configuration) {
  if (configuration.forward_env.empty()) return;
  JobSpec forwarded;
  for (const std::string& entry : probe::own_environment()) {
    const std::string name = entry.substr(0, entry.find('='));
    const auto matches = [&](const std::string& glob) {
      return glob == "*" ? !config::describes_session(name, entry.substr(entry.find('=') + 1))
                         : probe::matches(glob, name);
    };
    if (!name.empty() && !is_of_other_launcher(name) &&
        std::ranges::any_of(configuration.forward_env, matches))
      add_variable(forwarded, name);
  }
  spec.env.insert(spec.env.begin(), forwarded.env.begin(), forwarded.env.end());
}

void capture_caller(JobDescription& job) {
  if (*job.spec.caller) return;
  *job.spec.caller = CallerState{.variables = config::pack_own_variables(),
                                 .unsent_programs = pack_active_programs(job),
                                 .accelerate_config = read_accelerate_config()};
}

Status settle_caller(SubmissionRequest& request) {
  JobDescription& job = request.job;
  if (!*job.spec.caller) return success();
  if (!*job.requirement.shell && !*job.requirement.image && !request.skips_directory)
    promote_python_path(job);
  config::restrict_variables(**job.spec.caller, job);
  return settle_unsent_programs(request);
}

std::string format_withheld(const JobSpec& spec) {
  std::vector<std::string> names =
      *spec.caller ? (*spec.caller)->withheld : std::vector<std::string>();
  std::erase_if(names, [&](const std::string& name) {
    return std::ranges::count(spec.secrets, name) > 0 ||
           std::ranges::count(spec.env, name, &EnvironmentVariable::name) > 0;
  });
  if (names.empty()) return "";
  return printable(joined(names, ", ")) + " (credentials; pass one with --secret NAME)";
}

}  // namespace gpl::client
