#include "gpl/probe/runtime_check.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "gpl/core/container.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/probe/container_gpus.h"
#include "gpl/probe/container_runtimes.h"
#include "gpl/probe/device_probe.h"
#include "gpl/probe/machine.h"
#include "probe/devices/probe_process.h"
#include "probe/devices/system_root.h"

namespace gpl::probe {
namespace {

using Ending = ProbeAnswer::Ending;

constexpr Duration check_timeout = seconds(30);
/// A test container is empty. A runtime that reports this command as missing has built it.
constexpr const char* missing_command = "/gpl-test";

bool has_exited_with(const ProbeAnswer& answer, int code) {
  return answer.ending == Ending::exited && answer.number == code;
}

/// The line of a failed run that gives the reason.
std::string failure_text(const ProbeAnswer& answer) {
  constexpr std::size_t max_bytes = 400;
  if (answer.ending == Ending::timed_out)
    return "no response within " + format_duration(check_timeout);
  if (answer.ending == Ending::not_started) return posix::errno_text(answer.number);
  std::string reason;
  for (const std::string_view line : lines_with_text(answer.err)) {
    TextCursor text(line);
    (void)(text.take("\x1b[91m") || text.take("\x1b[0m"));
    if (text.rest().empty() || text.take("WARNING")) continue;
    const bool is_error = text.take("ERROR  :") || text.take("FATAL:") || text.take("Error:");
    if (is_error || reason.empty()) reason = trimmed(text.rest().substr(0, max_bytes));
    if (is_error) break;
  }
  if (!reason.empty()) return printable(reason);
  return answer.ending == Ending::exited ? "exit code " + std::to_string(answer.number)
                                         : "it was killed";
}

/// Runs one runtime's commands, and owns the empty directory that serves as a container's root.
class RuntimeTrial {
 public:
  RuntimeTrial(ContainerRuntime runtime, const std::atomic<bool>* given_up)
      : program_(find_container_runtime(runtime)), given_up_(given_up) {}
  RuntimeTrial(const RuntimeTrial&) = delete;
  RuntimeTrial& operator=(const RuntimeTrial&) = delete;
  ~RuntimeTrial() {
    std::error_code ignored;
    if (!root_.empty()) std::filesystem::remove_all(root_, ignored);
  }

  ProbeAnswer run(std::vector<std::string> arguments) const {
    arguments.insert(arguments.begin(), program_);
    const ProbeRequest request{{std::move(arguments), own_environment(), "/"},
                               check_timeout.count_ms};
    return run_probes({request}, given_up_).front();
  }

  ProbeAnswer run_empty_container(std::vector<std::string> arguments,
                                  const std::vector<std::string>& more) {
    if (root_.empty()) {
      std::error_code error;
      std::string path = std::filesystem::temp_directory_path(error) / "gpl-runtime-XXXXXX";
      if (error) path = "/tmp/gpl-runtime-XXXXXX";
      if (::mkdtemp(path.data()) == nullptr)
        return {Ending::exited, 1, "", posix::io_error("cannot create " + path).message};
      root_ = std::move(path);
    }
    arguments.insert(arguments.end(), more.begin(), more.end());
    arguments.insert(arguments.end(), {root_, missing_command});
    return run(std::move(arguments));
  }

