#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "commands.h"
#include "gpl/attempt/device_ledger.h"
#include "gpl/client/text_table.h"
#include "gpl/core/environment.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/text.h"
#include "gpl/core/time.h"
#include "gpl/core/unknown_queue.h"
#include "gpl/posix/clock.h"
#include "gpl/probe/device_probe.h"
#include "gpl/probe/framework_check.h"
#include "gpl/probe/machine.h"
#include "gpl/probe/python_env.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow devices_rows[] = {
    {"on", Kind::value, "PEER", "Options:", "show what this machine of the cluster offers"},
    {"environment", Kind::list, "DIR",
     "Options:", "also inspect the Python environment in DIR (repeatable)"},
    {"probe", Kind::list, "NAME", "Options:",
     "import a framework and report the devices it detects. NAME is torch, jax, cupy, tensorflow, "
     "mlx or onnxruntime (repeatable)"},
    {"timeout", Kind::value, "DUR",
     "Options:", "time limit for each run of a vendor tool such as nvidia-smi (default: 10s)"},
    {"json", Kind::flag, "", "Options:", "print the report as JSON"},
    {"quiet", Kind::flag, "", "Options:", "print only the IDs of usable devices"},
    {"peers", Kind::value, "HOST[:PORT],...", "Connection:",
     "query the cluster of these peers, or of ssh://[USER@]HOST. Without --on, show all its "
     "machines"},
};

constexpr const char* devices_help_head =
    R"(Show this machine's CPUs, memory, GPUs and Python environments.

  gpl devices
  gpl devices --on lab1             show another machine of the cluster
  gpl devices --probe torch         check which GPUs PyTorch can use
  gpl devices --json | jq '.accelerators[] | select(.usable) | .name'

Usage: gpl devices [OPTIONS]

A value that cannot be detected is shown as unknown, and the reason is listed as
a problem. The exit code is still 0. To test the GPUs with real jobs, run
'gpl doctor --gpus'.
)";

/// What `gpl devices` shows.
struct Inventory {
  probe::DeviceReport report;
  std::vector<PythonEnvironment> environments;
  std::vector<DeviceHold> holds;              ///< of jobs, by the ledger
  std::vector<probe::FrameworkCheck> checks;  ///< what frameworks said of themselves
  Instant now;
};

/// The report's problems, then those of each environment, by its name.
std::vector<ProbeProblem> all_problems(const Inventory& inventory) {
  std::vector<ProbeProblem> problems = inventory.report.problems;
  for (const PythonEnvironment& environment : inventory.environments) {
    for (const std::string& message : environment.problems) {
      problems.push_back({environment.name, std::nullopt, message});
    }
  }
  return problems;
}

/// Where a framework's own answer differs from what its files and the drivers say.
std::vector<std::string> disagreements(const Inventory& inventory,
                                       const PythonEnvironment& environment,
                                       const probe::FrameworkCheck& check) {
  const auto build = environment.frameworks.find(check.framework);
  if (build == environment.frameworks.end()) return {"the framework is no longer installed"};
  return probe::probe_disagreements(check.framework, build->second, inventory.report.accelerators,
                                    check.answer);
}

std::vector<std::string> names_of(const std::vector<AcceleratorKind>& kinds) {
  std::vector<std::string> names;
  names.reserve(kinds.size());
  for (const AcceleratorKind kind : kinds) names.emplace_back(name_of(kind));
  return names;
}

std::vector<DeviceHold> holds_of(const Inventory& inventory, const Accelerator& device) {
  std::vector<DeviceHold> holds;
  for (const DeviceHold& hold : inventory.holds)
    if (hold.kind == device.kind && hold.index == device.index) holds.push_back(hold);
  return holds;
}

Json host_json(const HostFacts& host) {
  return {{"name", host.name},
          {"os", host.os},
          {"arch", host.arch},
          {"kernel", host.kernel},
          {"cpus", host.cpus},
          {"memory_bytes", or_null(host.memory_bytes)},
          {"container_runtimes", views::container_runtimes_json(host)}};
}

Json partition_json(const Partition& slice) {
  return {{"uuid", slice.uuid},
          {"profile", slice.profile},
          {"memory_bytes", or_null(slice.memory_bytes)},
          {"gpu_instance", or_null(slice.gpu_instance)}};
}

