#include "gang/launchers.h"

#include <fcntl.h>
#include <net/if.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>

#include "gang/nccl_settings.h"
#include "gpl/core/command_line.h"
#include "gpl/core/text.h"
#include "gpl/gang/process_watch.h"
#include "gpl/gang/program_scan.h"
#include "gpl/gang/report_line.h"
#include "gpl/gang/roles.h"
#include "gpl/net/address.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/process_info.h"
#include "gpl/posix/this_process.h"

namespace gpl::gang {
namespace {

/// Stands for a path that leads to the job's directory on every node.
constexpr const char* directory_argument = "{own_directory}";

using Runs = Launcher::Runs;
using Settings = std::vector<EnvironmentVariable>;
using Values = std::map<std::string, std::string>;

struct LauncherRow {
  std::vector<std::string> names;  ///< its own, and those of its programs
  Launcher launcher;
  bool wraps_program = false;  ///< it has no setting that puts gpl-rank in front of each rank
  bool is_adapted = false;     ///< gpl stands in for its program: training_launchers.cc
};

/// The copy has another path on each node: MPI is told /proc/self/cwd.
std::vector<LauncherRow> launcher_rows() {
  return {
      {{"plain"}, {}},
      {{"torchrun", "torch.distributed.run", "torch.distributed.launch"},
       {Runs::each_node,
        {},
        {{"PET_NNODES", "{nodes}"},
         {"PET_NODE_RANK", "{node}"},
         {"PET_NPROC_PER_NODE", "{ranks_per_node}"},
         {"PET_MASTER_ADDR", "{address}"},
         {"PET_MASTER_PORT", "{port}"},
         {"PET_RDZV_BACKEND", "static"},
         {"PET_MONITOR_INTERVAL", "0.1"},
         {"TORCH_DISABLE_SHARE_RDZV_TCP_STORE", "{restarted}"},
         {"PYTHON_EXEC", "{python_wrapper}"}},
        "RANK"}},
      {{"openmpi", "mpirun", "mpiexec", "orterun", "prterun", "mpirun.openmpi", "mpiexec.openmpi"},
       {Runs::first_node,
        {"--wdir", directory_argument},
        {{"OMPI_MCA_plm_rsh_agent", "gpl-rsh"},
         {"PRTE_MCA_plm_ssh_agent", "gpl-rsh"},
         {"OMPI_MCA_orte_default_hostfile", "{hostfile}"},
         {"PRTE_MCA_prte_default_hostfile", "{hostfile}"},
         {"OMPI_MCA_orte_fork_agent", "{wrapper}"},
         {"PRTE_MCA_odls_base_exec_agent", "{wrapper}"},
         {"OMPI_MCA_oob_tcp_if_include", "{network}"},
         {"PRTE_MCA_prte_if_include", "{network}"},
         {"OMPI_MCA_btl_tcp_if_include", "{network}"},
         // Other jobs have processors of the same machines.
         {"OMPI_MCA_hwloc_base_binding_policy", "none"},
         {"PRTE_MCA_hwloc_default_binding_policy", "none"},
         {"OMPI_ALLOW_RUN_AS_ROOT", "1"},
         {"OMPI_ALLOW_RUN_AS_ROOT_CONFIRM", "1"}},
        "OMPI_COMM_WORLD_RANK"}},
      {{"mpich", "mpiexec.hydra", "mpirun.mpich", "mpiexec.mpich"},
       {Runs::first_node,
        {"-launcher", "ssh", "-launcher-exec", "gpl-rsh", "-localhost", "{address}", "-wdir",
         directory_argument},
        // Each node has devices and paths of its own.
        {{"HYDRA_HOST_FILE", "{machinefile}"},
         {"I_MPI_HYDRA_HOST_FILE", "{machinefile}"},
         // Intel MPI ignores the counts in that file.
         {"I_MPI_PERHOST", "{ranks_per_node}"},
         {"HYDRA_ENV", "none"},
         {"FI_TCP_IFACE", "{interface}"}},
        "PMI_RANK"},
       true},
      {{"accelerate"},
       {Runs::each_node,
        {},
        {{"GPL_NUM_RANKS", "{ranks}"},
         {"TORCH_DISABLE_SHARE_RDZV_TCP_STORE", "{restarted}"},
         {"PYTHON_EXEC", "{python_wrapper}"}},
        "RANK"},
       false,
       true},
      {{"deepspeed"},
       {Runs::each_rank,
        {},
        {{"CROSS_RANK", "{node}"}, {"CROSS_SIZE", "{nodes}"}, {"LOCAL_SIZE", "{ranks_per_node}"}}},
       false,
       true},
  };
}

/// Of one name the first counts.
Settings settings_of(const Launcher& launcher, const posix::Command& command, bool uses_jax) {
  Settings all = launcher.env;
  all.insert(all.end(), {{"MASTER_ADDR", "{address}"},
                         {"MASTER_PORT", "{port}"},
                         {"GPL_NODE_RANK", "{node}"},
                         {"GPL_NUM_NODES", "{nodes}"},
                         {"GPL_NODES", "{hosts}"},
                         {"GPL_HOSTFILE", "{hostfile}"},
                         {"GLOO_SOCKET_IFNAME", "{interface}"},
                         {rank_name_variable, launcher.rank_variable}});
  if (!is_set_in_nccl_files(command, "NCCL_SOCKET_IFNAME"))
    all.push_back({"NCCL_SOCKET_IFNAME", "{nccl_interface}"});
  // UCX would try docker0; but it knows best where there is InfiniBand.
  if (::access("/dev/infiniband", F_OK) != 0) all.push_back({"UCX_NET_DEVICES", "{interface}"});
  if (uses_jax) all.push_back({"JAX_COORDINATOR_ADDRESS", "{endpoint}"});
  if (launcher.runs != Runs::each_rank) return all;
  all.insert(all.end(), {{"RANK", "{rank}"},
                         {"WORLD_SIZE", "{ranks}"},
                         {"LOCAL_RANK", "{local_rank}"},
                         {"LOCAL_WORLD_SIZE", "{ranks_per_node}"},
                         {"NODE_RANK", "{node}"}});
  // JAX finds its cluster as it does under Open MPI.
  if (uses_jax)
    all.insert(all.end(), {{"OMPI_MCA_orte_hnp_uri", "0.0;tcp://{endpoint}"},
                           {"OMPI_COMM_WORLD_SIZE", "{ranks}"},
                           {"OMPI_COMM_WORLD_RANK", "{rank}"},
                           {"OMPI_COMM_WORLD_LOCAL_RANK", "{local_rank}"},
                           {"JAX_LOCAL_DEVICE_IDS", "{devices}"}});
  return all;
}

std::string path_of(const std::string& program, posix::Command around) {
  around.argv = {program};
  const posix::Program found = posix::find_program(around);
  return found.failure.errno_value == 0 ? found.path : "";
}

/// Debian's mpirun is a link to either kind. Intel's is a script that runs mpiexec.hydra.
LauncherRow row_of(const std::string& program, const posix::Command& around) {
  namespace fs = std::filesystem;
  constexpr std::size_t max_script_bytes = std::size_t{64} << 10U;
  std::error_code none;
  fs::path real = fs::canonical(path_of(program, around), none);
  if (real.filename() == "mpirun" &&
      posix::read_file_at(AT_FDCWD, real, max_script_bytes).value_or("").contains("I_MPI_"))
    real = "mpiexec.hydra";
  for (const fs::path& path : {real, fs::path(program)})
    for (const LauncherRow& row : launcher_rows())
      if (std::count(row.names.begin(), row.names.end(), path.filename().string()) > 0) return row;
  return launcher_rows().front();
}

/// The module of `python -m MODULE`.
const std::string& program_in(const std::vector<std::string>& words) {
  for (std::size_t i = 1; i + 1 < words.size() && words[i].starts_with('-'); ++i)
    if (words[i] == "-m" && words[0].find("python") != std::string::npos) return words[i + 1];
  return words[0];
}

/// Behind a program that runs another: `env A=1 mpirun`, `uv run torchrun`.
LauncherRow row_behind(const posix::Command& command, const LauncherRow& otherwise) {
  const std::set<std::string> runners = {"env",    "time",    "nice", "timeout",
                                         "stdbuf", "numactl", "uv"};
  if (!runners.contains(std::filesystem::path(command.argv[0]).filename())) return otherwise;
  const std::vector<std::string>& words = command.argv;
  // In `uv run train.py --strategy deepspeed`, the name is only an argument.
  for (std::size_t i = 0; i < words.size(); ++i)
    if (LauncherRow row = row_of(words[i], command);
        row.names != otherwise.names && (!row.is_adapted || i == program_index(words)))
      return row;
  return otherwise;
}

/// The row's last two words are for each of MPI's programs. A user's relative folder becomes the
/// launcher's, which gpl rsh follows.
void take_folder(posix::Command& command, std::vector<std::string>& of_row) {
  if (of_row.size() < 2 || of_row.back() != directory_argument) return;
  std::vector<std::string>& words = command.argv;
  const auto is_option = [](const std::string& word) {
    return word == "-wdir" || word == "--wdir";
  };
  const auto own = std::find_if(words.begin(), words.end(), is_option);
  if (words.end() - own > 1) {
    if (own[1].starts_with('/') || std::count(words.begin(), words.end(), ":") > 0)
      return of_row.resize(of_row.size() - 2);
    command.working_folder += "/" + own[1];
    words.erase(own, own + 2);
  }
  for (auto at = words.begin(); (at = std::find(at, words.end(), ":")) != words.end();)
    at = words.insert(at + 1, of_row.end() - 2, of_row.end());
}

/// The first word that can be run, and is no value of an option of Hydra's.
void wrap_program(posix::Command& command) {
  std::vector<std::string>& words = command.argv;
  for (std::size_t i = 1; i < words.size(); ++i) {
    if (words[i] == "-env" || words[i] == "-genv") {
      i += i + 1 < words.size() && words[i + 1].find('=') != std::string::npos ? 1U : 2U;
    } else if (words[i] == "-f" || words[i].starts_with("-launcher") ||
               words[i].starts_with("-bootstrap")) {
      ++i;
    } else if (!path_of(words[i], command).empty()) {
      words.insert(words.begin() + static_cast<std::ptrdiff_t>(i), "gpl-rank");
      while (i < words.size() && words[i] != ":") ++i;
    }
  }
}

std::string filled(std::string text, const Values& values) {
  for (const auto& [name, value] : values)
    for (std::size_t at = 0; (at = text.find("{" + name + "}", at)) != text.npos;
         at += value.size())
      text.replace(at, name.size() + 2, value);
  return text;
}

void set_variable(posix::Command& command, const std::string& name, const std::string& value) {
  std::erase_if(command.environment,
                [&](const std::string& each) { return each.starts_with(name + "="); });
  command.environment.push_back(name + "=" + value);
}

void put_in_front(posix::Command& command, const std::string& name, const std::string& first,
                  char between) {
  const std::string rest(posix::value_in(command.environment, name).value_or(""));
  if (rest != "*") set_variable(command, name, rest.empty() ? first : first + between + rest);
}

// Only where there is one: JAX warns of no_proxy too.
void go_past_proxies(posix::Command& command, const std::string& hosts) {
  const auto is_about_proxy = [](std::string_view entry) {
    const std::string_view name = entry.substr(0, entry.find('='));
    return name.ends_with("_proxy") || name.ends_with("_PROXY");
  };
  if (std::ranges::none_of(command.environment, is_about_proxy)) return;
  for (const char* name : {"no_proxy", "NO_PROXY"}) put_in_front(command, name, hosts, ',');
}

/// What the job has set itself stays.
posix::Command with_settings(posix::Command command, const Settings& settings,
                             const Values& values) {
  for (const auto& [name, form] : settings)
    if (const std::string value = filled(form, values);
        !value.empty() && !posix::value_in(command.environment, name))
      set_variable(command, name, value);
  return command;
}

/// Their addresses; but a launcher would take two workers of one machine for one.
std::vector<std::string> hosts_of(const wire::in_gang::Go& go) {
  std::vector<std::string> hosts;
  for (const wire::NodeSite& site : go.sites)
    hosts.push_back(std::count(hosts.begin(), hosts.end(), site.address) == 0
                        ? site.address
                        : "gpl-node" + std::to_string(hosts.size()));
  return hosts;
}

/// Open MPI has one setting for all nodes.
std::string network_of(const wire::in_gang::Go& go) {
  std::set<std::string> interfaces;
  std::set<std::string> subnets;
  for (const wire::NodeSite& site : go.sites) {
    interfaces.insert(site.interface);
    subnets.insert(site.subnet);
  }
  return interfaces.size() == 1 ? *interfaces.begin()
                                : joined({subnets.begin(), subnets.end()}, ",");
}

/// NCCL takes a name as a prefix, so eth1 also selects eth10, unless it starts with "=".
std::string nccl_interface(const std::string& interface) {
  bool is_ambiguous = false;
  struct if_nameindex* all = ::if_nameindex();
  for (const struct if_nameindex* each = all; each != nullptr && each->if_index != 0; ++each)
    is_ambiguous = is_ambiguous || (std::string_view(each->if_name).starts_with(interface) &&
                                    each->if_name != interface);
  if (all != nullptr) ::if_freenameindex(all);
  return is_ambiguous && !interface.empty() ? "=" + interface : interface;
}

Values values_of(const wire::GangPlan& plan, const wire::in_gang::Go& go, std::uint32_t per_node,
                 const std::string& folder) {
  return {{"nodes", std::to_string(go.sites.size())},
          {"node", std::to_string(plan.node)},
          {"ranks", std::to_string(go.sites.size() * per_node)},
          {"ranks_per_node", std::to_string(per_node)},
          {"address", go.sites[0].address},
          {"port", std::to_string(go.port)},
          {"endpoint", net::to_text({go.sites[0].address, go.port})},
          {"hosts", joined(hosts_of(go), ",")},
          {"hostfile", folder + "/hostfile"},
          {"machinefile", folder + "/machinefile"},
          {"interface", go.sites[plan.node].interface},
          {"nccl_interface", nccl_interface(go.sites[plan.node].interface)},
          {"network", network_of(go)},
          {"restarted", go.is_restarted ? "1" : ""}};
}

void add_values_of_rank(const wire::GangPlan& plan, std::uint32_t local, std::uint32_t per_node,
                        Values& values) {
  std::vector<std::string> devices;
  for (std::uint32_t gpu = local * plan.gpus / per_node; gpu * per_node < (local + 1) * plan.gpus;
       ++gpu)
    devices.push_back(std::to_string(gpu));
  values["devices"] = joined(devices, ",");
  values["local_rank"] = std::to_string(local);
  values["rank"] = std::to_string(plan.node * per_node + local);
}

Status put_file(const std::string& folder, const std::string& name, const std::string& text) {
  if (Status made = posix::make_folders(folder, 0700); !made.ok()) return made;
  const Result<posix::Fd> opened = posix::open_folder(folder);
  return opened.ok() ? posix::replace_file_at(opened.value().get(), name, text) : opened.error();
}

Status furnish(const std::string& folder, const std::vector<std::string>& hosts,
               std::uint32_t per_node) {
  for (const auto& [name, between] :
       {std::pair("hostfile", " slots="), std::pair("machinefile", ":")}) {
    const std::string slots = between + std::to_string(per_node) + "\n";
    if (Status put = put_file(folder, name, joined(hosts, slots) + slots); !put.ok()) return put;
  }
  const std::string program = posix::own_program_for_others();
  for (const char* name : {"/gpl", "/gpl-rsh", "/gpl-rank", "/gpl-python"})
    if (::symlink(program.c_str(), (folder + name).c_str()) != 0 && errno != EEXIST)
      return posix::io_error("cannot create " + folder + name);
  return success();
}

/// A script that calls the launcher finds these in its place, which add its words.
Status put_stand_ins(const std::string& folder, const LauncherRow& row,
                     const std::vector<std::string>& words, posix::Command& command) {
  for (const LauncherRow& any : launcher_rows())
    for (const std::string& name : any.names) {
      if (path_of(name, command).empty() || row_of(name, command).names != row.names) continue;
      const std::string script =
          "#!/bin/sh\nown=${0%/*}:\nPATH=${PATH%%\"$own\"*}${PATH#*\"$own\"}\nexec " + name + " " +
          joined(words, " ") + " \"$@\"\n";
      if (Status put = put_file(folder, name, script); !put.ok()) return put;
      ::chmod((std::filesystem::path(folder) / name).c_str(), 0700);
    }
  put_in_front(command, "PATH", folder, ':');
  return success();
}

/// Puts a link to gpl on PATH under the launcher's name, and makes the command use it.
Status put_adapter(const std::string& folder, const std::string& name, posix::Command& command) {
  const std::string program = posix::own_program_for_others();
  const std::string link = folder + "/" + name;
  if (Status made = posix::make_folders(folder, 0700); !made.ok()) return made;
  if (::symlink(program.c_str(), link.c_str()) != 0 && errno != EEXIST)
    return posix::io_error("cannot create " + link);
  std::string& word = command.argv[program_index(command.argv)];
  if (word.ends_with("/" + name))
    put_in_front(command, "PATH", std::filesystem::path(std::exchange(word, name)).parent_path(),
                 ':');
  std::vector<std::string>& words = command.argv;
  if (name == "accelerate" && words.size() > 2 && words[2] == "accelerate.commands.launch") {
    words.erase(words.begin(), words.begin() + 3);
    words.insert(words.begin(), {name, "launch"});
  }
  put_in_front(command, "PATH", folder, ':');
  return success();
}

/// PRRTE 3.0.13 deprecates the variable, and Open MPI 4 and 5 both have the option.
void unbind_by_option(const posix::Command& command, Launcher& launcher) {
  const auto is_policy = [](const EnvironmentVariable& each) {
    return each.name == "PRTE_MCA_hwloc_default_binding_policy";
  };
  if (std::erase_if(launcher.env, is_policy) == 0) return;
  const std::string settings =
      to_lower(joined(command.argv, " ") + joined(command.environment, " "));
  for (const char* own : {"bind-to", "bindto", "binding_policy", ":pe=", "rankfile", "-cpu-"})
    if (settings.find(own) != std::string::npos) return;
  launcher.args.insert(launcher.args.begin(), {"--bind-to", "none"});
}

/// With these, a torchrun anywhere in a plain command joins the other nodes. Each process that gpl
/// starts is one of torchrun's nodes.
Settings torchrun_settings(const wire::GangPlan& plan, std::uint32_t per_node) {
  Settings all = {{"PET_NNODES", "{ranks}"},
                  {"PET_NODE_RANK", "{rank}"},
                  {"PET_NPROC_PER_NODE", std::to_string(std::max(plan.gpus / per_node, 1U))}};
  std::ranges::copy(row_of("torchrun", {}).launcher.env, std::back_inserter(all));
  return all;
}

/// MPI takes one directory for all nodes, but each node's copy of the job has another path. Without
/// a link to a process's own directory, every node creates a link of the same name.
Status link_directory(const std::string& link, posix::Command command,
                      std::vector<std::string> launcher_arguments) {
  take_folder(command, launcher_arguments);
  if (::symlink(command.working_folder.c_str(), link.c_str()) == 0) return success();
  if (errno != EEXIST) return posix::io_error("cannot create " + link);
  return Error{
      Code::unsupported,
      link + " exists already. On this system, each node of an MPI job needs its own machine"};
}

/// Other accounts cannot predict the name. The directory is that of the device locks.
std::string directory_link_of(const wire::GangPlan& plan) {
  const std::string parent = ::access("/run/lock", W_OK) == 0 ? "/run/lock" : "/tmp";
  return parent + "/gpl-job-" + hex(std::hash<std::string>{}(plan.key));
}

std::uint32_t ranks_per_node(const wire::GangPlan& plan, const LauncherRow& row) {
  const Runs runs = row.launcher.runs;
  if (plan.gang.ranks_per_node > 0 || (runs == Runs::each_rank && !row.is_adapted))
    return std::max(plan.gang.ranks_per_node, 1U);
  return plan.gpus > 0 ? plan.gpus : runs == Runs::first_node ? plan.cpus : 1;
}

}  // namespace

std::vector<std::string> launcher_names() {
  std::vector<std::string> names;
  for (const LauncherRow& row : launcher_rows())
    names.insert(names.end(), row.names.begin(), row.names.end());
  return names;
}

std::string find_separate_world(pid_t pid) {
  const std::vector<std::string> variables = posix::searchable_environment(pid);
  const auto are_equal = [&](const char* world_size, const char* local_size) {
    const auto size = posix::value_in(variables, world_size);
    return size && size == posix::value_in(variables, local_size);
  };
  const auto local = [](const std::string& launcher) {
    return format_separate_worlds(launcher + " has started all its ranks on one node",
                                  "pass --launcher " + launcher);
  };
  const bool is_elastic = posix::value_in(variables, "TORCHELASTIC_RUN_ID").has_value();
  if (is_elastic && are_equal("WORLD_SIZE", "LOCAL_WORLD_SIZE"))
    return posix::value_in(variables, "ACCELERATE_MIXED_PRECISION")
               ? local("accelerate")
               : format_separate_worlds("torchrun has started all its ranks on one node",
                                        "remove its options --nnodes and --standalone");
  if (is_elastic) return "";
  // It would wait for the other nodes at a rendezvous that they cannot reach.
  std::vector<std::string> words = posix::process_arguments(pid).value_or({});
  if (words.size() > 2 && words[1] == "-m") words.erase(words.begin() + 1);
  const auto script = std::ranges::find_if(words, [](auto& each) { return each.ends_with(".py"); });
  if (words.size() > 1 && std::ranges::contains(words.begin(), script, "--standalone") &&
      has_word("torchrun torch.distributed.run torch.distributed.launch", base_name(words[1])))
    return format_separate_worlds("torchrun runs with --standalone", "remove that option");
  // Without GPUs, accelerate heeds WORLD_SIZE only with --cpu.
  if (posix::value_in(variables, "ACCELERATE_USE_CPU") == "False" &&
      posix::value_in(variables, "GPL_GPUS").value_or("").empty())
    return local("accelerate");
  if (are_equal("WORLD_SIZE", "LOCAL_SIZE")) return local("deepspeed");
  if (are_equal("OMPI_COMM_WORLD_SIZE", "OMPI_COMM_WORLD_LOCAL_SIZE")) return local("openmpi");
  if (are_equal("PMI_SIZE", "MPI_LOCALNRANKS")) return local("mpich");
  if (is_mpi_singleton(pid))
    return format_separate_worlds("the job has loaded MPI, but each process is rank 0 of 1",
                                  "start the command with mpirun");
  if (!is_lone_jax_rank(pid)) return "";
  return format_separate_worlds("the job has loaded JAX without the variables that connect nodes",
                                "pass --framework jax");
}

std::string format_separate_worlds(const std::string& evidence, const std::string& remedy) {
  return evidence + ", so each node runs its own copy. To join them, " + remedy +
         ". If they are independent, pass --launcher plain";
}

Result<NodeWork> work_of(const wire::GangPlan& plan, const wire::in_gang::Go& go,
                         const posix::Command& command, const std::string& folder) {
  const Gang& gang = plan.gang;
  const LauncherRow of_program = row_of(program_in(command.argv), command);
  LauncherRow row = gang.own                ? LauncherRow{{}, *gang.own}
                    : gang.launcher.empty() ? row_behind(command, of_program)
                                            : row_of(gang.launcher, command);
  // On one node, these launchers need nothing from gpl.
  if (row.is_adapted && gang.launcher.empty() &&
      (!*gang.detects_newer_launchers || go.sites.size() == 1))
    row = launcher_rows().front();
  // What a script does with its launcher's output and failure is its own matter.
  const bool is_direct = gang.own || row.names == of_program.names;
  // Without GPUs, or if told so, accelerate starts a single process.
  const std::string line = joined(command.argv, " ");
  if (row.is_adapted && (plan.gpus == 0 || line.find(" --num_processes 1 ") != line.npos ||
                         line.find(" --num_processes=1 ") != line.npos))
    row.launcher.runs = Runs::each_rank;
  if (is_direct) unbind_by_option(command, row.launcher);
  const Runs runs = row.launcher.runs;
  const std::uint32_t per_node = ranks_per_node(plan, row);
  const ProgramScan program(command);
  NodeWork work{{}, command, hosts_of(go)};
  work.is_plain = row.names == launcher_rows().front().names;
  // mpi4py would take the variables that JAX needs for a real MPI launcher's.
  work.uses_jax = plan.needs_jax || (program.imports("jax") && !program.imports("mpi4py"));
  work.must_be_one_world = *gang.is_one_world && !gang.own && go.sites.size() > 1 &&
                           (work.is_plain || row.names[0] == "torchrun");
  if (row.is_adapted) work.adapted_launcher = row.names[0];
  if (Status furnished = furnish(folder, work.hosts, per_node); !furnished.ok())
    return furnished.error();
  for (const auto* words : {&command.argv, &command.environment})
    for (const std::string& word : *words)
      for (const char* option : {"--max-restarts", "--max_restarts", "PET_MAX_RESTARTS="})
        work.restarts_ranks |= word.starts_with(option) && !word.ends_with("=0");
  Values values = values_of(plan, go, per_node, folder);
  values["wrapper"] = is_direct ? "gpl-rank" : "";
  values["python_wrapper"] = is_direct ? "gpl-python" : "";
  std::optional<std::string> directory = posix::own_directory_link();
  if (!directory && std::ranges::count(row.launcher.args, directory_argument) > 0) {
    directory = directory_link_of(plan);
    const Status linked = link_directory(*directory, command, row.launcher.args);
    if (linked.ok())
      work.directory_link = *directory;
    else if (is_direct)
      return linked.error();
    else
      report_line("warning: " + linked.error().message);  // A script may not use MPI at all.
  }
  posix::Command& base = work.shell;
  put_in_front(base, "PATH", folder, ':');
  go_past_proxies(base, values["hosts"]);
  if (posix::value_in(base.environment, "OMP_NUM_THREADS") == std::to_string(plan.cpus))
    set_variable(base, "OMP_NUM_THREADS", std::to_string(std::max(plan.cpus / per_node, 1U)));
  if (work.must_be_one_world && work.is_plain) {
    row.launcher.env = torchrun_settings(plan, per_node);
    values["python_wrapper"] = "";
  }
  const Settings settings = settings_of(row.launcher, command, work.uses_jax);
  const std::uint32_t count = runs == Runs::each_rank                     ? per_node
                              : runs == Runs::each_node || plan.node == 0 ? 1
                                                                          : 0;
  for (std::uint32_t local = 0; local < count; ++local) {
    add_values_of_rank(plan, local, per_node, values);
    posix::Command own = with_settings(base, settings, values);
    std::vector<std::string> words = row.launcher.args;
    for (std::string& word : words) word = filled(word, values);
    if (is_direct) take_folder(own, words);
    for (auto* list : {&words, &own.argv})
      if (directory) std::ranges::replace(*list, directory_argument, *directory);
    if (is_direct && row.wraps_program) wrap_program(own);

    if (is_direct) own.argv.insert(own.argv.begin() + 1, words.begin(), words.end());
    if (!is_direct && !words.empty())
      if (Status put = put_stand_ins(folder + stand_ins_folder, row, words, own); !put.ok())
        return put.error();
    if (row.is_adapted)
      if (Status put = put_adapter(folder + stand_ins_folder, row.names[0], own); !put.ok())
        return put.error();
    work.processes.push_back({std::move(own), runs == Runs::each_rank
                                                  ? std::optional(plan.node * per_node + local)
                                                  : std::nullopt});
  }
  add_values_of_rank(plan, 0, per_node, values);
  base = with_settings(base, settings, values);
  base.argv = {"/bin/sh", "-c"};
  return work;
}

}  // namespace gpl::gang
