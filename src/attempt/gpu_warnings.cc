#include "attempt/gpu_warnings.h"

#include <algorithm>

#include "gpl/core/build_warning.h"
#include "gpl/core/text.h"

namespace gpl::attempt {
namespace {

using GivenCards = std::vector<const Accelerator*>;

std::string busy_card_warning(const AttemptOrder& order, const PeerOffer& offer,
                              const GivenCards& cards) {
  // Placement has checked that the requested memory is free.
  if (order.description.requirement.gpu_memory_bytes) return "";
  std::vector<std::string> uses;
  for (const Accelerator* card : cards)
    if (is_busy(*card))
      uses.push_back(format_memory_size(card->outside_bytes->value_or(0)) + " of " +
                     format_memory_size(card->memory_bytes.value_or(0)) + " on " + card->id);
  if (uses.empty()) return "";
  return "warning: the job starts on a busy GPU: programs outside gpl hold " + in_words(uses) +
         " of " + offer.name + ". Pass --gpu-memory to wait for free memory";
}

/// NCCL opens every card that NVML counts, whatever CUDA_VISIBLE_DEVICES selects.
std::string faulty_neighbour_warning(const AttemptOrder& order, const PeerOffer& offer,
                                     const GivenCards& cards) {
  if (cards.front()->kind != AcceleratorKind::cuda ||
      (cards.size() == 1 && !is_gang(order.description)))
    return "";
  const auto faulty = std::ranges::find_if(offer.accelerators, [](const Accelerator& card) {
    // A local run has only the probe, which can read nothing from a lost card.
    const bool is_unreadable = !is_serviceable(card) && !card.memory_bytes;
    return card.kind == AcceleratorKind::cuda &&
           (*card.outage == DeviceOutage::faulty || is_unreadable);
  });
  if (faulty == offer.accelerators.end()) return "";
  return "warning: " + faulty->id + " on " + offer.name +
         " is faulty. NCCL opens all of a machine's GPUs, so it may fail on the job's healthy ones";
}

std::string framework_warning(const AttemptOrder& order, const PeerOffer& offer,
                              const Accelerator& card) {
  const Requirement& requirement = order.description.requirement;
  if (requirement.python)
    return jetson_build_warning(requirement, requirement.python->environment, offer.host, card);
  const auto used =
      std::ranges::find(offer.environments, order.allocation.environment, &PythonEnvironment::root);
  if (used == offer.environments.end()) return "";
  return jetson_build_warning(requirement, *used, offer.host, card);
}

}  // namespace

std::vector<std::string> gpu_warnings(const AttemptOrder& order, const PeerOffer& offer,
                                      OtherCards other_cards) {
  GivenCards cards;
  for (const DeviceClaim& claim : order.allocation.devices)
    if (const Accelerator* card = find_device(offer.accelerators, claim.device))
      cards.push_back(card);
  if (cards.empty()) return {};
  std::vector<std::string> warnings = {
      busy_card_warning(order, offer, cards),
      other_cards == OtherCards::hidden ? "" : faulty_neighbour_warning(order, offer, cards),
      framework_warning(order, offer, *cards.front())};
  std::erase(warnings, "");
  for (std::string& warning : warnings) warning = printable(warning);
  return warnings;
}

void drop_repeated_warnings(JobId job, std::vector<std::string>& warnings,
                            std::set<std::pair<JobId, std::string>>& printed) {
  constexpr std::size_t max_remembered = 256;
  std::erase_if(warnings,
                [&](const std::string& text) { return !printed.emplace(job, text).second; });
  while (printed.size() > max_remembered) printed.erase(printed.begin());
}

}  // namespace gpl::attempt
