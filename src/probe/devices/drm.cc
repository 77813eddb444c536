#include "probe/devices/drm.h"

#include <sys/utsname.h>

#include <algorithm>
#include <array>
#include <format>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/posix/machine_info.h"
#include "probe/devices/nvidia_query.h"

namespace gpl::probe {
namespace {

// "card0", not "card0-HDMI-A-1".
bool is_card(std::string_view name) {
  return name.starts_with("card") && name.size() > 4 &&
         std::all_of(name.begin() + 4, name.end(), is_digit);
}

// What stands after NAME and the separator on a line of its own; "" none.
std::string_view value_after(std::string_view text, std::string_view name, char separator) {
  std::string_view value;
  for (const std::string_view line : lines_with_text(text)) {
    const std::size_t end = line.find(separator);
    if (end != std::string_view::npos && line.substr(0, end) == name)
      value = trimmed(line.substr(end + 1));
  }
  return value;
}

std::uint64_t kfd_property(std::string_view text, std::string_view name) {
  return parse_number(value_after(text, name, ' ')).value_or(0);
}

constexpr const char* nodes_folder = "/sys/class/kfd/kfd/topology/nodes";

std::string pci_of(const KfdProperties& node) {
  return std::format("{:04x}:{:02x}:{:02x}.{:x}", node.domain & 0xffffffffU,
                     node.location >> 8 & 0xffU, node.location >> 3 & 0x1fU, node.location & 7U);
}

// As rocminfo and ROCR_VISIBLE_DEVICES write it.
std::string uuid_of(const KfdProperties& node) {
  return node.unique_id == 0 ? "" : "GPU-" + hex(node.unique_id);
}

// The frame buffer's banks: HSA heap types 1 (seen by the host) and 2 (not).
std::optional<std::uint64_t> bank_bytes(const SystemRoot& root, const std::string& node) {
  std::uint64_t sum = 0;
  const std::string banks = node + "/mem_banks/";
  for (const std::string& bank : sysfs_names(root, banks)) {
    const std::string text = sysfs_text(root, (banks + bank).append("/properties")).value_or("");
    const std::uint64_t heap = kfd_property(text, "heap_type");
    if (heap == 1 || heap == 2) sum += kfd_property(text, "size_in_bytes");
  }
  return sum == 0 ? std::nullopt : std::optional<std::uint64_t>(sum);
}

/// sysfs has no flag for an APU. These targets exist only in processors (LLVM's AMDGPUUsage). For
/// later ones, the kernel gives KFD the size of the GTT, which is system memory.
bool is_apu(const SystemRoot& root, const std::string& device, const KfdProperties& node,
            std::optional<std::uint64_t> kfd_bytes) {
  constexpr auto apu_targets = std::to_array<std::string_view>(
      {"gfx700", "gfx703", "gfx705", "gfx801", "gfx810", "gfx902", "gfx909", "gfx90c", "gfx1013",
       "gfx1033", "gfx1035", "gfx1036", "gfx1103", "gfx1150", "gfx1151", "gfx1152", "gfx1153"});
  if (node.cpu_cores > 0 || std::ranges::count(apu_targets, gfx_name(node.gfx_target)) > 0)
    return true;
  const std::optional<std::uint64_t> vram = sysfs_number(root, device + "/mem_info_vram_total");
  return kfd_bytes && vram && *kfd_bytes > *vram &&
         kfd_bytes == sysfs_number(root, device + "/mem_info_gtt_total");
}

/// KFD's size, if the card has one, is what HIP can allocate. An APU's VRAM is only a carve-out.
void fill_from_drm(const SystemRoot& root, const std::string& device, Accelerator& card) {
  const std::optional<std::uint64_t> total = sysfs_number(root, device + "/mem_info_vram_total");
  if (!card.memory_bytes && total > 0U) card.memory_bytes = total;
  card.memory_used_bytes = amd_memory_used_bytes(root, device, card);
  if (const std::string name = sysfs_word(root, device + "/product_name"); !name.empty())
    card.name = name;
}

Accelerator make_card(const SystemRoot& root, int index) {
  Accelerator card;
  card.kind = AcceleratorKind::rocm;
  card.vendor = "amd";
  card.index = index;
  card.id = "rocm:" + std::to_string(index);
  card.driver = kernel_driver_version(root, "amdgpu");
  return card;
}

Accelerator from_kfd(const SystemRoot& root, const std::string& node, const KfdProperties& told,
                     int index) {
  Accelerator card = make_card(root, index);
  const std::string gfx = gfx_name(told.gfx_target);
  card.name = gfx.empty() ? "AMD GPU" : "AMD " + gfx;
  card.uuid = uuid_of(told);
  card.pci = pci_of(told);
  card.architecture = gfx;
  card.memory_bytes = bank_bytes(root, node);
  const std::string render = "renderD" + std::to_string(told.render_minor);
  const std::string device = "/sys/class/drm/" + render + "/device";
  // An MI300A shares its memory with the CPUs too, but it is the machine's main accelerator.
  constexpr std::uint64_t mi300a = 0x74a0;
  card.integrated = told.device != mi300a && is_apu(root, device, told, card.memory_bytes);
  card.unified_memory = told.device == mi300a || *card.integrated;
  fill_from_drm(root, device, card);
  for (const std::string& path : {std::string("/dev/kfd"), "/dev/dri/" + render}) {
    if (std::string why = node_problem(root, path); !why.empty()) card.problems.push_back(why);
  }
  card.usable = card.problems.empty();
  return card;
}

Accelerator without_kfd(const SystemRoot& root, const DrmCard& drm, int index) {
  Accelerator card = make_card(root, index);
  card.name = drm.pci_id.empty() ? "AMD GPU" : "AMD GPU " + to_lower(drm.pci_id);
  card.pci = drm.pci;
  fill_from_drm(root, drm.folder + "/device", card);
  card.problems.push_back(sysfs_names(root, nodes_folder).empty()
                              ? "the kernel has no compute driver for this GPU: " +
                                    std::string(nodes_folder) + " is empty"
                              : "the kernel's compute driver (KFD) does not list this GPU");
  return card;
}

/// The directories and properties of KFD's GPU nodes, in ROCr's order.
std::vector<std::pair<std::string, KfdProperties>> kfd_gpus(const SystemRoot& root) {
  std::vector<std::pair<std::string, KfdProperties>> gpus;
  for (const std::string& name : sysfs_names(root, nodes_folder)) {
    const std::string node = std::string(nodes_folder) + "/" + name;
    // A container's device rules make nodes unreadable; ROCr leaves these out as well.
    const std::optional<std::string> text = sysfs_text(root, node + "/properties");
    if (!text) continue;
    const KfdProperties told = parse_kfd_properties(*text);
    if (told.simds > 0 && told.vendor == amd_pci_vendor) gpus.emplace_back(node, told);
  }
  return gpus;
}

std::vector<DrmCard> discrete_intel_cards(const SystemRoot& root) {
  std::vector<DrmCard> cards = drm_cards(root, intel_pci_vendor);
  std::erase_if(cards, [](const DrmCard& card) {
    return card.pci.empty() || card.pci.starts_with("0000:00:02.");
  });
  return cards;
}

}  // namespace

std::string uevent_value(std::string_view text, std::string_view name) {
  return std::string(value_after(text, name, '='));
}

std::vector<DrmCard> drm_cards(const SystemRoot& root, std::uint64_t vendor) {
  std::vector<DrmCard> cards;
  for (const std::string& name : sysfs_names(root, "/sys/class/drm")) {
    if (!is_card(name)) continue;
    DrmCard card;
    card.folder = "/sys/class/drm/" + name;
    if (sysfs_number(root, card.folder + "/device/vendor") != vendor) continue;
    const std::string uevent = sysfs_text(root, card.folder + "/device/uevent").value_or("");
    card.pci = normalised_pci_address(uevent_value(uevent, "PCI_SLOT_NAME"));
    card.pci_id = uevent_value(uevent, "PCI_ID");
    card.kernel_driver = uevent_value(uevent, "DRIVER");
    for (const std::string& node : sysfs_names(root, card.folder + "/device/drm")) {
      if (node.starts_with("renderD")) card.render_node = "/dev/dri/" + node;
    }
    cards.push_back(std::move(card));
  }
  return cards;
}

std::optional<std::uint64_t> amd_memory_used_bytes(const SystemRoot& root,
                                                   const std::string& device,
                                                   const Accelerator& card) {
  const bool uses_gtt =
      *card.integrated && card.memory_bytes > sysfs_number(root, device + "/mem_info_vram_total");
  return sysfs_number(root, device + (uses_gtt ? "/mem_info_gtt_used" : "/mem_info_vram_used"));
}

std::string kernel_driver_version(const SystemRoot& root, const std::string& module) {
  std::string own = sysfs_word(root, "/sys/module/" + module + "/version");
  if (!own.empty()) return own;
  if (const auto kernel = posix::kernel_files()) return sysfs_word(root, kernel->release);
  utsname names = {};
  return ::uname(&names) == 0 ? names.release : "";
}

std::string node_problem(const SystemRoot& root, const std::string& node) {
  const Status usable = may_use(root, node);
  if (usable.ok()) return "";
  const bool denied = usable.error().code == Code::denied;
  return usable.error().message +
         (denied ? " (the user must be in the group that owns it, render or video)" : "");
}

KfdProperties parse_kfd_properties(std::string_view text) {
  return {.cpu_cores = kfd_property(text, "cpu_cores_count"),
          .simds = kfd_property(text, "simd_count"),
          .vendor = kfd_property(text, "vendor_id"),
          .gfx_target = kfd_property(text, "gfx_target_version"),
          .location = kfd_property(text, "location_id"),
          .domain = kfd_property(text, "domain"),
          .render_minor = kfd_property(text, "drm_render_minor"),
          .unique_id = kfd_property(text, "unique_id"),
          .device = kfd_property(text, "device_id")};
}

std::string gfx_name(std::uint64_t gfx_target) {
  if (gfx_target == 0) return "";
  return std::format("gfx{}{:x}{:x}", gfx_target / 10000, gfx_target / 100 % 100, gfx_target % 100);
}

DeviceFindings find_amd(const SystemRoot& root) {
  DeviceFindings found;
  for (const auto& [node, told] : kfd_gpus(root)) {
    const int index = static_cast<int>(found.accelerators.size());
    found.accelerators.push_back(from_kfd(root, node, told, index));
  }
  const std::vector<Accelerator> offered = found.accelerators;
  // A UUID names a card's lock and selects the card, so one that is shared is worse than none.
  // ROCr skips the partitions that this process cannot open, as in a pod that was given one.
  for (Accelerator& card : found.accelerators) {
    const auto has_same_uuid = [&](const Accelerator& other) {
      return other.usable && other.uuid == card.uuid;
    };
    if (std::ranges::count_if(offered, has_same_uuid) > 1) card.uuid.clear();
  }
  for (const DrmCard& drm : drm_cards(root, amd_pci_vendor)) {
    const bool known = std::any_of(offered.begin(), offered.end(),
                                   [&](const Accelerator& card) { return card.pci == drm.pci; });
    if (known) continue;
    const int index = static_cast<int>(found.accelerators.size());
    found.accelerators.push_back(without_kfd(root, drm, index));
  }
  return found;
}

DeviceFindings find_intel(const SystemRoot& root) {
  DeviceFindings found;
  for (const DrmCard& drm : discrete_intel_cards(root)) {
    Accelerator card;
    card.kind = AcceleratorKind::xpu;
    card.vendor = "intel";
    card.index = static_cast<int>(found.accelerators.size());
    card.id = "xpu:" + std::to_string(card.index);
    card.name = drm.pci_id.empty() ? "Intel GPU" : "Intel GPU " + to_lower(drm.pci_id);
    card.pci = drm.pci;
    card.driver = kernel_driver_version(root, drm.kernel_driver);
    // Only the module that ships outside the kernel says it.
    card.memory_bytes = sysfs_number(root, drm.folder + "/lmem_total_bytes");
    if (drm.render_node.empty()) {
      card.problems.push_back("the GPU has no render node because its driver is not loaded");
    } else if (std::string why = node_problem(root, drm.render_node); !why.empty()) {
      card.problems.push_back(std::move(why));
    }
    card.usable = card.problems.empty();
    found.accelerators.push_back(std::move(card));
  }
  return found;
}

std::vector<std::string> compute_paths(const SystemRoot& root, const Accelerator& card) {
  if (card.kind == AcceleratorKind::xpu) {
    for (const DrmCard& drm : discrete_intel_cards(root))
      if (drm.pci == card.pci && !drm.render_node.empty()) return {drm.folder, drm.render_node};
    return {};
  }
  for (const auto& [node, gpu] : kfd_gpus(root))
    if (pci_of(gpu) == card.pci)
      return {node, "/dev/kfd", "/dev/dri/renderD" + std::to_string(gpu.render_minor)};
  return {};
}

std::vector<RenderNode> compute_render_nodes(const SystemRoot& root) {
  std::vector<RenderNode> nodes;
  int index = 0;
  for (const auto& [folder, gpu] : kfd_gpus(root))
    nodes.push_back(
        {device_id(AcceleratorKind::rocm, index++), "renderD" + std::to_string(gpu.render_minor)});
  index = 0;
  for (const DrmCard& card : discrete_intel_cards(root)) {
    const std::string id = device_id(AcceleratorKind::xpu, index++);
    if (!card.render_node.empty())
      nodes.push_back({id, card.render_node.substr(card.render_node.rfind('/') + 1)});
  }
  return nodes;
}

}  // namespace gpl::probe