 private:
  std::string program_;
  const std::atomic<bool>* given_up_;
  std::string root_;
};

/// A site can forbid directories as images, so most FATAL errors say nothing about real images.
bool shows_broken_apptainer(const ProbeAnswer& answer) {
  if (has_exited_with(answer, 0)) return false;
  return !has_exited_with(answer, 255) || answer.err.contains("ERROR  :") ||
         to_lower(failure_text(answer)).contains("namespace") ||
         failure_text(answer).contains("starter");
}

/// --nv takes the driver from the linker's cache, and does not complain if it finds only libGL.
bool is_libcuda_in_linker_cache() {
  constexpr std::size_t max_cache_bytes = std::size_t{16} << 20;
  return SystemRoot().read("/etc/ld.so.cache", max_cache_bytes).value_or("").contains("libcuda.so");
}

void check_apptainer(RuntimeTrial& trial, RuntimeCheck& check) {
  const std::vector<std::string> exec = {"--nocolor", "exec", "--cleanenv", "--no-eval"};
  const ProbeAnswer plain = trial.run_empty_container(exec, {});
  if (shows_broken_apptainer(plain)) check.failure = failure_text(plain);
  if (!check.failure.empty() || !check.has_tested_cuda) return;
  const ProbeAnswer with_gpus = trial.run_empty_container(exec, all_nvidia_options(check.runtime));
  if (shows_broken_apptainer(with_gpus))
    check.cuda_failure = failure_text(with_gpus);
  else if (!is_libcuda_in_linker_cache())  // A site may bind the driver in another way.
    check.warning =
        "--nv may not find the NVIDIA driver, because 'ldconfig -p' does not list libcuda.so";
}

void check_podman(RuntimeTrial& trial, RuntimeCheck& check) {
  const ProbeAnswer info = trial.run({"info", "--format={{.Host.OCIRuntime.Name}}"});
  if (!has_exited_with(info, 0)) {
    check.failure = failure_text(info);
    return;
  }
  if (::geteuid() != 0 && trimmed(info.out) == "runc" && SystemRoot().exists("/dev/kfd"))
    check.warning = "under runc, jobs lose the group render, which AMD GPUs may need. Install crun";
  if (!check.has_tested_cuda) return;
  std::vector<std::string> options = all_nvidia_options(check.runtime);
  options.emplace_back("--rootfs");
  const ProbeAnswer with_gpus = trial.run_empty_container(
      {"--log-level=error", "--cgroup-manager=cgroupfs", "run", "--rm", "--network=host"}, options);
  if (!has_exited_with(with_gpus, 0) &&
      (with_gpus.err.contains("nvidia.com/gpu") || with_gpus.err.contains("CDI devices")))
    check.cuda_failure = failure_text(with_gpus) +
                         ". It needs podman 4.1 or newer, and a file from 'nvidia-ctk cdi "
                         "generate' in a version that this podman can read";
}

void check_docker(const RuntimeTrial& trial, RuntimeCheck& check) {
  const ProbeAnswer info = trial.run({"info", "--format={{.Name}}|{{.SecurityOptions}}"});
  const std::string_view engine = trimmed(info.out);
  const std::string name(engine.substr(0, engine.find_first_of(".|")));
  // Some versions exit with 0 and print empty fields if the daemon does not respond.
  if (!has_exited_with(info, 0) || name.empty()) {
    check.failure = has_exited_with(info, 0) && trimmed(info.err).empty()
                        ? "its daemon does not respond. Run 'docker info' for the reason"
                        : failure_text(info);
  } else if (name != host_name()) {
    check.failure = "its daemon runs on " + printable(name) + ", which lacks this machine's files";
    if (name == "docker-desktop")
      check.failure =
          "Docker Desktop runs containers outside this machine's network. On Linux or in WSL2, "
          "install Docker Engine or podman";
  } else if (engine.contains("rootless")) {
    check.failure = "rootless Docker does not share this machine's network. Use podman";
  }
  // A container needs an image, so none is started.
  if (check.failure.empty() && check.has_tested_cuda && uses_cdi(check.runtime) &&
      !trial.run({"info", "--format={{.DiscoveredDevices}}"}).out.contains("nvidia.com/gpu="))
    check.cuda_failure =
        "nvidia-container-runtime-hook is missing or in CDI mode, and 'docker info' lists no CDI "
        "device of NVIDIA. Install the NVIDIA Container Toolkit, and restart Docker. CDI needs "
        "Docker 28.2 and a file from 'nvidia-ctk cdi generate'";
}

}  // namespace

RuntimeCheck check_runtime(ContainerRuntime runtime, bool tests_cuda,
                           const std::atomic<bool>* given_up) {
  RuntimeCheck check{runtime};
  check.has_tested_cuda = tests_cuda && !find_nvidia_tool({}).path.empty();
  RuntimeTrial trial(runtime, given_up);
  if (is_apptainer_like(runtime))
    check_apptainer(trial, check);
  else if (runtime == ContainerRuntime::podman)
    check_podman(trial, check);
  else
    check_docker(trial, check);
  return check;
}

void apply_check(const RuntimeCheck& check, HostFacts& host) {
  if (!check.failure.empty())
    std::erase(*host.container_runtimes, check.runtime);
  else if (!check.cuda_failure.empty())
    host.runtimes_without_cuda->push_back(check.runtime);
}

Finding finding_of(const RuntimeCheck& check) {
  const std::string name(enumerator_name(check.runtime));
  if (!check.failure.empty())
    return {Finding::Level::warn, name, "cannot run containers: " + check.failure};
  if (!check.cuda_failure.empty())
    return {Finding::Level::warn, name, "works, but not with NVIDIA GPUs: " + check.cuda_failure};
  if (!check.warning.empty()) return {Finding::Level::warn, name, "works, but " + check.warning};
  return {Finding::Level::ok, name,
          check.has_tested_cuda ? "works, also with NVIDIA GPUs" : "works"};
}

}  // namespace gpl::probe