Json accelerator_hold_json(const DeviceHold& hold) {
  return {{"holder", hold.holder},
          {"slice", or_null(hold.slice)},
          {"since_ms", or_null(hold.since)},
          {"shared_memory_bytes", or_null(hold.shared_memory_bytes)}};
}

Json accelerator_json(const Inventory& inventory, const Accelerator& device) {
  return {{"id", device.id},
          {"kind", name_of(device.kind)},
          {"vendor", device.vendor},
          {"name", or_null(device.name)},
          {"index", device.index},
          {"uuid", or_null(device.uuid)},
          {"memory_bytes", or_null(device.memory_bytes)},
          {"unified_memory", device.unified_memory},
          {"compute_capability", or_null(device.compute_capability)},
          {"driver", or_null(device.driver)},
          {"pci", or_null(device.pci)},
          {"mig_mode", or_null(device.mig_mode)},
          {"partitions", list_of(device.partitions, partition_json)},
          {"usable", device.usable},
          {"problems", device.problems},
          {"memory_used_bytes", or_null(device.memory_used_bytes)},
          {"holds", list_of(holds_of(inventory, device), accelerator_hold_json)},
          {"architecture", or_null(*device.architecture)},
          {"integrated", *device.integrated},
          {"exclusive", *device.exclusive}};
}

Json framework_json(const FrameworkBuild& build) {
  return {{"version", build.version},
          {"dist", build.dist},
          {"dists", build.dists},
          {"editable", build.editable},
          {"backends", names_of(build.backends)},
          {"backend_version", or_null(build.backend_version)},
          {"warnings", build.warnings},
          {"architectures", *build.architectures}};
}

Json seen_json(const probe::SeenDevice& device) {
  return {{"kind", name_of(device.kind)},
          {"name", or_null(device.name)},
          {"memory_bytes", or_null(device.memory_bytes)}};
}

Json check_json(const Inventory& inventory, const PythonEnvironment& environment,
                const probe::FrameworkCheck& check) {
  return {{"age_ms", inventory.now - check.at},
          {"version", or_null(check.answer.version)},
          {"devices", list_of(check.answer.devices, seen_json)},
          {"error", or_null(check.answer.error)},
          {"disagreements", disagreements(inventory, environment, check)}};
}

Json environment_json(const Inventory& inventory, const PythonEnvironment& environment) {
  Json frameworks = Json::object();
  for (const auto& [name, build] : environment.frameworks) {
    frameworks[name] = framework_json(build);
  }
  for (const probe::FrameworkCheck& check : inventory.checks) {
    if (check.environment_root != environment.root) continue;
    frameworks[check.framework]["probe"] = check_json(inventory, environment, check);
  }
  for (const auto& [name, version] :
       pseudo_frameworks(environment, inventory.report.accelerators)) {
    frameworks[name] = {{"version", version}};
  }
  return {{"name", environment.name},
          {"root", environment.root},
          {"python", or_null(environment.python)},
          {"python_version", or_null(environment.python_version)},
          {"frameworks", std::move(frameworks)}};
}

Json problem_json(const ProbeProblem& problem) {
  return {
      {"source", problem.source}, {"exit", or_null(problem.exit)}, {"message", problem.message}};
}

/// The one documented object of `gpl devices --json`, with a newline. What is not known is null.
std::string devices_json(const Inventory& inventory) {
  const auto accelerator = [&](const auto& device) { return accelerator_json(inventory, device); };
  const auto python = [&](const auto& each) { return environment_json(inventory, each); };
  return to_text({{"schema", 1},
                  {"host", host_json(inventory.report.host)},
                  {"accelerators", list_of(inventory.report.accelerators, accelerator)},
                  {"environments", list_of(inventory.environments, python)},
                  {"problems", list_of(all_problems(inventory), problem_json)}});
}

std::string or_unknown(const std::string& text) {
  return text.empty() ? "unknown" : printable(text);
}

std::string memory_cell(const std::optional<std::uint64_t>& bytes, bool shared) {
  return (bytes ? format_memory_size(*bytes) : "unknown") + (shared ? " shared" : "");
}

