#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/gpu_reading.h"
#include "gpl/probe/gpu_sampler.h"

namespace gpl::probe {

struct NvidiaSample {
  int index = 0;
  std::string uuid;  ///< "" if unknown
  GpuReading reading;
  std::string fault;  ///< the driver's verdict; "" if the card works
};

/// The measurements and health fields to request from `nvidia-smi --query-gpu`, after `index` and
/// `uuid`.
std::vector<std::string> nvidia_sample_fields();

/// Parses a CSV row of index, UUID and `fields`, without units. Returns nothing for any other line.
/// A cell that is not a plausible number, such as `[N/A]`, is absent from the reading.
std::optional<NvidiaSample> parse_nvidia_sample(std::string_view line,
                                                const std::vector<std::string>& fields);

/// The processes of each card, by UUID.
using NvidiaProcesses = std::map<std::string, std::vector<GpuProcess>>;

inline std::vector<std::string> nvidia_process_query() {
  return {"--query-compute-apps=gpu_uuid,pid,used_gpu_memory", "--format=csv,noheader,nounits"};
}

/// Parses CSV rows of `gpu_uuid,pid,used_gpu_memory`, without units, and ignores other lines. A
/// process whose memory is unknown, as under WSL, has 0 bytes.
NvidiaProcesses parse_nvidia_processes(std::string_view text);

}  // namespace gpl::probe
