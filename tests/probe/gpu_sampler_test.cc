#include "gpl/probe/gpu_sampler.h"

#include <doctest/doctest.h>
#include <poll.h>

#include <filesystem>

#include "../temporary_folder.h"
#include "gpl/posix/clock.h"
#include "probe/devices/streaming_tool.h"

TEST_SUITE("gpu sampler") {

using gpl::GpuReading;

namespace {

template <class Condition>
bool eventually(Condition holds) {
  const gpl::Instant deadline = gpl::posix::awake_clock() + gpl::seconds(30);
  while (!holds()) {
    if (gpl::posix::awake_clock() > deadline) return false;
    ::poll(nullptr, 0, 5);
  }
  return true;
}

/// Two NVIDIA cards whose nvidia-smi is a shell script.
struct ScriptedGpus {
  ScriptedGpus() {
    options.root = root.path();
    options.deadline_ms = 60'000;
    options.environment = {"PATH=/usr/bin:/bin", "GPL_NVIDIA_SMI=" + root / "smi"};
    for (const int index : {0, 1}) {
      gpl::Accelerator& card = cards.emplace_back();
      card.index = index;
      card.id = gpl::device_id(card.kind, index);
      card.uuid = "GPU-" + std::to_string(index);
    }
  }
  void start(const std::string& script, gpl::Duration interval = gpl::milliseconds(20)) {
    root.write("smi", "#!/bin/sh\ncd '" + root.path() + "'\n" + script + "\n", 0755);
    sampler.emplace(cards, options, interval);
  }
  bool reads(const std::string& device, const GpuReading& reading) const {
    return eventually([&] { return sampler->latest().by_device[device] == reading; });
  }
  bool reports(const std::string& text) const {
    return eventually([&] { return sampler->latest().problem.find(text) != std::string::npos; });
  }
  /// Samples through fake_nvidia_smi.py, whose case `set_case` writes.
  void start_fake() {
    start("FAKE_SMI_CASE=case.json exec python3 '" GPL_TEST_CASES
          "/nvidia/fake_nvidia_smi.py' \"$@\"");
  }
  void set_case(const std::string& json) const {
    std::filesystem::rename(root.write("case.new", json), root / "case.json");
  }
  bool has_fault(const std::string& device, gpl::DeviceOutage outage) const {
    return eventually([&] {
      const auto faults = sampler->latest().faults;
      return faults.contains(device) && faults.at(device).outage == outage;
    });
  }
  /// Waits for the script to write a process ID to the file `pid`.
  std::string written_pid() const {
    REQUIRE(eventually([&] { return root.read("pid").ends_with('\n'); }));
    return std::to_string(std::stoi(root.read("pid")));
  }

  TemporaryFolder root;
  gpl::probe::DeviceProbeOptions options;
  std::vector<gpl::Accelerator> cards;
  std::optional<gpl::probe::GpuSampler> sampler;
};

bool tool_exits(const std::string& pid) {
  return eventually([&] {
    std::string stat;
    std::getline(std::ifstream("/proc/" + pid + "/stat"), stat);
    return stat.empty() || stat.find(") Z") != std::string::npos;
  });
}

}  // namespace

TEST_CASE_FIXTURE(ScriptedGpus, "the child of a wrapper script dies with a killed owner") {
  const pid_t owner = ::fork();
  REQUIRE(owner >= 0);
  if (owner == 0) {
    gpl::probe::SamplerStop stop;
    gpl::probe::StreamingTool tool(stop);
    const std::string script = "sh -c 'echo $$ > pid; echo ready; exec sleep 100'; exit";
    if (tool.start({{"/bin/sh", "-c", script}, options.environment, root.path()}).ok())
      tool.read(gpl::seconds(30));
    ::raise(SIGKILL);
  }
  REQUIRE(::waitpid(owner, nullptr, 0) == owner);
  CHECK(tool_exits(written_pid()));
}

TEST_CASE_FIXTURE(ScriptedGpus, "rows are matched by UUID, among garbage") {
  start("head -c 9000 /dev/zero; echo; echo 0, GPU-1, 7, 0, 30, 1.5, P0, None,,; exec sleep 100");
  CHECK(reads("cuda:1", {7, 0, 30, 1500}));
  CHECK(sampler->latest().by_device.size() == 1);
}

TEST_CASE_FIXTURE(ScriptedGpus, "a tool that exits is reported and restarted") {
  start("if [ -e fixed ]; then echo 0, GPU-0, 7,,,,,,,; else echo no driver >&2; fi");
  CHECK(reports("cuda:0, cuda:1: nvidia-smi exited: no driver"));
  root.write("fixed", "");
  CHECK(reads("cuda:0", {7}));
}

TEST_CASE_FIXTURE(ScriptedGpus, "an exit is noticed while a descendant holds the pipe") {
  start("sleep 100 &");
  CHECK(reports("nvidia-smi exited"));
}

TEST_CASE_FIXTURE(ScriptedGpus, "a missing tool is reported") {
  sampler.emplace(cards, options, gpl::seconds(2));
  CHECK(reports("$GPL_NVIDIA_SMI"));
}

TEST_CASE_FIXTURE(ScriptedGpus, "a hung tool is reported and killed") {
  options.deadline_ms = 100;
  start("echo $$ >> pid; exec sleep 100");
  CHECK(reports("nvidia-smi printed no measurements in time"));
  CHECK(has_fault("cuda:0", gpl::DeviceOutage::unknown));
  CHECK(tool_exits(written_pid()));
}

TEST_CASE_FIXTURE(ScriptedGpus, "a flood is stopped") {
  start("exec cat /dev/zero", gpl::seconds(60));
  CHECK(reports("too much output"));
}

TEST_CASE_FIXTURE(ScriptedGpus, "an unknown field and a bad card do not hide the other values") {
  root.write("case.json", R"({"known_absent": ["temperature.gpu"], "gpus": [
    {"uuid": "GPU-0", "bad": "Unable to determine the device handle"},
    {"uuid": "GPU-1", "utilization.gpu": 9, "power.draw": 2}]})");
  start_fake();
  CHECK(reads("cuda:1", {9, {}, {}, 2000}));
  CHECK(reports("cuda:0: Unable to determine the device handle"));
  CHECK(has_fault("cuda:0", gpl::DeviceOutage::faulty));
  CHECK_FALSE(sampler->latest().faults.contains("cuda:1"));
}