// What the driver counts beyond what jobs said that they take. A driver always holds some memory;
// only what somebody uses is worth a word.
std::string outside_use(const Accelerator& device, const std::vector<DeviceHold>& holds) {
  if (!device.memory_bytes || !device.memory_used_bytes) return "";
  std::uint64_t held = 0;
  for (const DeviceHold& hold : holds) {
    if (!hold.shared_memory_bytes) return "";  // all of it may be that job's
    held += *hold.shared_memory_bytes;
  }
  const std::uint64_t outside =
      *device.memory_used_bytes - std::min(*device.memory_used_bytes, held);
  if (outside <= *device.memory_bytes / 50) return "";
  return " (" + format_memory_size(outside) + " used outside gpl)";
}

std::string holders(const std::vector<DeviceHold>& holds, Instant now) {
  std::vector<std::string> words;
  for (const DeviceHold& hold : holds) {
    words.push_back(printable(hold.holder));
    if (hold.since) words.push_back(format_short(now - *hold.since));
    if (hold.shared_memory_bytes)
      words.push_back(format_memory_size(*hold.shared_memory_bytes) + " shared");
  }
  return joined(words, ", ");
}

std::string state_cell(const Inventory& inventory, const Accelerator& device) {
  const std::vector<DeviceHold> holds = holds_of(inventory, device);
  const std::string problems = printable(joined(device.problems, "; "));
  if (!device.usable) return "unusable" + (problems.empty() ? "" : ": " + problems);
  std::string state = device.partitions.empty() ? "free" : "partitioned into MIG slices";
  if (is_half_full(device)) state = "busy";
  if (!holds.empty()) state = holders(holds, inventory.now);
  state += outside_use(device, holds);
  if (*device.integrated) state += "; integrated";
  if (*device.exclusive) state += "; exclusive compute mode";
  return state + (problems.empty() ? "" : "; " + problems);
}

std::string host_line(const HostFacts& host) {
  std::string os = host.os;
  if (os == "linux") os = "Linux";
  std::string runtimes;
  for (const ContainerRuntime runtime : *host.container_runtimes)
    runtimes.append(" · ").append(enumerator_name(runtime));
  return printable(
             host.name + " · " + os + " " + host.kernel + " " + host.arch + " · " +
             std::to_string(host.cpus) + " CPUs · " +
             (host.memory_bytes > 0 ? format_memory_size(host.memory_bytes) : "unknown memory") +
             runtimes) +
         "\n";
}

std::string device_rows(const Inventory& inventory) {
  const std::vector<Accelerator>& devices = inventory.report.accelerators;
  if (devices.empty()) return "no accelerators\n";
  client::TextTable table;
  table.header = {"DEVICE", "NAME", "MEMORY", "CAPABILITY", "DRIVER", "STATE"};
  table.numbers = {"MEMORY"};
  for (const Accelerator& device : devices) {
    const std::optional<ComputeCapability>& capability = device.compute_capability;
    const bool is_cuda = device.kind == AcceleratorKind::cuda;
    table.rows.push_back({{device.id, or_unknown(device.name),
                           memory_cell(device.memory_bytes, device.unified_memory),
                           capability                     ? to_string(*capability)
                           : is_cuda                      ? "unknown"
                           : device.architecture->empty() ? "-"
                                                          : *device.architecture,
                           or_unknown(device.driver), state_cell(inventory, device)}});
    for (const Partition& slice : device.partitions) {
      table.rows.push_back({{"  " + printable(slice.profile), printable(slice.uuid),
                             memory_cell(slice.memory_bytes, false)}});
    }
  }
  return client::to_text(table, terminal_width(), takes_colour());
}

std::string framework_cell(const PythonEnvironment& environment) {
  std::vector<std::string> cells;
  for (const auto& [name, build] : environment.frameworks) {
    const std::string kinds = joined(names_of(build.backends), ", ");
    cells.push_back(printable(name + " " + build.version) +
                    (kinds.empty() ? "" : " (" + kinds + ")"));
  }
  return cells.empty() ? "-" : joined(cells, ", ");
}

