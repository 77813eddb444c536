#include "probe/devices/reading_store.h"

#include <doctest/doctest.h>

TEST_SUITE("reading store") {

using gpl::probe::ReadingStore;

TEST_CASE("a stale reading is replaced by a problem") {
  ReadingStore store({}, gpl::seconds(10), {});
  store.record("rocm:0", {5}, {0});
  store.record("cuda:0", {5}, {1});
  CHECK(store.latest({10'000}).by_device.size() == 2);
  CHECK(store.latest({10'001}).by_device.size() == 1);
  CHECK(store.latest({10'001}).problem == "rocm:0: the driver has not responded for over 10s");
}

TEST_CASE("a card that never responds becomes a problem after the maximum age") {
  const ReadingStore store(std::vector<gpl::Accelerator>(1), gpl::seconds(10), {});
  CHECK(store.latest({10'000}).problem.empty());
  CHECK_FALSE(store.latest({10'001}).problem.empty());
}

TEST_CASE("cards without any value share one problem") {
  ReadingStore store({}, gpl::seconds(10), {});
  for (const char* device : {"cuda:0", "cuda:1"}) store.record(device, {}, {});
  CHECK(store.latest({}).by_device.empty());
  CHECK(store.latest({}).problem == "cuda:0, cuda:1: the driver reports no measurements");
}

TEST_CASE("a card is unavailable after its deadline") {
  ReadingStore store({}, gpl::seconds(10), {});
  store.set_deadline("cuda:0", {5});
  CHECK(store.latest({5}).faults.empty());
  CHECK(store.latest({6}).faults.at("cuda:0").outage == gpl::DeviceOutage::unknown);
}

TEST_CASE("a card keeps the outage that it was given with until it is cleared") {
  gpl::Accelerator card;
  card.outage = gpl::DeviceOutage::faulty;
  card.problems = {"GPU is lost"};
  ReadingStore store({card}, gpl::seconds(10), {});
  CHECK(store.latest({}).faults.at(card.id).reason == "GPU is lost");
  store.set_fault(card.id, std::nullopt);
  CHECK(store.latest({}).faults.empty());
}

}  // TEST_SUITE("reading store")
