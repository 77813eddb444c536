#include "peer/clients/status/listing.h"

#include <doctest/doctest.h>

#include <optional>
#include <string>
#include <vector>

TEST_SUITE("health") {

using gpl::PeerOffer;
using gpl::peer::device_rows;
using gpl::peer::keeper_row;
using gpl::peer::log_row;
using gpl::peer::memory_row;
using gpl::wire::HealthRow;
using Level = gpl::wire::HealthRow::Level;

namespace {

constexpr std::uint64_t gib = std::uint64_t{1} << 30;

gpl::Accelerator card(int index, bool usable, std::vector<std::string> problems = {}) {
  gpl::Accelerator made;
  made.id = "cuda:" + std::to_string(index);
  made.index = index;
  made.usable = usable;
  made.problems = std::move(problems);
  return made;
}

}  // namespace

TEST_CASE("a keeper that is not connected is a failure") {
  CHECK(keeper_row(std::nullopt).level == Level::fail);
  CHECK(keeper_row("0.5.0") == HealthRow{Level::ok, "keeper", "connected, version 0.5.0"});
}

TEST_CASE("a log that takes no more says why") {
  CHECK(log_row("/state/log", "") == HealthRow{Level::ok, "log", "/state/log"});
  const HealthRow row = log_row("/state/log", "no space");
  CHECK(row.level == Level::fail);
  CHECK(row.text.starts_with("cannot write to /state/log: no space"));
}

TEST_CASE("devices that all work take one row") {
  PeerOffer offer;
  CHECK(device_rows(offer) == std::vector<HealthRow>{{Level::ok, "devices", "none found"}});
  offer.accelerators = {card(0, true), card(1, true)};
  CHECK(device_rows(offer) == std::vector<HealthRow>{{Level::ok, "devices", "2 usable"}});
}

TEST_CASE("each unusable device has a row, with the mend where one is known") {
  PeerOffer offer;
  offer.accelerators = {card(0, true), card(1, false, {"GPU requires reset", "hot"}),
                        card(2, false)};
  CHECK(device_rows(offer) ==
        std::vector<HealthRow>{
            {Level::warn, "cuda:1",
             "unusable: GPU requires reset; hot. Run 'nvidia-smi --gpu-reset', or reboot"},
            {Level::warn, "cuda:2", "unusable: the driver gives no reason"}});
}

TEST_CASE("each withdrawn card has a row that says how it returns") {
  PeerOffer offer;
  offer.accelerators = {card(0, true), card(1, false, {"hot"})};
  offer.accelerators[0].drained = true;
  offer.accelerators[1].outage = gpl::DeviceOutage::faulty;
  CHECK(device_rows(offer) ==
        std::vector<HealthRow>{
            {Level::warn, "cuda:0", "drained. To use it again, run 'gpl peers resume cuda:0'"},
            {Level::warn, "cuda:1",
             "faulty: hot. It gets jobs again when the driver reports it as healthy"}});
}

TEST_CASE("a driver that does not match its library is a failure with the mend") {
  PeerOffer offer;
  offer.problems = {
      {"nvidia-smi", 18, "Failed to initialize NVML: Driver/library version mismatch"}};
  const auto rows = device_rows(offer);
  REQUIRE(!rows.empty());
  CHECK(rows[0] == HealthRow{Level::fail, "nvidia-smi",
                             "Failed to initialize NVML: Driver/library version mismatch (exit "
                             "18). Reboot, or reload the driver"});
}

TEST_CASE("another probe's problem is a warning, as it came") {
  PeerOffer offer;
  offer.problems = {{"offer", std::nullopt, "1 of 2 devices are left out"},
                    {"nvidia-smi", 0, "odd"}};
  const auto rows = device_rows(offer);
  REQUIRE(rows.size() == 3);
  CHECK(rows[0] == HealthRow{Level::warn, "offer", "1 of 2 devices are left out"});
  CHECK(rows[1] == HealthRow{Level::warn, "nvidia-smi", "odd"});
}

TEST_CASE("memory is told as lent of what there is") {
  PeerOffer offer;
  gpl::peer::Lending lending;
  CHECK(memory_row(offer, lending).level == Level::warn);
  lending.memory_bytes = 4 * gib;
  CHECK(memory_row(offer, lending) == HealthRow{Level::ok, "memory", "4.0 GiB offered"});
  offer.host.memory_bytes = 8 * gib;
  CHECK(memory_row(offer, lending) == HealthRow{Level::ok, "memory", "4.0 GiB of 8.0 GiB offered"});
  CHECK(memory_row(offer, {}) == HealthRow{Level::ok, "memory", "all of 8.0 GiB offered"});
  lending.memory_bytes = 9 * gib;
  CHECK(memory_row(offer, lending).level == Level::warn);
}

}  // TEST_SUITE("health")