std::string environment_rows(const std::vector<PythonEnvironment>& environments) {
  if (environments.empty()) return "";
  client::TextTable table;
  table.header = {"ENVIRONMENT", "PYTHON", "FRAMEWORKS"};
  for (const PythonEnvironment& environment : environments) {
    table.rows.push_back({{printable(environment.name), or_unknown(environment.python_version),
                           framework_cell(environment)}});
  }
  return client::to_text(table, terminal_width(), takes_colour());
}

std::string problem_line(const ProbeProblem& problem) {
  const std::string exit = problem.exit ? " (exit " + std::to_string(*problem.exit) + ")" : "";
  return "problem: " + printable(problem.source + ": " + problem.message) + exit + "\n";
}

std::string check_lines(const Inventory& inventory, const PythonEnvironment& environment) {
  std::string text;
  for (const probe::FrameworkCheck& check : inventory.checks) {
    if (check.environment_root != environment.root) continue;
    const std::string age = format_short(inventory.now - check.at);
    std::string says = check.framework + " in " + environment.name + " reports: ";
    if (check.answer.error.empty()) {
      says += check.answer.version + ", ";
      says += check.answer.devices.empty() ? "sees no device" : "sees";
      for (const probe::SeenDevice& device : check.answer.devices) {
        says += " " + std::string(name_of(device.kind)) + " " + device.name;
      }
    } else {
      says += check.answer.error;
    }
    text += "probe: " + printable(says) + " (" + age + " ago)\n";
    for (const std::string& line : disagreements(inventory, environment, check)) {
      text += "differs: " + printable(line) + "\n";
    }
  }
  return text;
}

/// The same for a person: a line for the machine, tables, a line for each problem.
std::string devices_table(const Inventory& inventory) {
  std::string text = host_line(inventory.report.host) + device_rows(inventory) +
                     environment_rows(inventory.environments);
  for (const PythonEnvironment& environment : inventory.environments) {
    text += check_lines(inventory, environment);
  }
  for (const ProbeProblem& problem : all_problems(inventory)) text += problem_line(problem);
  return text;
}

/// The ids of the usable devices, a line each: of a card cut into MIG slices, the slices' UUIDs.
std::string device_ids(const probe::DeviceReport& report) {
  std::string ids;
  for (const Accelerator& device : report.accelerators) {
    if (!device.usable) continue;
    if (device.partitions.empty()) ids += device.id + "\n";
    for (const Partition& slice : device.partitions) ids += slice.uuid + "\n";
  }
  return ids;
}

// The roots that gpl.toml names; that it cannot be read is a problem, and hides nothing else.
std::vector<std::string> configured_roots(std::vector<ProbeProblem>& problems) {
  const Result<config::Folders> folders = own_folders();
  if (!folders.ok()) return {};
  const Result<config::Configuration> configuration = own_configuration(folders.value());
  if (configuration.ok()) return configuration.value().environments;
  problems.push_back({"gpl.toml", std::nullopt, configuration.error().message});
  return {};
}

std::vector<PythonEnvironment> find_environments(const std::vector<std::string>& asked,
                                                 std::vector<ProbeProblem>& problems) {
  probe::EnvironmentSearch search = probe::own_environment_search();
  search.asked = asked;
  search.configured = configured_roots(problems);
  probe::FoundEnvironments found = probe::find_environments(search);
  problems.insert(problems.end(), found.problems.begin(), found.problems.end());
  return std::move(found.environments);
}

std::vector<DeviceHold> current_holds(probe::DeviceReport& report) {
  if (report.accelerators.empty()) return {};
  const Result<attempt::DeviceLedger> ledger = attempt::DeviceLedger::open();
  if (ledger.ok()) return ledger.value().holds(report.accelerators);
  report.problems.push_back({"device ledger", std::nullopt, ledger.error().message});
  return {};
}

Error unknown_probe(const std::string& name) {
  std::vector<std::string> known;
  for (const probe::FrameworkProbe& probe : probe::framework_probes())
    known.emplace_back(probe.name);
  return Error{Code::invalid,
               "--probe: unknown framework '" + name + "': expected one of " + joined(known, ", ")};
}

