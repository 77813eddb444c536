#include "probe/devices/drm.h"

#include <doctest/doctest.h>
#include <rapidcheck.h>

#include <string>

#include "../capabilities.h"
#include "../forked.h"
#include "../temporary_folder.h"
#include "gpl/probe/device_nodes.h"
#include "probe/devices/drm_sensors.h"

TEST_SUITE("amd") {

using gpl::Accelerator;
using gpl::probe::find_amd;
using gpl::probe::gfx_name;
using gpl::probe::parse_kfd_properties;
using gpl::probe::SystemRoot;

namespace {

const std::string nodes = "sys/class/kfd/kfd/topology/nodes/";

/// Values from public captures. Zero marks one that the source does not have.
struct Capture {
  std::uint64_t simds, target, device, unique_id, kfd_bytes, vram_bytes = 0, gtt_bytes = 0;
};
// ROCm/rocm-systems, projects/rocprofiler-sdk/source/lib/rocprofiler-sdk/tests/data/topology
constexpr Capture mi300x{1216, 90402, 29857, 5593906200782126851, 206141652992};
constexpr Capture gfx1032{64, 100302, 29679, 0, 8573157376};
// ollama/ollama#2411, a Ryzen 7000's integrated GPU
constexpr Capture raphael{4, 100306, 5710, 0, 0, 536870912};
// ROCm/rocm-systems#8475 for the sizes, BOINC/boinc#5361 for the rest
constexpr Capture strix_halo{80, 110501, 5510, 0, 118111600640, 536870912, 118111600640};
// ROCm/amdgpu#186
constexpr Capture mi300a{912, 90402, 29856, 0, 0};

/// A machine's root with a CPU node, and what a test adds to it.
class Machine {
 public:
  Machine() {
    folder.write(nodes + "0/properties", "cpu_cores_count 32\nsimd_count 0\nvendor_id 0\n");
    folder.write("proc/sys/kernel/osrelease", "6.8.0-45-generic\n");
    folder.write("dev/kfd", "");
  }

  /// The test chooses the node's number, which is also its PCI bus, and its render node.
  void add_gpu(int node, int minor, const Capture& gpu = mi300x) const {
    using std::to_string;
    const std::string path = nodes + to_string(node);
    folder.write(path + "/properties", "cpu_cores_count 0\nsimd_count " + to_string(gpu.simds) +
                                           "\ngfx_target_version " + to_string(gpu.target) +
                                           "\nvendor_id 4098\ndevice_id " + to_string(gpu.device) +
                                           "\nlocation_id " + to_string(node * 256) +
                                           "\ndomain 0\ndrm_render_minor " + to_string(minor) +
                                           "\nunique_id " + to_string(gpu.unique_id) + "\n");
    folder.write(path + "/mem_banks/0/properties",
                 "heap_type 1\nsize_in_bytes " + to_string(gpu.kfd_bytes) + "\n");
    const std::string device = "sys/class/drm/renderD" + to_string(minor) + "/device/";
    folder.write(device + "mem_info_vram_total", to_string(gpu.vram_bytes));
    folder.write(device + "mem_info_gtt_total", to_string(gpu.gtt_bytes));
    folder.write("dev/dri/renderD" + to_string(minor), "");
  }

  std::vector<Accelerator> cards() const {
    return find_amd(SystemRoot(folder.path())).accelerators;
  }

  TemporaryFolder folder;
};

}  // namespace

TEST_CASE("a machine without AMD cards has none") {
  const TemporaryFolder empty;
  CHECK(find_amd(SystemRoot(empty.path())).accelerators.empty());
  CHECK(Machine().cards().empty());
}

TEST_CASE("a KFD node becomes a card, by what the kernel says of it") {
  const Machine machine;
  machine.add_gpu(1, 128);
  const std::vector<Accelerator> cards = machine.cards();
  REQUIRE(cards.size() == 1);
  const Accelerator& card = cards[0];
  CHECK(card.id == "rocm:0");
  CHECK(card.kind == gpl::AcceleratorKind::rocm);
  CHECK(card.vendor == "amd");
  CHECK(card.name == "AMD gfx942");
  CHECK(card.uuid == "GPU-4da18c0d44793f03");
  CHECK(card.pci == "0000:01:00.0");
  CHECK(card.memory_bytes == std::uint64_t{206141652992});
  CHECK_FALSE(card.memory_used_bytes.has_value());
  CHECK_FALSE(card.unified_memory);
  CHECK(card.driver == "6.8.0-45-generic");
  CHECK(card.usable);
  CHECK(card.problems.empty());
}

TEST_CASE("the display driver adds the name and the memory in use") {
  const Machine machine;
  machine.add_gpu(1, 128);
  const std::string device = "sys/class/drm/renderD128/device/";
  machine.folder.write(device + "product_name", "AMD Instinct MI300X OAM\n");
  machine.folder.write(device + "mem_info_vram_used", "297000960\n");
  machine.folder.write("sys/module/amdgpu/version", "6.12.12\n");
  const Accelerator card = machine.cards().at(0);
  CHECK(card.name == "AMD Instinct MI300X OAM");
  CHECK(card.memory_used_bytes == std::uint64_t{297000960});
  CHECK(card.driver == "6.12.12");
}

TEST_CASE("nodes are taken in the kernel's order, node 10 after node 2") {
  const Machine machine;
  machine.add_gpu(10, 130);
  machine.add_gpu(2, 129);
  const std::vector<Accelerator> cards = machine.cards();
  REQUIRE(cards.size() == 2);
  CHECK(cards[0].pci == "0000:02:00.0");
  CHECK(cards[1].pci == "0000:0a:00.0");
  CHECK(cards[1].id == "rocm:1");
}

TEST_CASE("an odd or unreadable node hides no other") {
  const Machine machine;
  machine.folder.write(nodes + "1/properties", std::string("\0\xff garbage\nsimd_count x\n", 24));
  machine.folder.write(nodes + "2/properties/is_a_folder", "");
  machine.folder.write(nodes + "3/name", "gone\n");
  machine.add_gpu(4, 128);
  CHECK(machine.cards().size() == 1);
}

TEST_CASE("another vendor's node is none of AMD's") {
  const Machine machine;
  machine.folder.write(nodes + "1/properties", "simd_count 8\nvendor_id 6510\n");
  CHECK(machine.cards().empty());
}

TEST_CASE("an APU is known by its target or its memory, and has KFD's size") {
  Capture later_apu = strix_halo;
  later_apu.target = 130000;
  const struct {
    Capture gpu;
    bool integrated, unified;
    std::optional<std::uint64_t> memory_bytes;
  } rows[] = {{mi300x, false, false, 206141652992}, {gfx1032, false, false, 8573157376},
              {raphael, true, true, 536870912},     {strix_halo, true, true, 118111600640},
              {mi300a, false, true, std::nullopt},  {later_apu, true, true, 118111600640}};
  for (const auto& row : rows) {
    CAPTURE(row.gpu.target);
    const Machine machine;
    machine.add_gpu(1, 128, row.gpu);
    const Accelerator card = machine.cards().at(0);
    CHECK(*card.architecture == gfx_name(row.gpu.target));
    CHECK(*card.integrated == row.integrated);
    CHECK(card.unified_memory == row.unified);
    CHECK(card.memory_bytes == row.memory_bytes);
  }
}

TEST_CASE("the nodes of other cards are found by render minor and by NVIDIA's device minor") {
  const Machine machine;
  machine.add_gpu(1, 129);
  machine.add_gpu(2, 128);
  for (const char* name : {"nvidia0", "nvidia1", "nvidiactl", "nvidia-uvm", "dri/renderD130"})
    machine.folder.write(std::string("dev/") + name, "");
  // The layout of canonical/snapd#14893.
  machine.folder.write(
      "proc/driver/nvidia/gpus/0000:70:00.0/information",
      "Model: \t\t NVIDIA L4\nBus Location: \t 0000:70:00.0\nDevice Minor: \t 1\n");
  const auto others = [&](const Accelerator& given) {
    return gpl::probe::nodes_of_other_cards({given}, machine.folder.path());
  };
  using Names = std::vector<std::string>;
  CHECK(others(machine.cards().at(0))->drm == Names{"renderD128"});
  CHECK(others(machine.cards().at(0))->nvidia == Names{"/dev/nvidia0", "/dev/nvidia1"});
  Accelerator nvidia;
  nvidia.pci = "0000:70:00.0";
  CHECK(others(nvidia)->nvidia == Names{"/dev/nvidia0"});
  CHECK(others(nvidia)->drm == Names{"renderD129", "renderD128"});
  nvidia.pci = "0000:71:00.0";
  CHECK_FALSE(others(nvidia).has_value());
}

TEST_CASE("a card without its render node or /dev/kfd is not usable, and says which is missing") {
  const Machine machine;
  machine.add_gpu(1, 128);
  std::filesystem::remove(machine.folder / "dev/dri/renderD128");
  Accelerator card = machine.cards().at(0);
  CHECK_FALSE(card.usable);
  CHECK(card.problems ==
        std::vector<std::string>{"/dev/dri/renderD128: No such file or directory"});
  std::filesystem::remove(machine.folder / "dev/kfd");
  card = machine.cards().at(0);
  CHECK(card.problems.size() == 2);
}

TEST_CASE("a user outside the render group is told") {
  SKIP_UNLESS(can_switch_user(), "needs the right to act as other users");
  const Machine machine;
  machine.add_gpu(1, 128);
  machine.folder.write("dev/kfd", "", 0600);
  CHECK(forked([&] {
          if (!become_ordinary_user()) return 1;
          const Accelerator card = machine.cards().at(0);
          const bool told = card.problems.at(0).find("render") != std::string::npos;
          return !card.usable && told ? 0 : 2;
        }) == 0);
}

TEST_CASE("a card that KFD does not offer is shown, not usable; other vendors' are not") {
  const Machine machine;
  machine.add_gpu(1, 128);
  const std::string drm = "sys/class/drm/";
  machine.folder.write(drm + "card0/device/vendor", "0x1a03\n");  // the board's own display chip
  machine.folder.write(drm + "card1/device/vendor", "0x1002\n");
  machine.folder.write(drm + "card1/device/uevent", "PCI_SLOT_NAME=0000:01:00.0\n");
  machine.folder.write(drm + "card2/device/vendor", "0x1002\n");
  machine.folder.write(drm + "card2/device/uevent",
                       "DRIVER=radeon\nPCI_ID=1002:68BA\nPCI_SLOT_NAME=0000:05:00.0\n");
  machine.folder.write(drm + "card2-HDMI-A-1/device/vendor", "0x1002\n");
  const std::vector<Accelerator> cards = machine.cards();
  REQUIRE(cards.size() == 2);
  CHECK(cards[1].id == "rocm:1");
  CHECK(cards[1].name == "AMD GPU 1002:68ba");
  CHECK_FALSE(cards[1].usable);
  CHECK(cards[1].problems.size() == 1);
}

TEST_CASE("targets have the compiler's names") {
  CHECK(gfx_name(90402) == "gfx942");
  CHECK(gfx_name(90010) == "gfx90a");
  CHECK(gfx_name(110000) == "gfx1100");
  CHECK(gfx_name(0).empty());
}

TEST_CASE("properties of any bytes are read or passed over") {
  CHECK(parse_kfd_properties("simd_count 18446744073709551615\n").simds == ~std::uint64_t{0});
  CHECK(parse_kfd_properties("simd_count 18446744073709551616\n").simds == 0);
  CHECK(parse_kfd_properties("simd_count -1\nsimd_count\n simd_count  7 \n").simds == 7);
  CHECK(rc::check("any bytes", [](const std::string& bytes) { parse_kfd_properties(bytes); }));
}

TEST_CASE("partitions that share a unique ID have no UUID") {
  const Machine machine;
  machine.add_gpu(1, 128);
  machine.add_gpu(2, 129);
  machine.add_gpu(3, 130, {152, 90402, 29857, 7, 1});
  const std::vector<Accelerator> cards = machine.cards();
  CHECK(cards.at(0).uuid.empty());
  CHECK(cards.at(1).uuid.empty());
  CHECK(cards.at(2).uuid == "GPU-0000000000000007");
}

TEST_CASE("the processes on a card are read from KFD") {
  const Machine machine;
  machine.add_gpu(1, 128);
  machine.folder.write(nodes + "1/gpu_id", "51545\n");
  machine.folder.write("sys/class/kfd/kfd/proc/700/vram_51545", "4096\n");
  machine.folder.write("sys/class/kfd/kfd/proc/701/vram_51545", "0\n");
  machine.folder.write("sys/class/kfd/kfd/proc/701/vram_9", "8192\n");
  gpl::probe::DrmSensors sensors(SystemRoot(machine.folder.path()), machine.cards().at(0));
  REQUIRE(sensors.find_fault().empty());
  const auto processes = sensors.processes();
  REQUIRE(processes.size() == 1);
  CHECK(processes[0].pid == 700);
  CHECK(processes[0].memory_bytes == 4096);
}

TEST_CASE("the only accessible partition of a card keeps its UUID") {
  const Machine machine;
  machine.add_gpu(1, 128);
  machine.add_gpu(2, 129);
  std::filesystem::remove(machine.folder.path() + "/dev/dri/renderD128");
  CHECK_FALSE(machine.cards().at(1).uuid.empty());
}

}  // TEST_SUITE("amd")