TEST_CASE_FIXTURE(ScriptedGpus, "a driver without the video fields still reports load and faults") {
  set_case(R"({"known_absent": ["utilization.encoder", "utilization.decoder"], "gpus": [
    {"uuid": "GPU-0", "gpu_recovery_action": "Reset"}, {"uuid": "GPU-1", "utilization.gpu": 9}]})");
  start_fake();
  CHECK(reads("cuda:1", {9}));
  CHECK(has_fault("cuda:0", gpl::DeviceOutage::faulty));
}

TEST_CASE_FIXTURE(ScriptedGpus, "a hung nvidia-smi does not delay an AMD card") {
  cards[1].kind = gpl::AcceleratorKind::rocm;
  cards[1].id = "rocm:0";
  cards[1].pci = "0000:03:00.0";
  root.write("sys/class/drm/card0/device/vendor", "0x1002");
  root.write("sys/class/drm/card0/device/uevent", "PCI_SLOT_NAME=0000:03:00.0");
  root.write("sys/class/drm/card0/device/gpu_busy_percent", "42");
  start("exec sleep 100");
  CHECK(reads("rocm:0", {42}));
}

TEST_CASE_FIXTURE(ScriptedGpus, "destruction kills the tool's descendants") {
  start("sleep 100 & echo $! > pid; wait", gpl::seconds(60));
  const std::string pid = written_pid();
  sampler.reset();
  CHECK(tool_exits(pid));
}

TEST_CASE_FIXTURE(ScriptedGpus, "a stop that comes before a tool's start kills that tool") {
  gpl::probe::SamplerStop stop;
  gpl::probe::StreamingTool tool(stop);
  stop.request();
  REQUIRE(tool.start({{"/bin/sleep", "100"}, options.environment, root.path()}).ok());
  CHECK_FALSE(tool.read(gpl::seconds(30)).has_value());
}

TEST_CASE_FIXTURE(ScriptedGpus, "a fault affects only its card, and clears by itself") {
  const std::string healthy = R"({"uuid": "GPU-0", "utilization.gpu": 1},)";
  const auto with_first_card = [&](const std::string& first) {
    set_case(R"({"gpus": [)" + first + R"({"uuid": "GPU-1", "utilization.gpu": 2}]})");
  };
  with_first_card(healthy);
  start_fake();
  for (const char* first : {R"({"uuid": "GPU-0", "utilization.gpu": "[GPU is lost]"},)",
                            R"({"uuid": "GPU-0", "gpu_recovery_action": "Reset"},)", ""}) {
    CAPTURE(first);
    REQUIRE(reads("cuda:0", {1}));
    with_first_card(first);
    CHECK(has_fault("cuda:0", gpl::DeviceOutage::faulty));
    CHECK_FALSE(sampler->latest().faults.contains("cuda:1"));
    with_first_card(healthy);
    CHECK(eventually([&] { return sampler->latest().faults.empty(); }));
  }
}

TEST_CASE_FIXTURE(ScriptedGpus,
                  "a driver that new processes cannot open is noticed beside a working loop") {
  start(R"(if [ -e upgraded ]; then echo Failed to initialize NVML: mismatch; exit 18; fi
    while :; do echo 0, GPU-0, 7,,,,,,,; echo 1, GPU-1, 7,,,,,,,
    case "$*" in *--loop*) sleep 0.05;; *) exit;; esac; done)");
  REQUIRE(reads("cuda:1", {7}));
  root.write("upgraded", "");
  CHECK(has_fault("cuda:1", gpl::DeviceOutage::unknown));
  std::filesystem::remove(root / "upgraded");
  CHECK(eventually([&] { return sampler->latest().faults.empty(); }));
}

TEST_CASE_FIXTURE(ScriptedGpus, "a tool without loop mode is queried repeatedly") {
  start(R"(case "$*" in *--loop*) echo Invalid option; exit 2;; esac
    echo 0, GPU-0, 7,,,,,,,; echo 1, GPU-1, 7,,,,,,,)");
  CHECK(reads("cuda:1", {7}));
  CHECK(sampler->latest().faults.empty());
}

TEST_CASE_FIXTURE(ScriptedGpus, "a tool that rejects only the sampler's fields is not a fault") {
  cards[0].outage = gpl::DeviceOutage::unknown;
  start(R"(case "$*" in *power.draw*) echo KeyError; exit 1;; esac; echo GPU-0)");
  CHECK(eventually([&] { return sampler->latest().faults.empty(); }));
}

TEST_CASE_FIXTURE(ScriptedGpus, "the processes of a card that is in use are listed") {
  cards[0].memory_bytes = std::uint64_t{16} << 30U;
  set_case(R"({"gpus": [{"uuid": "GPU-0", "memory.used": 2000, "processes": [{"pid": 7, "mem": 1}]},
                        {"uuid": "GPU-1"}]})");
  start_fake();
  REQUIRE(eventually([&] { return !sampler->latest().processes["cuda:0"].empty(); }));
  CHECK(sampler->latest().processes["cuda:0"].at(0).pid == 7);
}

}  // TEST_SUITE("gpu sampler")
