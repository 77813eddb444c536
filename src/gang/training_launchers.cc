// Inside a multi-node job, the names accelerate and deepspeed lead to this program.
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <set>

#include "gang/launchers.h"
#include "gpl/core/text.h"
#include "gpl/gang/roles.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"

namespace gpl::gang {
namespace {

using Arguments = std::vector<std::string>;

std::string variable(const char* name) {
  const char* value = std::getenv(name);
  return value != nullptr ? value : "";
}

/// Empty if the file cannot be read, or is larger than 1 MiB.
std::string read_settings(const std::string& path) {
  return posix::read_file_at(AT_FDCWD, path, std::size_t{1} << 20U).value_or("");
}

/// Replaces this process. The stand-ins leave PATH first, so that the real programs are found.
Error replace_with(Arguments arguments) {
  std::vector<std::string> folders;
  const std::string path = variable("PATH");
  for (const std::string_view folder : split(path, ':'))
    if (folder.ends_with(stand_ins_folder))
      posix::Fd(::open(std::string(folder).append(stand_in_marker).c_str(),
                       O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    else
      folders.emplace_back(folder);
  ::setenv("PATH", joined(folders, ":").c_str(), 1);
  std::vector<char*> argv;
  for (std::string& each : arguments) argv.push_back(each.data());
  argv.push_back(nullptr);
  ::execvp(argv[0], argv.data());
  return posix::io_error("cannot run " + arguments[0]);
}

/// The value of an option in either spelling, such as --config_file or --config-file. "" for a
/// flag without a following word.
std::optional<std::string> find_option(const Arguments& arguments, std::string_view name) {
  for (auto word = arguments.begin(); word != arguments.end() && !word->ends_with(".py"); ++word) {
    // The script's own arguments follow its name.
    if (word != arguments.begin() && (word[-1] == "-m" || word[-1] == "--module") &&
        !word->starts_with('-'))
      break;
    const std::size_t equals = word->find('=');
    std::string given = word->substr(0, equals);
    if (!given.starts_with("--")) continue;
    std::replace(given.begin() + 2, given.end(), '-', '_');
    if (given != name) continue;
    if (equals != std::string::npos) return word->substr(equals + 1);
    return word + 1 != arguments.end() ? word[1] : "";
  }
  return std::nullopt;
}

/// Whether the options or the configuration file choose DDP, FSDP, DeepSpeed or the like. Adding
/// --multi_gpu would override the file's choice.
bool chooses_distribution(const Arguments& arguments) {
  for (const char* flag :
       {"--cpu", "--multi_gpu", "--tpu", "--use_deepspeed", "--use_fsdp", "--use_megatron_lm"})
    if (find_option(arguments, flag)) return true;
  const std::string cache = variable("XDG_CACHE_HOME").empty() ? variable("HOME") + "/.cache"
                                                               : variable("XDG_CACHE_HOME");
  const std::string home =
      variable("HF_HOME").empty() ? cache + "/huggingface" : variable("HF_HOME");
  const std::string callers = variable("_GPL_ACCELERATE_CONFIG");
  const std::string path =
      find_option(arguments, "--config_file")
          .value_or(callers.empty() ? home + "/accelerate/default_config.yaml" : callers);
  const std::string text = read_settings(path);
  // YAML or JSON.
  constexpr std::string_view key = "distributed_type";
  for (const std::string_view line : split(text, '\n')) {
    const std::size_t at = line.substr(0, line.find('#')).find(key);
    if (at == std::string_view::npos) continue;
    TextCursor value(line.substr(at + key.size()));
    value.take_while([](char c) { return !is_alphanumeric(c); });
    const std::string_view type = value.take_while([](char c) { return is_upper(c) || c == '_'; });
    return !type.empty() && type != "NO" && type != "MULTI_CPU";
  }
  return false;
}

/// DeepSpeed exports the NAME=VALUE lines of these files to the ranks of a multi-node job.
/// It also puts the working directory on PYTHONPATH.
void load_deepspeed_variables() {
  const std::string others = variable("PYTHONPATH");
  const std::string here = posix::command_here({}).working_folder;
  ::setenv("PYTHONPATH", (others.empty() ? here : here + ":" + others).c_str(), 1);
  const std::string name =
      variable("DS_ENV_FILE").empty() ? ".deepspeed_env" : variable("DS_ENV_FILE");
  for (const std::string& path : {variable("HOME") + "/" + name, name}) {
    const std::string text = read_settings(path);
    for (const std::string_view line : split(text, '\n'))
      if (const std::size_t equals = line.find('=');
          equals != line.npos && !trimmed(line).starts_with('#'))
        ::setenv(std::string(trimmed(line.substr(0, equals))).c_str(),
                 std::string(trimmed(line.substr(equals + 1))).c_str(), 1);
  }
}

}  // namespace

Error be_accelerate(Arguments arguments) {
  if (!arguments.empty() && arguments[0] == "launch") {
    const std::string ranks = variable("GPL_NUM_RANKS");
    // The user's options follow these, and take precedence.
    Arguments own = {"--num_machines=" + variable("GPL_NUM_NODES"),
                     "--machine_rank=" + variable("GPL_NODE_RANK"),
                     "--main_process_ip=" + variable("MASTER_ADDR"),
                     "--main_process_port=" + variable("MASTER_PORT"),
                     "--num_processes=" + ranks,
                     "--rdzv_backend=static",
                     "--same_network",
                     "--gpu_ids=all",
                     "--deepspeed_multinode_launcher=standard"};
    // Without GPUs, accelerate starts a single process, so gpl has started one for each rank.
    const bool has_gpus = !variable("GPL_GPUS").empty();
    if (!chooses_distribution(arguments) && ranks != "1" &&
        (!has_gpus || find_option(arguments, "--num_processes") != "1"))
      own.emplace_back(has_gpus ? "--multi_gpu" : "--cpu");
    arguments.insert(arguments.begin() + 1, own.begin(), own.end());
  }
  arguments.insert(arguments.begin(), "accelerate");
  return replace_with(std::move(arguments));
}

/// DeepSpeed's own launcher needs ssh before version 0.14.5, and always overwrites
/// CUDA_VISIBLE_DEVICES. gpl has started this process once per rank, with the variables that the
/// launcher would set.
Error be_deepspeed(Arguments arguments) {
  const std::set<std::string> replaced = {"--num_nodes",
                                          "--hostfile",
                                          "-H",
                                          "--master_addr",
                                          "--master_port",
                                          "--node_rank",
                                          "--launcher",
                                          "--launcher_args",
                                          "--ssh_port",
                                          "--num_gpus",
                                          "--num_accelerators",
                                          "--bind_core_list",
                                          "--enable_each_rank_log"};
  const std::set<std::string> without_effect = {"--no_ssh", "--no_ssh_check", "--force_multi",
                                                "--save_pid", "--bind_cores_to_rank"};
  Arguments command = {"python3", "-u"};
  bool passes_rank = true;
  auto word = arguments.begin();
  for (; word != arguments.end() && word->starts_with('-'); ++word) {
    const std::size_t equals = word->find('=');
    const std::string name = word->substr(0, equals);
    if (name == "--module") {
      command.emplace_back("-m");
    } else if (name == "--no_python") {
      command.clear();
    } else if (name == "--no_local_rank") {
      passes_rank = false;
    } else if (replaced.contains(name) && (equals != name.npos || word + 1 != arguments.end())) {
      const std::string value = equals != name.npos ? word->substr(equals + 1) : *++word;
      if ((name == "--num_gpus" || name == "--num_accelerators") && value != variable("LOCAL_SIZE"))
        return Error{Code::invalid, joined({name, in_quotes(value)}, " ") +
                                        " differs from this job's " + variable("LOCAL_SIZE") +
                                        " per node. Omit it, or pass the same number to gpl's "
                                        "--gpus or --ranks-per-node"};
    } else if (!without_effect.contains(name)) {
      return Error{Code::invalid, "the option " + in_quotes(name) +
                                      " is not supported on several nodes, where gpl assigns the "
                                      "hosts and GPUs. Remove it"};
    }
  }
  if (word == arguments.end()) return Error{Code::invalid, "the command names no script"};
  load_deepspeed_variables();
  command.push_back(*word);
  if (passes_rank) command.push_back("--local_rank=" + variable("LOCAL_RANK"));
  command.insert(command.end(), word + 1, arguments.end());
  return replace_with(std::move(command));
}

}  // namespace gpl::gang
