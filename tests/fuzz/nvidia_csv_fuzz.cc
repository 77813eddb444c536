// nvidia-smi's CSV: any bytes get an answer, and what is taken keeps its promises.
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "probe/devices/nvidia_query.h"
#include "probe/devices/nvidia_sample.h"
#include "probe/devices/nvidia_topology.h"
#include "probe/devices/system_root.h"

namespace {

void require(bool holds) {
  if (!holds) std::abort();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  std::vector<std::string> fields = gpl::probe::nvidia_query_fields();
  if (size % 2 == 1) fields.erase(fields.begin() + static_cast<std::ptrdiff_t>(size / 2 % 11));
  for (const gpl::Accelerator& card : gpl::probe::parse_nvidia_query(text, fields).cards) {
    require(card.index >= -1);
    require(card.memory_bytes != std::uint64_t{0});
    require(card.usable || !card.problems.empty());
    require(!card.unified_memory || (card.usable && !card.memory_bytes));
    require(card.pci == gpl::probe::normalised_pci_address(card.pci));
  }
  if (const auto field = gpl::probe::unknown_nvidia_field(text)) require(!field->empty());
  const std::string pci = gpl::probe::pci_address_in(text);
  require(pci == gpl::probe::normalised_pci_address(pci));
  for (const std::string_view line : gpl::probe::lines_with_text(text)) {
    const auto sample = gpl::probe::parse_nvidia_sample(line, gpl::probe::nvidia_sample_fields());
    if (!sample) continue;
    require(sample->index >= 0);
    require(sample->reading.utilization_percent <= 100U);
    require(sample->reading.temperature_celsius <= 200);
    require(sample->reading.power_milliwatts <= 10'000'000U);
  }
  for (const auto& [uuid, processes] : gpl::probe::parse_nvidia_processes(text))
    for (const gpl::probe::GpuProcess& process : processes) require(process.pid > 0);
  for (const auto& [index, links] : gpl::probe::parse_nvidia_topology(text))
    require(links.size() <= 64 && links.at(static_cast<std::size_t>(index)) == 0);
  return 0;
}
