#include "gpl/probe/device_probe.h"

#include <cerrno>
#include <iterator>
#include <nlohmann/json.hpp>
#include <string>
#include <string_view>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/machine_info.h"
#include "gpl/posix/spawn.h"
#include "gpl/probe/machine.h"
#include "probe/devices/drm.h"
#include "probe/devices/nvidia_probe.h"
#include "probe/devices/probe_process.h"

namespace gpl::probe {
namespace {

using Json = nlohmann::json;

constexpr const char* profiler = "system_profiler";

std::string string_at(const Json& object, const char* key) {
  const auto found = object.find(key);
  return found != object.end() && found->is_string() ? found->get<std::string>() : std::string();
}

// The display adapters that the profiler lists; an empty array for what is no such document.
Json adapters_in(std::string_view text) {
  // It has no exceptions to throw: a document that breaks off is a discarded value.
  const Json document = Json::parse(text.begin(), text.end(), nullptr, false);
  if (!document.is_object()) return Json::array();
  const auto list = document.find("SPDisplaysDataType");
  return list != document.end() && list->is_array() ? *list : Json::array();
}

std::string gpu_name_in(const Json& adapters) {
  for (const Json& adapter : adapters) {
    if (!adapter.is_object()) continue;
    if (string_at(adapter, "spdisplays_vendor") != "sppci_vendor_Apple") continue;
    const std::string model = string_at(adapter, "sppci_model");
    return model.empty() ? string_at(adapter, "_name") : model;
  }
  return "";
}

constexpr const char* wsl_tool = "/usr/lib/wsl/lib/nvidia-smi";  // WSL2 leaves it off PATH

posix::Program find(const DeviceProbeOptions& options, const std::string& name) {
  posix::Program program =
      posix::find_program(posix::Command{{name}, options.environment, options.working_folder});
  // The tool is run from another folder.
  if (!program.path.empty() && program.path.front() != '/') {
    program.path = options.working_folder + "/" + program.path;
  }
  return program;
}

std::string cannot_run(const std::string& what, int errno_value) {
  return what + " cannot be run: " +
         (errno_value == EACCES ? "it is not executable (" + posix::errno_text(errno_value) + ")"
                                : posix::errno_text(errno_value));
}

/// A run of nvidia-smi can take many seconds, so the kernel's files are used to save runs.
NvidiaPlan plan_nvidia_probe(const DeviceProbeOptions& options, const SystemRoot& root,
                             std::string_view driver) {
  NvidiaPlan plan;
  plan.driver_branch = number_in<int>(driver.substr(0, driver.find('.')));
  if (!options.reads_topology) return plan;
  const std::optional<posix::KernelFiles> kernel = posix::kernel_files();
  plan.topology = kernel && root.names(kernel->nvidia_gpus).size() > 1
                      ? NvidiaPlan::Topology::at_once
                      : NvidiaPlan::Topology::afterwards;
  return plan;
}

DeviceFindings find_nvidia(const DeviceProbeOptions& options, const SystemRoot& root) {
  const NvidiaTool tool = find_nvidia_tool(options);
  DeviceFindings found;
  if (!tool.problem.empty()) found.problems.push_back({"nvidia-smi", std::nullopt, tool.problem});
  if (tool.path.empty()) return found;
  bool has_timed_out = false;
  const NvidiaRuns run = [&](const std::vector<std::vector<std::string>>& runs) {
    std::vector<ProbeRequest> requests;
    for (std::vector<std::string> words : runs) {
      words.insert(words.begin(), tool.path);
      requests.push_back({{std::move(words), options.environment, "/"}, options.deadline_ms});
    }
    std::vector<ProbeAnswer> answers = run_probes(requests, options.given_up);
    // The topology is never the first of several runs, and its failure is no problem.
    if (runs.front().front() != "topo" && answers.front().ending == ProbeAnswer::Ending::timed_out)
      has_timed_out = true;
    return answers;
  };
  const std::string driver = sysfs_word(root, "/sys/module/nvidia/version");
  DeviceFindings cards = ask_nvidia(run, plan_nvidia_probe(options, root, driver));
  if (has_timed_out)
    cards.problems.push_back({"nvidia-persistenced", std::nullopt,
                              "without this service, the driver can take minutes to start. If it "
                              "is not running, run 'systemctl start nvidia-persistenced' as root"});
  // With MPS, its server is the card's one process, and jobs share the card through it.
  const std::string mps(
      posix::value_in(options.environment, "CUDA_MPS_PIPE_DIRECTORY").value_or("/tmp/nvidia-mps"));
  for (Accelerator& card : cards.accelerators) {
    if (*card.exclusive && root.exists(mps + "/control")) card.exclusive = false;
    if (card.driver.empty()) card.driver = driver;
  }
  if (options.loads_nvidia_uvm && !has_timed_out && !cards.accelerators.empty() &&
      !root.exists("/dev/nvidia-uvm"))
    run_probes(
        {{{{"nvidia-modprobe", "-u", "-c=0"}, options.environment, "/"}, options.deadline_ms}},
        options.given_up);
  cards.problems.insert(cards.problems.begin(), found.problems.begin(), found.problems.end());
  return cards;
}

DeviceFindings find_apple(const DeviceProbeOptions& options) {
  if (!posix::is_macos() || !options.root.empty()) return {};
  const std::vector<ProbeAnswer> answers = run_probes(apple_requests(options.deadline_ms));
  return parse_apple(answers[0].out, answers[1].out);
}

void add(DeviceFindings found, DeviceReport& report) {
  std::move(found.accelerators.begin(), found.accelerators.end(),
            std::back_inserter(report.accelerators));
  std::move(found.problems.begin(), found.problems.end(), std::back_inserter(report.problems));
}

}  // namespace

std::vector<ProbeRequest> apple_requests(std::int64_t deadline_ms) {
  const std::vector<std::string> environment = {"PATH=/usr/sbin:/usr/bin:/sbin:/bin"};
  return {
      {{{"sysctl", "-n", "hw.memsize", "machdep.cpu.brand_string"}, environment, "/"}, deadline_ms},
      {{{profiler, "SPDisplaysDataType", "-json"}, environment, "/"}, deadline_ms}};
}

DeviceFindings parse_apple(std::string_view sysctl, std::string_view displays_json) {
  DeviceFindings found;
  const std::vector<std::string_view> lines = lines_with_text(sysctl);
  const std::string brand(lines.size() > 1 ? lines[1] : std::string_view());
  const std::string gpu = gpu_name_in(adapters_in(displays_json));
  if (!brand.starts_with("Apple") && gpu.empty()) return found;
  Accelerator device;
  device.kind = AcceleratorKind::mps;
  device.vendor = "apple";
  device.id = "mps:0";
  device.name = gpu.empty() ? brand : gpu;
  device.unified_memory = true;
  if (!lines.empty()) device.memory_bytes = parse_number(lines[0]);
  device.usable = true;
  if (gpu.empty()) {
    found.problems.push_back(
        {profiler, std::nullopt, "no Apple GPU is listed, so the CPU's name is shown instead"});
  }
  found.accelerators.push_back(std::move(device));
  return found;
}

NvidiaTool find_nvidia_tool(const DeviceProbeOptions& options) {
  const std::string named(posix::value_in(options.environment, "GPL_NVIDIA_SMI").value_or(""));
  if (!named.empty()) {
    const posix::Program program = find(options, named);
    if (program.failure.errno_value == 0) return {program.path, ""};
    return {"", cannot_run("$GPL_NVIDIA_SMI, " + named + ",", program.failure.errno_value)};
  }
  const posix::Program program = find(options, "nvidia-smi");
  if (program.failure.errno_value == 0) return {program.path, ""};
  const posix::Program wsl = find(options, options.root + wsl_tool);
  if (wsl.failure.errno_value == 0) return {wsl.path, ""};
  if (program.failure.errno_value != ENOENT) {
    return {"", cannot_run("nvidia-smi on PATH", program.failure.errno_value)};
  }
  if (wsl.failure.errno_value != ENOENT && wsl.failure.errno_value != ENOTDIR) {
    return {"", cannot_run(wsl_tool, wsl.failure.errno_value)};
  }
  return {};
}

DeviceReport probe_devices(const DeviceProbeOptions& options) {
  const SystemRoot root(options.root);
  DeviceReport report;
  report.host = host_facts(root);
  add(find_nvidia(options, root), report);
  add(find_amd(root), report);
  add(find_intel(root), report);
  add(find_apple(options), report);
  for (Accelerator& device : report.accelerators) {
    // The driver of a device that shares the host's memory may not say how much.
    if (device.unified_memory && !device.memory_bytes)
      device.memory_bytes = report.host.memory_bytes;
  }
  return report;
}

}  // namespace gpl::probe
