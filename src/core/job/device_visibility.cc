#include "gpl/core/device_visibility.h"

#include <algorithm>
#include <cstdint>

#include "gpl/core/text.h"

namespace gpl {
namespace {

bool is_cut(const Accelerator& card) { return !card.partitions.empty(); }

std::vector<const Accelerator*> of_kind(AcceleratorKind kind,
                                        const std::vector<Accelerator>& devices) {
  std::vector<const Accelerator*> found;
  for (const Accelerator& device : devices) {
    if (device.kind == kind) found.push_back(&device);
  }
  std::stable_sort(found.begin(), found.end(),
                   [](const Accelerator* a, const Accelerator* b) { return a->index < b->index; });
  return found;
}

Error cannot_show(const DeviceChoice& choice, std::string_view why) {
  std::string what = device_id(choice.kind, choice.index);
  if (!choice.slice.empty()) what += " " + in_quotes(choice.slice);
  return Error{Code::invalid, "cannot assign " + what + " to a job: " + std::string(why)};
}

Status check_choice(const DeviceChoice& choice, const Accelerator* device) {
  if (device == nullptr) return cannot_show(choice, "no such device");
  if (!device->usable) return cannot_show(choice, "the device is not usable");
  if (choice.slice.empty()) {
    if (is_cut(*device))
      return cannot_show(choice, "the device is partitioned into MIG slices. Choose one of them");
    return success();
  }
  if (find_slice(*device, choice) != nullptr) return success();
  return cannot_show(choice, "no such MIG slice");
}

Status check_choices(const std::vector<DeviceChoice>& chosen,
                     const std::vector<Accelerator>& devices) {
  for (const DeviceChoice& choice : chosen) {
    if (Status fine = check_choice(choice, find_device(devices, choice)); !fine) return fine;
    if (std::count(chosen.begin(), chosen.end(), choice) > 1) {
      return cannot_show(choice, "the device is listed twice");
    }
    if (choice.kind != chosen.front().kind) {
      return cannot_show(choice, "all devices of a job must be of the same kind");
    }
    if (!choice.slice.empty() && chosen.size() > 1) {
      return cannot_show(choice, "CUDA cannot combine a MIG slice with other slices or GPUs");
    }
  }
  return success();
}

bool keeps_indexes(const Accelerator& card) {
  return card.usable && card.mig_mode != true && !is_cut(card);
}

// The indexes below this number are certain. A runtime may skip any card from there on.
int count_sure_indexes(const std::vector<const Accelerator*>& devices) {
  int count = 0;
  auto rest = devices.begin();
  for (; rest != devices.end(); ++rest) {
    const Accelerator& device = **rest;
    if (!keeps_indexes(device) || (device.index != count && !*device.has_certain_index)) break;
    count = device.index + 1;
  }
  // One list cannot mix indexes and UUIDs, and a job may get any of the cards that can be named.
  const bool needs_index = std::any_of(devices.begin(), rest,
                                       [](const Accelerator* card) { return card->uuid.empty(); });
  const bool needs_uuid = std::any_of(rest, devices.end(), [](const Accelerator* card) {
    return card->usable && !is_cut(*card) && !card->uuid.empty();
  });
  return needs_index && needs_uuid ? 0 : count;
}

// `chosen` is checked. Where numbers are not sure and a UUID is not known, the Error says so.
Result<std::string> by_number_or_uuid(const std::vector<DeviceChoice>& chosen,
                                      const std::vector<Accelerator>& devices) {
  if (chosen.empty()) return std::string();
  const int sure = count_sure_indexes(of_kind(chosen.front().kind, devices));
  const bool numbers =
      std::ranges::all_of(chosen, [&](const DeviceChoice& each) { return each.index < sure; });
  std::vector<std::string> words;
  words.reserve(chosen.size());
  for (const DeviceChoice& choice : chosen) {
    const Accelerator& device = *find_device(devices, choice);
    if (numbers) {
      words.push_back(std::to_string(choice.index));
    } else if (!choice.slice.empty()) {
      words.push_back(choice.slice);
    } else if (!device.uuid.empty()) {
      words.push_back(device.uuid);
    } else {
      return cannot_show(choice, "its UUID is unknown and its index is ambiguous");
    }
  }
  return joined(words, ",");
}

// Counted from 0 among those of the kind, which is all that Level Zero knows.
std::string level_zero_mask(const std::vector<DeviceChoice>& chosen) {
  std::vector<std::string> words;
  words.reserve(chosen.size());
  for (const DeviceChoice& choice : chosen) words.push_back(std::to_string(choice.index));
  return joined(words, ",");
}

std::string ids_of(const std::vector<DeviceChoice>& chosen) {
  std::vector<std::string> words;
  words.reserve(chosen.size());
  for (const DeviceChoice& choice : chosen) {
    words.push_back(choice.slice.empty() ? device_id(choice.kind, choice.index) : choice.slice);
  }
  return joined(words, ",");
}

// Each of these makes one kind visible, or hides it when `visible` is empty.
void show_nvidia(const std::string& visible, DeviceEnvironment& environment) {
  if (!visible.empty()) environment.set.push_back({"CUDA_DEVICE_ORDER", "PCI_BUS_ID"});
  environment.set.push_back({"CUDA_VISIBLE_DEVICES", visible});
}

// HIP's indexes refer to the cards that ROCr has left. Ray requires HIP_VISIBLE_DEVICES beside
// ROCR_VISIBLE_DEVICES, and requires it to equal CUDA_VISIBLE_DEVICES if that is set.
void show_amd(const std::string& visible, const std::string& nvidia, bool has_amd_card,
              DeviceEnvironment& environment) {
  environment.set.push_back({"ROCR_VISIBLE_DEVICES", visible});
  if (!visible.empty()) {
    std::vector<std::string> indexes;
    while (indexes.size() < split(visible, ',').size())
      indexes.push_back(std::to_string(indexes.size()));
    environment.set.push_back({"HIP_VISIBLE_DEVICES", joined(indexes, ",")});
    environment.unset.push_back("CUDA_VISIBLE_DEVICES");
  } else if (nvidia.empty() || has_amd_card) {
    environment.set.push_back({"HIP_VISIBLE_DEVICES", nvidia});
  } else {
    environment.unset.push_back("HIP_VISIBLE_DEVICES");
  }
}

void show_intel(const std::string& visible, const std::vector<Accelerator>& devices,
                DeviceEnvironment& environment) {
  if (!visible.empty()) {
    environment.set.push_back({"ZE_AFFINITY_MASK", visible});
    // By default the mask counts tiles, of which a Max 1550 has two.
    environment.set.push_back({"ZE_FLAT_DEVICE_HIERARCHY", "COMPOSITE"});
    environment.unset.push_back("ONEAPI_DEVICE_SELECTOR");
  } else if (!of_kind(AcceleratorKind::xpu, devices).empty()) {
    // An empty ZE_AFFINITY_MASK counts as an unset one, so they are hidden from SYCL instead.
    environment.set.push_back({"ONEAPI_DEVICE_SELECTOR", "*:cpu"});
  }
}

// The indexes of the chosen cards among themselves.
std::string renumbered(const std::vector<DeviceChoice>& chosen) {
  std::vector<std::string> indexes;
  indexes.reserve(chosen.size());
  for (const DeviceChoice& choice : chosen)
    indexes.push_back(std::to_string(std::ranges::count_if(
        chosen, [&](const DeviceChoice& other) { return other.index < choice.index; })));
  return joined(indexes, ",");
}

// What of `chosen` is of this kind, as its runtime wants to hear it.
Result<std::string> visible_of_kind(AcceleratorKind kind, const std::vector<DeviceChoice>& chosen,
                                    const std::vector<Accelerator>& devices, OtherCards others) {
  if (chosen.empty() || chosen.front().kind != kind) return std::string();
  if (others == OtherCards::hidden && chosen.front().slice.empty()) return renumbered(chosen);
  if (kind == AcceleratorKind::xpu) return level_zero_mask(chosen);
  return by_number_or_uuid(chosen, devices);
}

}  // namespace

const Accelerator* find_device(const std::vector<Accelerator>& devices,
                               const DeviceChoice& choice) {
  const auto found = std::find_if(devices.begin(), devices.end(), [&](const Accelerator& device) {
    return device.kind == choice.kind && device.index == choice.index;
  });
  return found != devices.end() ? &*found : nullptr;
}

const Partition* find_slice(const Accelerator& device, const DeviceChoice& choice) {
  const auto found = std::find_if(
      device.partitions.begin(), device.partitions.end(),
      [&](const Partition& slice) { return !choice.slice.empty() && slice.uuid == choice.slice; });
  return found != device.partitions.end() ? &*found : nullptr;
}

std::string shown_name(const DeviceChoice& choice, const std::vector<Accelerator>& devices) {
  std::string id = device_id(choice.kind, choice.index);
  if (choice.slice.empty()) return id;
  const Accelerator* device = find_device(devices, choice);
  const Partition* slice = device != nullptr ? find_slice(*device, choice) : nullptr;
  return id + " " + (slice != nullptr ? slice->profile : choice.slice);
}

void mark_certain_indexes(std::vector<Accelerator>& offered, const std::vector<Accelerator>& all) {
  if (offered.size() == all.size()) return;
  for (Accelerator& card : offered)
    card.has_certain_index = card.index < count_sure_indexes(of_kind(card.kind, all));
}

Result<DeviceEnvironment> device_environment(const std::vector<DeviceChoice>& chosen,
                                             const std::vector<Accelerator>& devices,
                                             OtherCards others) {
  if (Status fine = check_choices(chosen, devices); !fine) return std::move(fine).error();
  const Result<std::string> nvidia =
      visible_of_kind(AcceleratorKind::cuda, chosen, devices, others);
  const Result<std::string> amd = visible_of_kind(AcceleratorKind::rocm, chosen, devices, others);
  const Result<std::string> intel = visible_of_kind(AcceleratorKind::xpu, chosen, devices, others);
  for (const auto* visible : {&nvidia, &amd, &intel}) {
    if (!visible->ok()) return visible->error();
  }
  DeviceEnvironment environment;
  environment.set.push_back({"GPL_GPUS", ids_of(chosen)});
  if (amd.value().empty()) show_nvidia(nvidia.value(), environment);
  show_amd(amd.value(), nvidia.value(), !of_kind(AcceleratorKind::rocm, devices).empty(),
           environment);
  show_intel(intel.value(), devices, environment);
  return environment;
}

void add_card_identities(const std::vector<DeviceChoice>& chosen,
                         const std::vector<Accelerator>& devices,
                         const std::vector<std::string>& render_nodes,
                         DeviceEnvironment& environment) {
  std::vector<std::string> uuids;
  std::vector<std::string> addresses;
  for (const DeviceChoice& choice : chosen) {
    const Accelerator& card = *find_device(devices, choice);
    uuids.push_back(choice.slice.empty() ? card.uuid : choice.slice);
    addresses.push_back(card.pci);
  }
  const auto add_list = [&](const char* name, const std::vector<std::string>& values) {
    if (values.empty() || std::ranges::count(values, std::string()) > 0)
      environment.unset.emplace_back(name);
    else
      environment.set.push_back({name, joined(values, ",")});
  };
  add_list("GPL_GPU_UUIDS", uuids);
  add_list("GPL_GPU_PCI_ADDRESSES", addresses);
  add_list("GPL_GPU_RENDER_NODES", render_nodes);
  // Mesa cannot drive a card that NVIDIA's driver has.
  if (chosen.empty() || chosen.front().kind == AcceleratorKind::cuda || addresses.front().empty())
    return;
  environment.set.push_back({"DRI_PRIME", mesa_device_tag(addresses.front())});
  // A trailing "!" in DRI_PRIME does the same, but only Vulkan accepts it.
  if (chosen.size() == 1)
    environment.set.push_back({"MESA_VK_DEVICE_SELECT_FORCE_DEFAULT_DEVICE", "1"});
}

std::string mesa_device_tag(std::string pci) {
  for (char& c : pci)
    if (c == ':' || c == '.') c = '_';
  return "pci-" + pci;
}

}  // namespace gpl
