#include "attempt/caller_settings.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "gpl/artifact/chunk.h"
#include "gpl/config/caller_variables.h"
#include "gpl/config/job_environment.h"
#include "gpl/core/command_line.h"
#include "gpl/core/packed_environment.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"

namespace gpl::attempt {
namespace {

/// A script may ignore the exit status, so the signal ends the job.
constexpr std::string_view unsent_script = R"sh(#!/bin/sh
IFS= read -r directory < "${0%/*}/.data"
program=$directory/${0##*/}
[ ! -x "$program" ] || exec "$program" "$@"
echo "gpl: your ${0##*/} is from ${directory%/*}, which was not sent to $GPL_PEER." \
  "Send it with --needs ${0##*/} or --environment, or deactivate it to use the worker's" >&2
kill -s TERM 0
exit 125
)sh";

/// The user's own --config_file comes later, and takes precedence.
constexpr std::string_view accelerate_script = R"sh(#!/bin/sh
program=$(
  set -f; IFS=:; path=
  for each in $PATH; do [ "$each" = "${0%/*}" ] || path=$path$each:; done
  PATH=${path%:}; command -v accelerate
) || { echo "accelerate: command not found" >&2; exit 127; }
[ "$1" = launch ] || exec "$program" "$@"
shift
exec "$program" launch "--config_file=${0%/*}/.data" "$@"
)sh";

/// Returns a directory in which each of `names`, separated by slashes, runs the script. The file
/// .data in it has `data`. Jobs share the directory.
Result<std::string> install_stand_ins(const std::string& state_folder, std::string_view script,
                                      const std::string& names, const std::string& data) {
  const std::string path =
      state_folder + "/python/stand-in-" +
      artifact::digest_of(std::string(script) + names + data).hex().substr(0, 16);
  const auto has = [&](const char* name, std::string_view content) {
    return posix::read_file_at(AT_FDCWD, path + name, content.size()).value_or("") == content;
  };
  if (has("/.script", script) && has("/.data", data)) return path;
  if (Status made = posix::make_folders(path, 0700); !made.ok()) return made.error();
  const Result<posix::Fd> opened = posix::open_folder(path);
  if (!opened.ok()) return opened.error();
  const int folder = opened.value().get();
  for (const std::string_view name : split(names, '/'))
    if (::symlinkat(".script", folder, std::string(name).c_str()) != 0 && errno != EEXIST)
      return posix::io_error("cannot write to " + path);
  if (Status put = posix::replace_file_at(folder, ".script", script); !put.ok()) return put.error();
  if (::fchmodat(folder, ".script", 0700, 0) != 0)
    return posix::io_error("cannot write to " + path);
  if (Status put = posix::replace_file_at(folder, ".data", data); !put.ok()) return put.error();
  return path;
}

/// Replaces the top-level keys that describe the caller's machine. A gang's options override them.
std::string accelerate_config_for(std::string_view original, std::size_t gpus) {
  std::string text = "num_machines: 1\nmachine_rank: 0\n";
  if (gpus > 0)
    text += "gpu_ids: all\nuse_cpu: false\nnum_processes: " + std::to_string(gpus) + "\n";
  // `accelerate config default` writes JSON with a member on each line, which becomes YAML here.
  const bool is_json = original.starts_with("{\n");
  for (std::string_view line : split(original, '\n')) {
    if (is_json && (line == "{" || line == "}")) continue;
    if (is_json && !line.starts_with("   ") && line.ends_with(',')) line.remove_suffix(1);
    if (is_json && line.starts_with("  \"")) line.remove_prefix(2);
    std::string key(line.substr(0, line.find(':')));
    std::erase(key, '"');
    if (has_word("num_machines machine_rank main_process_ip main_process_port", key) ||
        (gpus > 0 && has_word("gpu_ids use_cpu num_processes", key)))
      continue;
    const bool is_plain =
        line.contains("NO") || line.contains("MULTI_CPU") || line.contains("MULTI_GPU");
    if (key == "distributed_type" && gpus > 0 && is_plain)
      text += gpus > 1 ? "distributed_type: MULTI_GPU\n" : "distributed_type: 'NO'\n";
    else
      text.append(line).append("\n");
  }
  return text;
}

void replace_directory(const std::string& from, const std::string& to, std::string& value) {
  // The activation on this machine names the copy already.
  if (from == to || to.empty() || (to.contains(from) && value.contains(to))) return;
  for (std::size_t at = value.find(from); at != std::string::npos; at = value.find(from, at + 1))
    if (const std::size_t end = at + from.size();
        end == value.size() || std::string_view("/:;, \"'").contains(value[end])) {
      value.replace(at, from.size(), to);
      at += to.size() - 1;
    }
}

void relocate_environments(const AttemptOrder& order, std::vector<EnvironmentVariable>& variables) {
  const Requirement& needs = order.description.requirement;
  const std::vector<EnvironmentVariable>& env = order.description.spec.env;
  const auto tools = std::ranges::find(env, "CONDA_PREFIX", &EnvironmentVariable::name);
  for (EnvironmentVariable& each : variables) {
    // Such a root also holds files that are no part of the environment.
    if (needs.python && !has_word("/ /usr /usr/local", needs.python->environment.root))
      replace_directory(needs.python->environment.root, order.allocation.environment, each.value);
    if (*needs.tools && tools != env.end())
      replace_directory((*needs.tools)->root, tools->value, each.value);
  }
}

}  // namespace

