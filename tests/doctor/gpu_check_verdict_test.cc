#include "doctor/gpu_check_verdict.h"

#include <doctest/doctest.h>

namespace gpl::doctor {

TEST_SUITE("GPU check verdicts") {
namespace {

using VerdictStatus = GpuCheck::Status;

PeerView machine_with_cards(int count, AcceleratorKind kind = AcceleratorKind::cuda) {
  PeerView machine;
  for (int index = 0; index < count; ++index) {
    Accelerator& card = machine.accelerators.emplace_back();
    card.kind = kind;
    card.index = index;
    card.id = device_id(kind, index);
    card.uuid = "GPU-AB" + std::to_string(index);
    card.pci = "00000000:C" + std::to_string(index) + ":00.0";
    card.memory_bytes = 100;
    card.usable = true;
  }
  return machine;
}

probe::FrameworkProbeAnswer runtime_seeing(const std::vector<std::string>& uuids) {
  probe::FrameworkProbeAnswer answer;
  answer.version = "12.4";
  for (const std::string& uuid : uuids)
    answer.devices.push_back({AcceleratorKind::cuda, "", std::nullopt, uuid});
  return answer;
}

TEST_CASE("cards that are held, busy, drained or faulty are left alone") {
  PeerView machine = machine_with_cards(6);
  machine.holds.emplace_back().index = 0;
  machine.accelerators[1].memory_used_bytes = 51;
  machine.accelerators[2].outside_bytes = std::optional<std::uint64_t>(51);
  machine.accelerators[3].drained = true;
  machine.accelerators[4].outage = DeviceOutage::faulty;
  machine.accelerators[5].memory_used_bytes = 50;
  for (const CheckedCard& card : list_checked_cards(machine))
    CHECK(card.obstacle.has_value() == (card.id != "cuda:5"));
}

TEST_CASE("each MIG slice is checked by itself") {
  PeerView machine = machine_with_cards(1);
  machine.accelerators[0].partitions.emplace_back().uuid = "MIG-a";
  machine.accelerators[0].partitions.emplace_back().uuid = "MIG-b";
  machine.holds.emplace_back().slice = "MIG-a";
  const std::vector<CheckedCard> cards = list_checked_cards(machine);
  REQUIRE(cards.size() == 2);
  CHECK(cards[0].obstacle.has_value());
  CHECK_FALSE(cards[1].obstacle.has_value());
  CHECK(judge_identity({cards[1]}, runtime_seeing({"b"})).status == VerdictStatus::passed);
  CHECK(judge_identity({cards[1]}, runtime_seeing({"a"})).status == VerdictStatus::failed);
}

TEST_CASE("the runtime must see exactly the assigned cards") {
  const std::vector<CheckedCard> cards = list_checked_cards(machine_with_cards(2));
  CHECK(judge_identity(cards, runtime_seeing({"ab1", "ab0"})).status == VerdictStatus::passed);
  CHECK(judge_identity(cards, runtime_seeing({"ab0", "ab0"})).status == VerdictStatus::failed);
  CHECK(judge_identity(cards, runtime_seeing({})).status == VerdictStatus::failed);
  CHECK(judge_identity({cards[0]}, runtime_seeing({"ab0", "ab1"})).status == VerdictStatus::failed);
  CHECK(judge_identity(cards, {}).status == VerdictStatus::not_checked);
}

TEST_CASE("a card without a UUID is identified by its PCI address") {
  const auto cards = list_checked_cards(machine_with_cards(1, AcceleratorKind::rocm));
  probe::FrameworkProbeAnswer answer = runtime_seeing({""});
  CHECK(judge_identity(cards, answer).status == VerdictStatus::not_checked);
  answer.devices[0].pci = "0000:c0:00.0";
  CHECK(judge_identity(cards, answer).status == VerdictStatus::passed);
  answer.devices[0].pci = "0000:c1:00.0";
  CHECK(judge_identity(cards, answer).status == VerdictStatus::failed);
}

TEST_CASE("a computation on the CPU never passes") {
  const std::vector<CheckedCard> cards = list_checked_cards(machine_with_cards(1));
  probe::FrameworkProbeAnswer answer = runtime_seeing({});
  answer.has_computed = true;
  FrameworkBuild build;
  CHECK(judge_computation(cards, build, answer).status == VerdictStatus::not_checked);
  build.backends = {AcceleratorKind::cuda};
  CHECK(judge_computation(cards, build, answer).status == VerdictStatus::failed);
  answer.devices.emplace_back();
  CHECK(judge_computation(cards, build, answer).status == VerdictStatus::passed);
}

}  // namespace
}  // TEST_SUITE("GPU check verdicts")

}  // namespace gpl::doctor
