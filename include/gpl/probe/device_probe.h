#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/device.h"
#include "gpl/probe/machine.h"
#include "probe/devices/probe_process.h"
#include "probe/devices/system_root.h"

namespace gpl::probe {

/// What a probe found, and what went wrong.
struct DeviceFindings {
  std::vector<Accelerator> accelerators;
  std::vector<ProbeProblem> problems;
};

/// What is to be run on a Mac, in the order of `parse_apple`'s arguments.
std::vector<ProbeRequest> apple_requests(std::int64_t deadline_ms);

/// The GPU of an Apple Silicon machine, kind `mps`, which shares the host's memory: from `sysctl -n
/// hw.memsize machdep.cpu.brand_string` and `system_profiler SPDisplaysDataType -json`. A Mac with
/// an Intel processor has none. Of any bytes.
DeviceFindings parse_apple(std::string_view sysctl, std::string_view displays_json);

struct DeviceProbeOptions {
  std::string root;                   ///< of /sys, /proc, /dev, /usr/lib/wsl; "": the machine's
  std::int64_t deadline_ms = 60'000;  ///< of each run of a vendor's tool
  /// "NAME=VALUE": PATH, GPL_NVIDIA_SMI; the tools get it.
  std::vector<std::string> environment = own_environment();
  std::string working_folder = probe::working_folder();  ///< for relative paths in it
  const std::atomic<bool>* given_up = nullptr;           ///< see run_probes
  /// Loads NVIDIA's unified memory module if it is missing. CUDA would do so through a setuid
  /// program, which does not work in a job's user namespace.
  bool loads_nvidia_uvm = false;
  /// Fills Accelerator::links, which takes one more run of nvidia-smi if there are several cards.
  bool reads_topology = true;
};

/// What a machine has, and what could not be found out.
struct DeviceReport {
  HostFacts host;
  std::vector<Accelerator> accelerators;  ///< NVIDIA's, AMD's, Intel's, Apple's, each by index
  std::vector<ProbeProblem> problems;
};

/// Looks at this machine. Never fails: what it cannot find out is a problem in the report. Blocks
/// while vendors' tools run, a few deadlines at most.
DeviceReport probe_devices(const DeviceProbeOptions& options);

/// The nvidia-smi to run: $GPL_NVIDIA_SMI, else the one on PATH, else WSL's. `path` is "" when
/// there is none; `problem` says what is there and cannot be run.
struct NvidiaTool {
  std::string path;
  std::string problem;
};
NvidiaTool find_nvidia_tool(const DeviceProbeOptions& options);

}  // namespace gpl::probe