Status apply_caller_state(const AttemptOrder& order, const std::string& state_folder,
                          EnvironmentSource& source) {
  const JobDescription& job = order.description;
  relocate_environments(order, source.asked);
  const CallerState* caller = job.spec.caller->get();
  // In a cluster, other jobs share the result of a build.
  if (caller == nullptr || (is_build(job) && !*job.requirement.shell)) return success();
  Result<std::vector<EnvironmentVariable>> variables = unpack_environment(caller->variables);
  if (!variables.ok()) return variables.error();
  source.of_caller = std::move(variables).value();
  relocate_environments(order, source.of_caller);
  if (*job.requirement.image && *job.requirement.shell)
    std::erase_if(source.of_caller, [](const EnvironmentVariable& each) {
      return config::describes_host(each.name, each.value) && !config::is_gpu_setting(each.name);
    });
  if (*job.requirement.image || is_build(job) || is_notification(job)) return success();
  for (const auto& [directory, names] : unpack_environment(caller->unsent_programs).value_or({})) {
    if (*job.requirement.tools && directory == (*job.requirement.tools)->root + "/bin") continue;
    const auto installed = install_stand_ins(state_folder, unsent_script, names, directory + "\n");
    if (!installed.ok()) return installed.error();
    source.unsent_folders.push_back(installed.value());
  }
  const std::size_t gpus = order.allocation.devices.size();
  if (caller->accelerate_config.empty() || (*job.requirement.shell && gpus == 0 && !is_gang(job)))
    return success();
  const auto installed = install_stand_ins(state_folder, accelerate_script, "accelerate",
                                           accelerate_config_for(caller->accelerate_config, gpus));
  if (!installed.ok()) return installed.error();
  source.accelerate_folder = installed.value();
  source.asked.push_back({"_GPL_ACCELERATE_CONFIG", installed.value() + "/.data"});
  return success();
}

void add_accelerate_config(const EnvironmentSource& source, std::vector<std::string>& command) {
  auto launch = std::ranges::adjacent_find(command, [](const auto& one, const auto& next) {
    return (base_name(one) == "accelerate" && next == "launch") ||
           (one == "-m" && next == "accelerate.commands.launch");
  });
  if (launch != command.end() && !source.accelerate_folder.empty())
    command.insert(launch + 2, "--config_file=" + source.accelerate_folder + "/.data");
}

std::optional<int> default_threads(const JobDescription& job, const PeerOffer& offer) {
  const Requirement& needs = job.requirement;
  if (needs.cpus || is_gang(job) || !needs.reserves_default_cpu() || is_actor(job.spec))
    return needs.cpus;
  const auto cpus = static_cast<std::uint64_t>(std::max(offer.host.cpus, 1));
  // The number of a program's calls is unknown, and they share interpreters.
  std::uint64_t together = job.spec.calls    ? cpus
                           : is_service(job) ? replicas_of(job)
                                             : count_tasks(job.shape);
  if (const auto* array = std::get_if<Array>(&job.shape); array != nullptr && !job.spec.calls)
    together = std::min(together, array->limit.value_or(together));
  if (needs.gpus > 0 && !needs.gpu_share) {
    std::uint64_t devices = 0;
    for (const Accelerator& card : offer.accelerators)
      devices += std::max<std::size_t>(card.partitions.size(), 1);
    together = std::min(together, devices / static_cast<std::uint64_t>(needs.gpus));
  }
  if (together <= 1) return std::nullopt;
  return static_cast<int>(std::max<std::uint64_t>(cpus / together, 1));
}

}  // namespace gpl::attempt
