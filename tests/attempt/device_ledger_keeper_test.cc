// A keeper's attempts and devices that others on the machine may have.
#include <doctest/doctest.h>

#include <string>
#include <utility>
#include <vector>

#include "gpl/attempt/device_ledger.h"
#include "keeper_scene.h"

TEST_SUITE("keeper device") {

using namespace gpl;
using gpl::attempt::DeviceLedger;
namespace from = gpl::wire::from_keeper;

namespace {

Accelerator card() {
  Accelerator card;
  card.id = "cuda:0";
  card.kind = AcceleratorKind::cuda;
  card.vendor = "nvidia";
  card.uuid = "GPU-1";
  card.memory_bytes = 1000;
  card.usable = true;
  return card;
}

DeviceHold held_by(const std::string& holder) {
  DeviceHold hold;
  hold.holder = holder;
  return hold;
}

const DeviceChoice choice{AcceleratorKind::cuda, 0, ""};

}  // namespace

TEST_CASE("a device that somebody else holds is waited for, and held for the attempt's life") {
  KeeperScene scene;
  scene.offer.accelerators = {card()};
  scene.start_keeper();  // before a lock is taken, of which a fork would have a part
  scene.connect();
  const auto ledger = DeviceLedger::open(scene.options.lock_folders);
  REQUIRE(ledger.ok());
  auto held = ledger.value().take({{choice}, {}, {}}, {card()}, held_by("an embedded run"), {});
  REQUIRE(held.ok());
  auto order =
      scene.order_of(1, "echo $CUDA_VISIBLE_DEVICES; while [ ! -e go ]; do sleep 0.02; done");
  order.allocation.devices = {{choice, std::nullopt}};
  scene.order(order);
  scene.start(2, "sleep 0.3");  // so long the first looks again and again
  CHECK(scene.outcome(2) == Outcome{Exited{0}});
  CHECK(scene.find<from::Running>(scene.fence(1)) == nullptr);
  held.value().clear();
  CHECK(scene.runs(1));
  const auto holds = ledger.value().holds({card()});
  REQUIRE(holds.size() == 1);
  CHECK(holds.front().holder == "job 1");
  const gpl::posix::Fd go(
      ::open((scene.work_path(1) + "/go").c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  CHECK(scene.outcome(1) == Outcome{Exited{0}});
  CHECK(scene.output(1) == "0\n");
  CHECK(eventually([&] { return ledger.value().holds({card()}).empty(); }));
}

TEST_CASE("a card without a UUID, or that has become unusable, is waited for while it is held") {
  KeeperScene scene;
  Accelerator first = card();
  first.id = "rocm:0";
  first.kind = AcceleratorKind::rocm;
  first.vendor = "amd";
  first.uuid = "";
  Accelerator second = first;
  second.id = "rocm:1";
  second.index = 1;
  SUBCASE("known by its number alone") {}
  SUBCASE("unusable") { second.usable = false; }
  scene.offer.accelerators = {first, second};
  scene.start_keeper();  // before a lock is taken, of which a fork would have a part
  scene.connect();
  const auto ledger = DeviceLedger::open(scene.options.lock_folders);
  REQUIRE(ledger.ok());
  const DeviceChoice held_one{AcceleratorKind::rocm, 1, ""};
  const auto held =
      ledger.value().take({{held_one}, {}, {}}, {second}, held_by("an embedded run"), {});
  REQUIRE(held.ok());
  auto order = scene.order_of(1, "true");
  order.allocation.devices = {{held_one, std::nullopt}};
  scene.order(order);
  scene.start(2, "sleep 0.3");  // so long the first looks again and again
  CHECK(scene.outcome(2) == Outcome{Exited{0}});
  CHECK(scene.find<from::Running>(scene.fence(1)) == nullptr);
  CHECK_FALSE(scene.ended.contains(scene.fence(1)));
}

TEST_CASE("two share a card as far as its memory goes") {
  KeeperScene scene;
  scene.offer.accelerators = {card()};
  scene.start_keeper();  // before a lock is taken, of which a fork would have a part
  scene.connect();
  for (std::uint64_t i = 1; i <= 3; ++i) {
    auto order = scene.order_of(i, "sleep 1000");
    order.allocation.devices = {{choice, 400}};
    scene.order(order);
  }
  REQUIRE(scene.runs(1));
  REQUIRE(scene.runs(2));
  scene.start(4, "sleep 0.3");
  CHECK(scene.outcome(4) == Outcome{Exited{0}});
  CHECK(scene.find<from::Running>(scene.fence(3)) == nullptr);
  scene.end(1);
  CHECK(scene.outcome(1) == Outcome{Cancelled{15}});
  CHECK(scene.runs(3));
}

TEST_CASE("two share a slice as far as the slice's memory goes, not the card's") {
  KeeperScene scene;
  Accelerator cut = card();
  cut.partitions = {{"MIG-a", "1g.5gb", 500, 1}, {"MIG-b", "1g.5gb", 500, 2}};
  scene.offer.accelerators = {cut};
  scene.start_keeper();
  scene.connect();
  const auto share = [&](std::uint64_t number, const std::string& slice) {
    auto order = scene.order_of(number, "sleep 1000");
    order.allocation.devices = {{{AcceleratorKind::cuda, 0, slice}, 400}};
    scene.order(order);
  };
  share(1, "MIG-a");
  REQUIRE(scene.runs(1));
  share(2, "MIG-a");
  share(3, "MIG-b");
  CHECK(scene.runs(3));
  CHECK(scene.find<from::Running>(scene.fence(2)) == nullptr);
  scene.end(1);
  CHECK(scene.runs(2));
}

TEST_CASE("an attempt that waits for its device can be cancelled") {
  KeeperScene scene;
  scene.offer.accelerators = {card()};
  scene.start_keeper();  // before a lock is taken, of which a fork would have a part
  scene.connect();
  const auto ledger = DeviceLedger::open(scene.options.lock_folders);
  REQUIRE(ledger.ok());
  const auto held =
      ledger.value().take({{choice}, {}, {}}, {card()}, held_by("an embedded run"), {});
  REQUIRE(held.ok());
  auto order = scene.order_of(1, "true");
  order.allocation.devices = {{choice, std::nullopt}};
  scene.order(order);
  REQUIRE(eventually([&] { return ::access(scene.attempt_path(1).c_str(), F_OK) == 0; }));
  scene.end(1);
  CHECK(scene.outcome(1) == Outcome{Cancelled{0}});
  CHECK(scene.find<from::Running>(scene.fence(1)) == nullptr);
}

TEST_CASE("an attempt whose device somebody else has for long is given back") {
  KeeperScene scene;
  scene.offer.accelerators = {card()};
  scene.options.device_patience = milliseconds(300);
  scene.start_keeper();  // before a lock is taken, of which a fork would have a part
  scene.connect();
  const auto ledger = DeviceLedger::open(scene.options.lock_folders);
  REQUIRE(ledger.ok());
  const auto held =
      ledger.value().take({{choice}, {}, {}}, {card()}, held_by("an embedded run"), {});
  REQUIRE(held.ok());
  auto order = scene.order_of(1, "true");
  order.allocation.devices = {{choice, std::nullopt}};
  scene.order(order);
  const Outcome outcome = scene.outcome(1);
  const auto* failed = std::get_if<FailedToStart>(&outcome);
  REQUIRE(failed != nullptr);
  CHECK(failed->errno_value == EBUSY);
  CHECK(failed->message.find("an embedded run") != std::string::npos);
}

TEST_CASE("a prepared task follows the withdrawal of a card") {
  KeeperScene scene;
  Accelerator second = card();
  second.id = "cuda:1";
  second.index = 1;
  second.uuid = "GPU-2";
  scene.offer.accelerators = {card(), second};
  scene.start_keeper();
  scene.connect();
  auto order = scene.order_of(1, "echo $CUDA_VISIBLE_DEVICES; while [ ! -e " + scene.state() +
                                     "/go ]; do sleep 0.02; done");
  order.description.requirement.gpus = 1;
  order.allocation.devices = {{{AcceleratorKind::cuda, 1, ""}, std::nullopt}};
  gpl::Fence next = order.fence;
  next.task = gpl::TaskId{1};
  scene.order(order, {next.task});
  REQUIRE(scene.runs(1));

  bool is_own_card = false;
  SUBCASE("its own card: it is refused for now") { is_own_card = true; }
  SUBCASE("the card before its own: it gets a UUID instead of an index") {}
  Accelerator& lost = scene.offer.accelerators[is_own_card ? 1 : 0];
  lost.usable = false;
  lost.outage = gpl::DeviceOutage::faulty;
  scene.send(gpl::wire::to_keeper::OfferChanged{scene.offer});
  scene.start(2, "true");  // its end shows that the keeper has the new offer
  CHECK(scene.outcome(2) == Outcome{Exited{0}});
  const gpl::posix::Fd go(
      ::open((scene.state() + "/go").c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  REQUIRE(scene.until([&] { return scene.ended.contains(next); }));

  const Outcome& outcome = scene.ended.at(next).outcome;
  if (is_own_card) {
    const auto* failed = std::get_if<gpl::FailedToStart>(&outcome);
    REQUIRE(failed != nullptr);
    CHECK(failed->errno_value != 0);
  } else {
    CHECK(outcome == Outcome{Exited{0}});
    CHECK(scene.output(next) == "GPU-2\n");
  }
}

}  // TEST_SUITE("keeper device")
