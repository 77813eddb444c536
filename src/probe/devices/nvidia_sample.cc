#include "probe/devices/nvidia_sample.h"

#include "gpl/core/text.h"
#include "probe/devices/nvidia_query.h"
#include "probe/devices/reading_limits.h"

#include <cstdlib>

namespace gpl::probe {
namespace {

std::optional<double> parse_sample_cell(std::string_view cell) {
  // Apple's libc++ has no from_chars for floating-point numbers.
  const std::string text(cell);
  if (text.empty() || text.find_first_not_of("-.0123456789") != text.npos) return std::nullopt;
  char* end = nullptr;
  const double value = std::strtod(text.c_str(), &end);
  if (*end != '\0') return std::nullopt;
  return value;
}

void set_sample_field(std::string_view field, std::optional<double> value, GpuReading& reading) {
  if (field == "utilization.gpu") {
    reading.utilization_percent = scaled_in_range<std::uint32_t>(value, 1, 0, 100);
  } else if (is_video_field(field)) {
    add_video_load(value, reading);
  } else if (field == "memory.used") {
    reading.memory_used_bytes =
        scaled_in_range<std::uint64_t>(value, 1 << 20, 0, max_gpu_memory_bytes);
  } else if (field == "temperature.gpu") {
    reading.temperature_celsius =
        scaled_in_range<std::int32_t>(value, 1, min_gpu_celsius, max_gpu_celsius);
  } else if (field == "power.draw") {
    reading.power_milliwatts = scaled_in_range<std::uint32_t>(value, 1000, 0, max_gpu_milliwatts);
  }
}

}  // namespace

std::vector<std::string> nvidia_sample_fields() {
  return {"utilization.gpu",
          "memory.used",
          "temperature.gpu",
          "power.draw",
          "pstate",
          std::string(recovery_action_field),
          "utilization.encoder",
          "utilization.decoder"};
}

std::optional<NvidiaSample> parse_nvidia_sample(std::string_view line,
                                                const std::vector<std::string>& fields) {
  std::vector<std::string_view> cells = split(line, ',');
  if (cells.size() != fields.size() + 2) return std::nullopt;
  NvidiaSample sample;
  sample.index = number_in<int>(trimmed(cells[0])).value_or(-1);
  if (sample.index < 0) return std::nullopt;
  if (const std::string_view uuid = trimmed(cells[1]); uuid.starts_with("GPU-")) sample.uuid = uuid;
  cells.erase(cells.begin(), cells.begin() + 2);
  for (std::size_t i = 0; i < fields.size(); ++i) {
    cells[i] = trimmed(cells[i]);
    set_sample_field(fields[i], parse_sample_cell(cells[i]), sample.reading);
  }
  sample.fault = nvidia_fault_in(fields, cells);
  return sample;
}

NvidiaProcesses parse_nvidia_processes(std::string_view text) {
  NvidiaProcesses processes;
  for (const std::string_view line : split(text, '\n')) {
    const std::vector<std::string_view> cells = split(line, ',');
    if (cells.size() != 3 || !trimmed(cells[0]).starts_with("GPU-")) continue;
    const std::int64_t pid = number_in<std::int32_t>(trimmed(cells[1])).value_or(0);
    const std::optional<std::uint64_t> bytes = scaled_in_range<std::uint64_t>(
        parse_sample_cell(trimmed(cells[2])), 1 << 20, 0, max_gpu_memory_bytes);
    if (pid > 0) processes[std::string(trimmed(cells[0]))].push_back({pid, bytes.value_or(0)});
  }
  return processes;
}

}  // namespace gpl::probe