// Asks those named, in every environment that has them; shows the last answers of the others.
Status ask_frameworks(const std::vector<std::string>& names, Inventory& inventory) {
  for (const std::string& name : names) {
    if (probe::framework_probe(name) == nullptr) return unknown_probe(name);
  }
  const Result<config::Folders> folders = own_folders();
  const probe::FrameworkChecks kept(folders.ok() ? folders.value().state : "/nonexistent");
  for (const PythonEnvironment& environment : inventory.environments) {
    for (const auto& [framework, build] : environment.frameworks) {
      const probe::FrameworkProbe* probe = probe::framework_probe(framework);
      if (probe == nullptr || environment.python.empty()) continue;
      if (std::find(names.begin(), names.end(), framework) == names.end()) {
        auto last = kept.last(environment.root, framework);
        if (last) inventory.checks.push_back(std::move(*last));
        continue;
      }
      inventory.checks.push_back(
          probe::check_framework(environment, *probe, probe::own_environment()));
      if (Status status = kept.keep(inventory.checks.back()); !status.ok()) {
        inventory.report.problems.push_back({"probe", std::nullopt, status.error().message});
      }
    }
  }
  return success();
}

Inventory inventory_of(const PeerView& peer) {
  Inventory inventory{{}, peer.environments, peer.holds, {}, posix::wall_clock()};
  inventory.report.host = peer.host;
  inventory.report.host.name = peer.name;
  inventory.report.accelerators = peer.accelerators;
  inventory.report.problems = peer.problems;
  if (peer.unreachable_since)
    inventory.report.problems.push_back(
        {peer.name, std::nullopt, "unreachable; this is its last report"});
  return inventory;
}

int show_cluster_devices(const Call& call) {
  const ParsedOptions& options = call.options;
  for (const std::string name : {"environment", "probe", "timeout"})
    if (options.has(name))
      return usage_error("devices",
                         "--" + name + " applies only to this machine, not with --on or --peers");
  const auto session = open_session(options, call.voice);
  if (!session.ok()) return complain_of(session.error(), exit_failed);
  const auto status = session.value()->ask_for<wire::ClusterStatus>(wire::AskCluster{});
  if (!status.ok()) return complain_of_answer(status.error(), *session.value());
  std::vector<Inventory> machines;
  for (const wire::PeerSummary& peer : status.value().peers)
    if (!options.has("on") || is_meant(options.last("on"), peer.view))
      machines.push_back(inventory_of(peer.view));
  if (machines.empty() && *status.value().is_incomplete)
    return complain_of(unknown_queue_error(), 1);
  if (machines.empty())
    return usage_error("devices", "the cluster has no machine " + in_quotes(options.last("on")) +
                                      ". 'gpl peers' lists them");
  if (machines.size() > 1 && (options.has("json") || options.has("quiet")))
    return usage_error("devices",
                       "--json and --quiet describe one machine. Pass its name or ID to --on");
  if (options.has("quiet")) return print(device_ids(machines.front().report));
  if (options.has("json")) return print(devices_json(machines.front()));
  std::string text;
  for (const Inventory& machine : machines)
    text.append(text.empty() ? "" : "\n").append(devices_table(machine));
  return print(text);
}

int show_devices(Call& call) {
  const ParsedOptions& options = call.options;
  if (options.has("on") || options.has("peers")) return show_cluster_devices(call);
  Result<Duration> timeout = seconds(10);
  if (options.has("timeout")) timeout = parse_duration(options.last("timeout"));
  if (!timeout.ok()) return usage_error("devices", "--timeout: " + timeout.error().message);

  probe::DeviceProbeOptions how;
  how.reads_topology = false;
  how.deadline_ms = timeout.value().count_ms;
  Inventory inventory;
  inventory.report = probe::probe_devices(how);
  if (options.has("quiet")) return print(device_ids(inventory.report));
  inventory.environments = find_environments(options.all("environment"), inventory.report.problems);
  inventory.holds = current_holds(inventory.report);
  if (Status asked = ask_frameworks(options.all("probe"), inventory); !asked.ok()) {
    return usage_error("devices", asked.error().message);
  }
  inventory.now = posix::wall_clock();
  return print(options.has("json") ? devices_json(inventory) : devices_table(inventory));
}

}  // namespace

const Command devices_command = {.name = "devices",
                                 .summary = "show this machine's GPUs and Python environments",
                                 .run = show_devices,
                                 .options = devices_rows,
                                 .help = devices_help_head};

}  // namespace gpl::cmd
