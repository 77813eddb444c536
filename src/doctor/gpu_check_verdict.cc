#include "doctor/gpu_check_verdict.h"

#include <algorithm>

#include "gpl/core/text.h"

namespace gpl::doctor {
namespace {

using CheckStatus = GpuCheck::Status;

std::optional<GpuCheck> find_obstacle(const PeerView& machine, const Accelerator& device,
                                      const std::string& slice) {
  const auto skip = [](std::string summary, std::string detail = "") {
    return GpuCheck{CheckStatus::skipped, std::move(summary), std::move(detail)};
  };
  if (is_withdrawn(device) || !device.usable)
    return skip(is_withdrawn(device) ? std::string(withdrawal_name(device)) : "unusable",
                joined(device.problems, "; "));
  if (!machine.closed.empty()) return skip("the worker takes no jobs", machine.closed);
  for (const DeviceHold& hold : machine.holds)
    if (hold.kind == device.kind && hold.index == device.index &&
        (hold.slice.empty() || hold.slice == slice))
      return skip("held by a job");
  if (is_busy(device) || is_half_full(device))
    return skip("busy: more than half of its memory is in use");
  return std::nullopt;
}

/// "" for an identifier that no runtime reports, such as an old driver's MIG-GPU-UUID/1/0.
std::string comparable_uuid(std::string_view uuid) {
  if (uuid.starts_with("GPU-") || uuid.starts_with("MIG-")) uuid.remove_prefix(4);
  return uuid.find('/') == std::string_view::npos ? to_lower(uuid) : "";
}

/// Drops the function, which differs between the partitions of an AMD card.
std::string comparable_pci(std::string_view pci) {
  constexpr std::size_t length = std::string_view("0000:00:00").size();
  pci = pci.substr(0, pci.find('.'));
  return to_lower(pci.substr(pci.size() - std::min(pci.size(), length)));
}

}  // namespace

std::vector<CheckedCard> list_checked_cards(const PeerView& machine) {
  std::vector<CheckedCard> cards;
  for (const Accelerator& device : machine.accelerators) {
    if (device.partitions.empty())
      cards.push_back({device.id, device.uuid, device, find_obstacle(machine, device, "")});
    for (const Partition& slice : device.partitions)
      cards.push_back({slice.uuid, slice.uuid, device, find_obstacle(machine, device, slice.uuid)});
  }
  return cards;
}

GpuCheck judge_identity(const std::vector<CheckedCard>& assigned,
                        const probe::FrameworkProbeAnswer& answer) {
  if (!answer.error.empty()) return {CheckStatus::failed, "the runtime fails", answer.error};
  if (answer.version.empty())
    return {CheckStatus::not_checked,
            "the job cannot load the vendor's runtime library (libcuda or libamdhip64). Add its "
            "directory to the worker's LD_LIBRARY_PATH"};
  if (answer.devices.size() != assigned.size())
    return {CheckStatus::failed, "the job was assigned " + counted(assigned.size(), "GPU") +
                                     ", but the runtime sees " +
                                     std::to_string(answer.devices.size())};
  const auto all_known = [](const std::vector<std::string>& values) {
    return std::ranges::count(values, "") == 0;
  };
  std::vector<std::string> expected;
  std::vector<std::string> seen;
  expected.reserve(assigned.size());
  for (const CheckedCard& card : assigned) expected.push_back(comparable_uuid(card.uuid));
  for (const probe::SeenDevice& device : answer.devices)
    seen.push_back(comparable_uuid(device.uuid));
  std::string key = "UUID";
  if (!all_known(expected) || !all_known(seen)) {
    key = "PCI address";
    for (std::size_t i = 0; i < assigned.size(); ++i) {
      expected[i] = comparable_pci(assigned[i].device.pci);
      seen[i] = comparable_pci(answer.devices[i].pci);
    }
  }
  if (!all_known(expected) || !all_known(seen))
    return {CheckStatus::not_checked, "the number of GPUs is right, but no UUID can be compared"};
  if (std::ranges::is_permutation(expected, seen))
    return {CheckStatus::passed, "the runtime sees exactly the assigned " + key};
  return {CheckStatus::failed, "the runtime sees the wrong GPU: " + key + " " + joined(seen, ", ") +
                                   " instead of " + joined(expected, ", ")};
}

GpuCheck judge_computation(const std::vector<CheckedCard>& assigned, const FrameworkBuild& build,
                           const probe::FrameworkProbeAnswer& answer) {
  const AcceleratorKind kind = assigned.front().device.kind;
  const auto seen =
      static_cast<std::size_t>(std::ranges::count(answer.devices, kind, &probe::SeenDevice::kind));
  if (seen == 0 && std::ranges::count(build.backends, kind) == 0)
    return {CheckStatus::not_checked,
            "this build has no " + std::string(name_of(kind)) + " support" +
                (answer.has_computed ? ", but computes correctly on the CPU" : ""),
            answer.error};
  if (!answer.error.empty()) return {CheckStatus::failed, "failed", answer.error};
  if (seen != assigned.size() || seen != answer.devices.size())
    return {CheckStatus::failed, "the job was assigned " + counted(assigned.size(), "GPU") +
                                     ", but the framework sees " +
                                     std::to_string(answer.devices.size())};
  if (!answer.has_computed) return {CheckStatus::failed, "computed nothing"};
  return {CheckStatus::passed, "computes correctly on the GPU"};
}

}  // namespace gpl::doctor
