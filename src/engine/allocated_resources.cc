#include "engine/allocated_resources.h"

#include <algorithm>
#include <optional>

#include "gpl/config/job_environment.h"
#include "gpl/core/text.h"
#include "gpl/core/visible_cards.h"
#include "gpl/posix/spawn.h"

namespace gpl::engine {
namespace {

using posix::value_in;

using Grant = ListedDevice;
using Grants = std::vector<Grant>;

Grants select_devices(const Grants& cards, std::string_view list) {
  Grants selected;
  for (const Grant& grant : resolve_device_list(list, cards))
    if (std::ranges::count(selected, grant.name, &Grant::name) == 0) selected.push_back(grant);
  return selected;
}

/// Returns nothing if no variable applies to this kind.
std::optional<Grants> visible_devices(const Variables& environment, AcceleratorKind kind,
                                      const Grants& cards) {
  auto list = value_in(environment, "CUDA_VISIBLE_DEVICES");
  switch (kind) {
    case AcceleratorKind::cuda:
      break;
    case AcceleratorKind::rocm: {
      const auto rocr = value_in(environment, "ROCR_VISIBLE_DEVICES");
      const auto hip = value_in(environment, "HIP_VISIBLE_DEVICES");
      // HIP counts within ROCr's selection, but schedulers also set both to the same list.
      if (rocr && hip && hip != rocr) return select_devices(select_devices(cards, *rocr), *hip);
      if (rocr || hip) list = rocr ? rocr : hip;
      break;
    }
    case AcceleratorKind::xpu:
      list = value_in(environment, "ZE_AFFINITY_MASK");
      if (list == "") list.reset();
      break;
    case AcceleratorKind::mps:
      return std::nullopt;
  }
  return list ? std::optional(select_devices(cards, *list)) : std::nullopt;
}

bool has_visibility_variable(const Variables& environment) {
  return value_in(environment, "CUDA_VISIBLE_DEVICES") ||
         value_in(environment, "ROCR_VISIBLE_DEVICES") ||
         value_in(environment, "HIP_VISIBLE_DEVICES") || value_in(environment, "ZE_AFFINITY_MASK");
}

/// For gres.conf's no_gpu_env. These indexes count all cards of the node, even those that
/// ConstrainDevices hides.
Grants slurm_devices(const Variables& environment, const Grants& cards) {
  const std::string_view list = value_in(environment, "SLURM_STEP_GPUS")
                                    .value_or(value_in(environment, "SLURM_JOB_GPUS").value_or(""));
  const bool has_slices =
      std::ranges::any_of(cards, [](const Grant& each) { return !each.card->partitions.empty(); });
  if (list.empty() || has_slices || has_visibility_variable(environment)) return {};
  return split(list, ',').size() == cards.size() ? cards : select_devices(cards, list);
}

}  // namespace

bool restricts_devices(const Variables& environment) {
  return is_in_slurm_job(environment) || has_visibility_variable(environment);
}

std::vector<std::string> allocated_devices(const Variables& environment,
                                           const std::vector<Accelerator>& devices,
                                           const config::Lending& lending) {
  using enum AcceleratorKind;
  const bool is_slurm = is_in_slurm_job(environment);
  const auto is_offered = [&](std::string_view name) {
    return !lending.devices || std::ranges::count(*lending.devices, name) > 0;
  };
  std::vector<std::string> names;
  for (const AcceleratorKind kind : {cuda, rocm, xpu, mps}) {
    Grants cards;
    for (const Accelerator& card : devices) {
      // sysfs lists Intel cards that a device cgroup hides from Level Zero.
      if (card.kind == kind && (kind != xpu || card.usable)) cards.push_back({&card, card.id});
    }
    const Grants granted = visible_devices(environment, kind, cards)
                               .value_or(is_slurm ? slurm_devices(environment, cards) : cards);
    for (const Grant& grant : granted)
      if (is_offered(grant.card->id) || is_offered(name_of(kind))) names.push_back(grant.name);
    // By default, Slurm sets the variables of all vendors to the same indexes.
    if (is_slurm && !granted.empty()) break;
  }
  return names;
}

void limit_cpus_and_memory(const Variables& environment, const HostFacts& host,
                           config::Lending& lending) {
  const auto number = [&](std::string_view name) {
    return number_in<std::uint64_t>(value_in(environment, name).value_or("")).value_or(0);
  };
  std::uint64_t cpus = number(pod_cpus_variable);
  std::uint64_t bytes = number(pod_memory_variable);
  if (is_in_slurm_job(environment)) {
    // srun can start several workers on a node.
    cpus = value_in(environment, "SLURM_STEP_ID") ? number("SLURM_CPUS_PER_TASK") : 0;
    if (cpus == 0) cpus = number("SLURM_CPUS_ON_NODE");
    std::uint64_t mebibytes = number("SLURM_MEM_PER_NODE");
    if (mebibytes == 0) mebibytes = number("SLURM_MEM_PER_GPU") * number("SLURM_GPUS_ON_NODE");
    if (mebibytes == 0) mebibytes = number("SLURM_MEM_PER_CPU") * cpus;
    bytes = mebibytes << 20U;
  }
  if (cpus > 0) {
    const int offered = std::min(host.cpus, lending.cpus.value_or(host.cpus));
    lending.cpus = static_cast<int>(std::min(cpus, static_cast<std::uint64_t>(offered)));
  }
  if (bytes > 0)
    lending.memory_bytes = std::min({bytes, lending.memory_bytes.value_or(bytes),
                                     host.memory_bytes > 0 ? host.memory_bytes : bytes});
}

}  // namespace gpl::engine
