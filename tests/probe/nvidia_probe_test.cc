#include "probe/devices/nvidia_probe.h"

#include <doctest/doctest.h>

#include <cerrno>
#include <string>
#include <vector>

TEST_SUITE("nvidia probe") {

using gpl::Accelerator;
using gpl::ProbeProblem;
using gpl::probe::DeviceFindings;
using gpl::probe::ProbeAnswer;
using Words = std::vector<std::string>;
using Ending = ProbeAnswer::Ending;

namespace {

ProbeAnswer exited(int status, std::string out, std::string err = "") {
  return {Ending::exited, status, std::move(out), std::move(err)};
}

std::string row(int index, const std::string& mig = "Disabled", const std::string& name = "A30") {
  const std::string number = std::to_string(index);
  return number + ", GPU-" + number + ", 00000000:0" + number + ":00.0, 550.54, 24576, 0, 8.0, " +
         mig + ", P0, 31, 0, Default, None, Disabled, N/A, N/A, NVIDIA " + name + "\n";
}

/// Whether the run asks for cards, and for which one alone ("" all).
bool asks_cards(const Words& words, const std::string& alone = "") {
  if (!words.front().starts_with("--query-gpu=")) return false;
  return alone.empty() ? words.size() == 2 : words.size() == 4 && words[3] == alone;
}

const Words list = {"-L"};
const std::string bad_handle =
    "Unable to determine the device handle for GPU0000:01:00.0: Unknown Error";

/// What was found, and what had been asked for, time after time.
struct Probed {
  DeviceFindings found;
  std::vector<std::vector<Words>> asked;
};

/// With a tool that gives these answers. It has to be asked for all of them, and for no more.
Probed probed(const std::vector<std::vector<ProbeAnswer>>& answers,
              const gpl::probe::NvidiaPlan& plan = {}) {
  Probed probed;
  probed.found = gpl::probe::ask_nvidia(
      [&](const std::vector<Words>& runs) {
        REQUIRE(probed.asked.size() < answers.size());
        probed.asked.push_back(runs);
        REQUIRE(answers[probed.asked.size() - 1].size() == runs.size());
        return answers[probed.asked.size() - 1];
      },
      plan);
  CHECK(probed.asked.size() == answers.size());
  return probed;
}

std::vector<std::string> ids(const DeviceFindings& found) {
  std::vector<std::string> ids;
  for (const Accelerator& card : found.accelerators) ids.push_back(card.id);
  return ids;
}

}  // namespace

TEST_CASE("healthy cards take one run") {
  const Probed all = probed({{exited(0, row(0) + row(1))}});
  CHECK(asks_cards(all.asked[0][0]));
  CHECK(all.asked[0][0][0].ends_with(",name"));
  CHECK(ids(all.found) == std::vector<std::string>{"cuda:0", "cuda:1"});
  CHECK(all.found.problems.empty());
}

TEST_CASE("a field that the tool does not know is left out, once each, without a problem") {
  const auto unknown = [](const std::string& field) {
    return exited(2, "Field \"" + field + "\" is not a valid field to query.\n\n");
  };
  const Probed all = probed({{unknown("compute_cap")},
                             {unknown("pstate")},
                             {exited(0,
                                     "0, GPU-0, 00000000:00:00.0, 470.82, 16160, 3, [N/A], 31, 0, "
                                     "Default, Disabled, V100\n")}});
  const auto asks_for = [&](std::size_t time, const std::string& field) {
    return all.asked[time][0][0].find(field) != std::string::npos;
  };
  CHECK(asks_for(0, "compute_cap"));
  CHECK_FALSE(asks_for(1, "compute_cap"));
  CHECK_FALSE(asks_for(1, "gpu_recovery_action"));
  CHECK(asks_for(1, "pstate"));
  CHECK_FALSE(asks_for(2, "pstate"));
  CHECK(all.found.problems.empty());
  REQUIRE(all.found.accelerators.size() == 1);
  CHECK(all.found.accelerators[0].name == "V100");
}

TEST_CASE("a tool that calls everything unknown does not go on for ever") {
  int runs = 0;
  const DeviceFindings found = gpl::probe::ask_nvidia([&](const std::vector<Words>& asked) {
    REQUIRE(++runs < 100);
    const std::string& words = asked[0][0];
    const std::size_t begin = words.find('=') + 1;
    const std::string field = words.substr(begin, words.find(',') - begin);
    return std::vector{exited(2, "Field \"" + field + "\" is not a valid field to query.\n")};
  });
  CHECK(found.accelerators.empty());
  CHECK_FALSE(found.problems.empty());
}

TEST_CASE("one bad card does not hide the others, and shows in its own place") {
  const Probed all = probed({{exited(255, bad_handle + "\n")},
                             {exited(0, "GPU 0: NVIDIA A30 (UUID: GPU-0)\n" + bad_handle +
                                            "\nGPU 2: NVIDIA A30 (UUID: GPU-2)\n")},
                             {exited(0, row(0)), exited(0, row(2))}});
  CHECK(all.asked[1] == std::vector<Words>{list});
  CHECK(asks_cards(all.asked[2][0], "GPU-0"));
  CHECK(asks_cards(all.asked[2][1], "GPU-2"));
  CHECK(ids(all.found) == std::vector<std::string>{"cuda:0", "cuda:1", "cuda:2"});
  const Accelerator& bad = all.found.accelerators[1];
  CHECK_FALSE(bad.usable);
  CHECK(bad.driver == "550.54");
  CHECK(bad.pci == "0000:01:00.0");
  CHECK(bad.problems == std::vector<std::string>{bad_handle});
  CHECK(all.found.accelerators[2].usable);
  CHECK(all.found.problems == std::vector<ProbeProblem>{{"nvidia-smi", 255, bad_handle}});
}

TEST_CASE("a lost card that -L still lists shows when it is asked alone") {
  const DeviceFindings found =
      probed({{exited(15, bad_handle + "\n")},
              {exited(0, "GPU 0: A30 (UUID: GPU-0)\nGPU 1: A30 (UUID: GPU-1)\n")},
              {exited(0, row(0)), exited(15, bad_handle + "\n")}})
          .found;
  REQUIRE(found.accelerators.size() == 2);
  CHECK(found.accelerators[1].uuid == "GPU-1");
  CHECK(found.accelerators[1].name == "A30");
  CHECK_FALSE(found.accelerators[1].usable);
}

TEST_CASE("where -L fails or stops at the bad card, the cards are asked by number") {
  for (const std::string said : {"broken\n", "GPU 0: A30 (UUID: GPU-0)\n", ""}) {
    const Probed all = probed({{exited(255, bad_handle + "\n")},
                               {exited(255, said + bad_handle + "\n")},
                               {exited(0, row(0))},
                               {exited(255, bad_handle + "\n")},
                               {exited(0, row(2))},
                               {exited(6, "No devices were found\n")}});
    for (std::size_t i = 0; i < 4; ++i) CHECK(asks_cards(all.asked[2 + i][0], std::to_string(i)));
    CHECK(ids(all.found) == std::vector<std::string>{"cuda:0", "cuda:1", "cuda:2"});
    CHECK_FALSE(all.found.accelerators[1].usable);
  }
}

TEST_CASE("a driver that is not there is one problem, with the tool's exit status") {
  for (const auto& [status, text] :
       std::vector<std::pair<int, std::string>>{{9, "NVIDIA-SMI has failed because"},
                                                {18, "Failed to initialize NVML: mismatch"},
                                                {6, "No devices were found"},
                                                {12, "libnvidia-ml.so not found"}}) {
    const DeviceFindings found = probed({{exited(status, text + "\n\n")}}).found;
    CHECK(found.accelerators.empty());
    CHECK(found.problems == std::vector<ProbeProblem>{{"nvidia-smi", status, text}});
  }
}

TEST_CASE("the same failure of -L is not told twice") {
  const ProbeAnswer failure = exited(255, "Unknown Error\n");
  CHECK(probed({{failure}, {failure}}).found.problems.size() == 1);
}

TEST_CASE("good data with a bad exit status stays, with the warning") {
  const std::string warning = "WARNING: infoROM is corrupted at gpu 0000:0B:00.0";
  const DeviceFindings found = probed({{exited(14, row(0) + warning + "\n")}}).found;
  CHECK(found.accelerators.at(0).usable);
  CHECK(found.problems == std::vector<ProbeProblem>{{"nvidia-smi", 14, warning}});
}

TEST_CASE("an error on stderr is told too") {
  const std::string text = "nvidia-smi: cannot open shared object file";
  const ProbeAnswer failure = exited(127, "", text + "\n");
  CHECK(probed({{failure}, {failure}}).found.problems ==
        std::vector<ProbeProblem>{{"nvidia-smi", 127, text}});
}

TEST_CASE("a tool that timed out is not run again") {
  CHECK(probed({{{Ending::timed_out, 0, "", ""}}}).found.problems ==
        std::vector<ProbeProblem>{{"nvidia-smi", std::nullopt, "timed out"}});
}

TEST_CASE("the cards that were told before the deadline stay") {
  const DeviceFindings found = probed({{{Ending::timed_out, 0, row(0, "Enabled"), ""}}}).found;
  CHECK(found.accelerators.size() == 1);
  CHECK(found.problems.size() == 1);
}

TEST_CASE("a card that hangs when it is asked alone is a bad card") {
  const DeviceFindings found =
      probed({{exited(255, bad_handle + "\n")},
              {exited(0, "GPU 0: A30 (UUID: GPU-0)\nGPU 1: A30 (UUID: GPU-1)\n")},
              {exited(0, row(0)), {Ending::timed_out, 0, "", ""}}})
          .found;
  REQUIRE(found.accelerators.size() == 2);
  CHECK(found.accelerators[1].problems == std::vector<std::string>{"timed out"});
}

TEST_CASE("MIG slices are joined from -L and the XML, by their order") {
  const Probed all = probed(
      {{exited(0, row(0, "Enabled") + row(1))},
       {exited(0,
               "GPU 0: A30 (UUID: GPU-0)\n  MIG 1g.6gb  Device  0: (UUID: MIG-a)\n"
               "  MIG 2g.12gb  Device  1: (UUID: MIG-b)\nGPU 1: A30 (UUID: GPU-1)\n")},
       {exited(0,
               "<nvidia_smi_log><gpu id='00000000:00:00.0'><mig_devices><mig_device>"
               "<gpu_instance_id>3</gpu_instance_id><fb_memory_usage><total>6000 MiB</total>"
               "</fb_memory_usage></mig_device><mig_device><gpu_instance_id>2</gpu_instance_id>"
               "</mig_device></mig_devices><uuid>GPU-0</uuid></gpu></nvidia_smi_log>")}});
  CHECK(all.asked[1] == std::vector<Words>{list});
  CHECK(all.asked[2] == std::vector<Words>{{"-q", "-x", "-i", "GPU-0"}});
  CHECK(all.found.problems.empty());
  CHECK(all.found.accelerators[0].partitions ==
        std::vector<gpl::Partition>{{"MIG-a", "1g.6gb", std::uint64_t{6000} << 20, 3},
                                    {"MIG-b", "2g.12gb", std::nullopt, 2}});
  CHECK(all.found.accelerators[0].usable);
  CHECK(all.found.accelerators[1].partitions.empty());
}

TEST_CASE("slices without the XML, or of which it tells another number, keep UUID and profile") {
  const std::string slice =
      "<mig_device><gpu_instance_id>1</gpu_instance_id><fb_memory_usage><total>6000 MiB</total>"
      "</fb_memory_usage></mig_device>";
  const std::string before = "<nvidia_smi_log><gpu id='a'><mig_devices>";
  const std::string after = "</mig_devices><uuid>GPU-0</uuid></gpu>";
  for (const std::string& xml : {std::string(), before + after, before + slice + slice + after}) {
    const DeviceFindings found =
        probed({{exited(0, row(0, "Enabled"))},
                {exited(0, "GPU 0: A30 (UUID: GPU-0)\n  MIG 1g.6gb Device  0: (UUID: MIG-a)\n")},
                {exited(3, xml)}})
            .found;
    CHECK(found.accelerators[0].partitions ==
          std::vector<gpl::Partition>{{"MIG-a", "1g.6gb", std::nullopt, std::nullopt}});
    CHECK(found.problems.size() == 1);
  }
}

TEST_CASE("a card in MIG mode without a slice is not usable; a virtual GPU on a slice is") {
  for (const bool is_virtual : {false, true}) {
    const DeviceFindings found =
        probed({{exited(0, row(0, "Enabled", is_virtual ? "A100D-1-20C" : "A100-SXM4-40GB"))},
                {exited(0, "GPU 0: A100 (UUID: GPU-0)\n")}})
            .found;
    REQUIRE(found.accelerators.size() == 1);
    CHECK(found.accelerators[0].mig_mode == true);
    CHECK(found.accelerators[0].usable == is_virtual);
    CHECK(found.accelerators[0].problems.empty() == is_virtual);
  }
}

TEST_CASE("a row without an index has the index of its place") {
  std::string lost = "[GPU is lost]";
  for (int i = 0; i < 16; ++i) lost += ", [GPU is lost]";
  const DeviceFindings found = probed({{exited(0, row(0) + lost + "\n" + row(2))}}).found;
  CHECK(ids(found) == std::vector<std::string>{"cuda:0", "cuda:1", "cuda:2"});
  CHECK(found.accelerators[1].driver == "550.54");
}

TEST_CASE("how a tool ended without an answer is told in words") {
  const std::vector<std::pair<ProbeAnswer, std::string>> cases = {
      {{Ending::signalled, 11, "", ""}, "killed by signal 11"},
      {{Ending::not_started, ENOEXEC, "", ""}, "cannot be run: Exec format error"},
      {{Ending::too_much_output, 0, "", ""}, "printed more than 4 MiB and was stopped"},
  };
  for (const auto& [answer, words] : cases) {
    CHECK(probed({{answer}}).found.problems ==
          std::vector<ProbeProblem>{{"nvidia-smi", std::nullopt, words}});
  }
}

TEST_CASE("the topology is read beside the first query or after it, and may fail") {
  using Topology = gpl::probe::NvidiaPlan::Topology;
  const ProbeAnswer cards = exited(0, row(0) + row(1));
  const ProbeAnswer matrix = exited(0, "\tGPU0\tGPU1\nGPU0\t X \tNV2\nGPU1\tNV2\t X \n");
  const std::vector<std::uint32_t> links = {7, 0};
  CHECK(*probed({{cards, matrix}}, {Topology::at_once}).found.accelerators.at(1).links == links);
  CHECK(*probed({{cards}, {matrix}}, {Topology::afterwards}).found.accelerators.at(1).links ==
        links);
  CHECK(probed({{exited(0, row(0))}}, {Topology::afterwards})
            .found.accelerators.at(0)
            .links->empty());
  const DeviceFindings found =
      probed({{cards, {Ending::timed_out, 0, "", ""}}}, {Topology::at_once}).found;
  CHECK(found.accelerators.at(1).links->empty());
  CHECK(found.problems.empty());
}

}  // TEST_SUITE("nvidia probe")
