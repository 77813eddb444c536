#include "probe/devices/drm_sensors.h"

#include <doctest/doctest.h>

#include <filesystem>

#include "../temporary_folder.h"

TEST_SUITE("drm sensors") {

using gpl::AcceleratorKind;
using gpl::GpuReading;

namespace {

struct SysfsCard {
  explicit SysfsCard(AcceleratorKind kind) {
    card.kind = kind;
    card.pci = "0000:03:00.0";
    set("device/vendor", kind == AcceleratorKind::rocm ? "0x1002" : "0x8086");
    set("device/uevent", "PCI_SLOT_NAME=" + card.pci);
  }
  void set(const std::string& file, const std::string& value) const {
    root.write("sys/class/drm/card1/" + file, value + "\n");
  }
  GpuReading read(std::int64_t now_ms) {
    if (!sensors) sensors.emplace(gpl::probe::SystemRoot(root.path()), card);
    return sensors->read({now_ms});
  }

  TemporaryFolder root;
  gpl::Accelerator card;
  std::optional<gpl::probe::DrmSensors> sensors;
};

}  // namespace

TEST_CASE("an AMD card reports all four values") {
  SysfsCard gpu(AcceleratorKind::rocm);
  gpu.set("device/gpu_busy_percent", "42");
  gpu.set("device/mem_info_vram_used", "4096");
  gpu.set("device/hwmon/hwmon3/temp1_input", "55000");
  gpu.set("device/hwmon/hwmon3/power1_input", "120000000");
  CHECK(gpu.read(0) == GpuReading{42, 4096, 55, 120'000});
}

TEST_CASE("AMD's video engine counts as load") {
  SysfsCard gpu(AcceleratorKind::rocm);
  gpu.set("device/gpu_busy_percent", "1");
  gpu.set("device/vcn_busy_percent", "80");
  CHECK(gpu.read(0) == GpuReading{80});
}

TEST_CASE("Intel's video engines count as load") {
  SysfsCard gpu(AcceleratorKind::xpu);
  gpu.set("device/tile0/gt0/gtidle/idle_residency_ms", "1000");
  gpu.set("device/tile0/gt1/gtidle/idle_residency_ms", "1000");
  gpu.read(0);
  gpu.set("device/tile0/gt0/gtidle/idle_residency_ms", "3000");
  gpu.set("device/tile0/gt1/gtidle/idle_residency_ms", "1500");
  CHECK(gpu.read(2000) == GpuReading{75});
}

TEST_CASE("implausible and missing values are absent") {
  SysfsCard gpu(AcceleratorKind::rocm);
  gpu.set("device/gpu_busy_percent", "65535");
  gpu.set("device/hwmon/hwmon3/temp1_input", "511000");
  CHECK(gpu.read(0) == GpuReading{});
}

TEST_CASE("a suspended card is idle, and its sensors are ignored") {
  SysfsCard gpu(AcceleratorKind::rocm);
  gpu.set("device/gpu_busy_percent", "42");
  gpu.set("device/hwmon/hwmon3/temp1_input", "55000");
  gpu.set("device/power/runtime_status", "suspended");
  CHECK(gpu.read(0) == GpuReading{0});
}

TEST_CASE("an idle card is left alone long enough to suspend") {
  SysfsCard gpu(AcceleratorKind::rocm);
  gpu.set("device/power/control", "auto");
  gpu.set("device/power/autosuspend_delay_ms", "5000");
  gpu.set("device/gpu_busy_percent", "0");
  gpu.read(0);
  gpu.set("device/gpu_busy_percent", "42");
  CHECK(gpu.read(5000) == GpuReading{0});
  CHECK(gpu.read(6000) == GpuReading{42});
}

TEST_CASE("Intel utilization is the time outside the idle state, and unknown after a reset") {
  for (const char* file :
       {"device/tile0/gt0/gtidle/idle_residency_ms", "gt/gt0/rc6_residency_ms"}) {
    SysfsCard gpu(AcceleratorKind::xpu);
    gpu.set(file, "1000");
    CHECK(gpu.read(0) == GpuReading{});
    gpu.set(file, "1500");
    CHECK(gpu.read(2000) == GpuReading{75});
    gpu.set(file, "3600");
    CHECK(gpu.read(4000) == GpuReading{0});
    gpu.set(file, "7");
    CHECK(gpu.read(6000) == GpuReading{});
  }
}

TEST_CASE("Intel utilization is unknown with RC6 disabled") {
  SysfsCard gpu(AcceleratorKind::xpu);
  gpu.set("gt/gt0/rc6_enable", "0");
  gpu.set("gt/gt0/rc6_residency_ms", "0");
  gpu.read(0);
  CHECK(gpu.read(2000) == GpuReading{});
}

TEST_CASE("Intel power comes from the energy counter of the whole card") {
  SysfsCard gpu(AcceleratorKind::xpu);
  gpu.set("device/hwmon/hwmon2/name", "i915_gt0");
  gpu.set("device/hwmon/hwmon1/energy1_input", "1000000");
  gpu.read(0);
  gpu.set("device/hwmon/hwmon1/energy1_input", "81000000");
  CHECK(gpu.read(2000).power_milliwatts == 40'000U);
}

TEST_CASE("an AMD card's memory is current while its sensors are left alone") {
  SysfsCard gpu(AcceleratorKind::rocm);
  gpu.set("device/power/control", "auto");
  gpu.set("device/power/autosuspend_delay_ms", "5000");
  gpu.set("device/gpu_busy_percent", "0");
  gpu.set("device/mem_info_vram_used", "4096");
  gpu.read(0);
  gpu.set("device/mem_info_vram_used", "1");
  CHECK(gpu.read(2000) == GpuReading{0, 1});
  gpu.set("device/power/runtime_status", "suspended");
  CHECK(gpu.read(4000) == GpuReading{0, 1});
}

TEST_CASE("a card is faulty while its device node or its sysfs entry is gone") {
  for (const AcceleratorKind kind : {AcceleratorKind::rocm, AcceleratorKind::xpu}) {
    SysfsCard gpu(kind);
    gpu.set("device/drm/renderD128/dev", "226:128");
    gpu.root.write("sys/class/kfd/kfd/topology/nodes/1/properties",
                   "simd_count 1\nvendor_id 4098\nlocation_id 768\ndrm_render_minor 128\n");
    gpu.root.write("dev/kfd", "");
    gpu.read(0);
    CHECK(gpu.sensors->find_fault() == "/dev/dri/renderD128 no longer exists");
    gpu.root.write("dev/dri/renderD128", "");
    CHECK(gpu.sensors->find_fault().empty());
    std::filesystem::remove_all(gpu.root / "sys/class/drm/card1");
    CHECK(gpu.sensors->find_fault() == "the driver no longer lists the GPU");
  }
}

}  // TEST_SUITE("drm sensors")
