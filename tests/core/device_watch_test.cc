#include "gpl/core/device_watch.h"

#include <doctest/doctest.h>

#include <cstdint>

TEST_SUITE("device_watch") {

using namespace gpl;

namespace {

/// A card of 1000 bytes that is sampled every two seconds.
struct WatchedCard {
  Accelerator card;
  DeviceWatch watch;
  Moment now{1'000'000};

  WatchedCard() {
    card.id = "cuda:0";
    card.memory_bytes = 1000;
    card.usable = true;
    sample(0);
  }
  bool sample(std::uint64_t used, std::uint64_t foreign = 0) {
    now = now + seconds(2);
    return watch.observe(card, {now, DeviceOutage::none, "", used, foreign});
  }
  bool fail(const std::string& reason) {
    now = now + seconds(2);
    return watch.observe(card, {now, DeviceOutage::faulty, reason});
  }
  Accelerator published() const {
    Accelerator copy = card;
    watch.publish(copy);
    return copy;
  }
};

}  // namespace

TEST_CASE_FIXTURE(WatchedCard, "a card is busy at once, and free after two samples") {
  CHECK(sample(900));
  CHECK(is_busy(published()));
  CHECK_FALSE(sample(0));
  CHECK(sample(0));
  CHECK(*published().outside_bytes == std::uint64_t{0});
}

TEST_CASE_FIXTURE(WatchedCard, "small changes are not published") {
  CHECK_FALSE(sample(20));
  CHECK_FALSE(sample(5));
}

TEST_CASE_FIXTURE(WatchedCard, "the memory of a job is not outside use, even just after its end") {
  watch.note_use(card.id, now + milliseconds(1500));
  CHECK_FALSE(sample(900));
  CHECK_FALSE(sample(0));
  CHECK_FALSE(is_busy(published()));
}

TEST_CASE_FIXTURE(WatchedCard, "a foreign process counts while a job holds the card") {
  watch.note_use(card.id, now + seconds(2));
  CHECK(sample(900, 600));
  CHECK(*published().outside_bytes == std::uint64_t{600});
}

TEST_CASE_FIXTURE(WatchedCard, "a card that stays full under very short jobs is presumed busy") {
  const auto churn = [&](int jobs) {
    for (int job = 0; job < jobs; ++job) watch.note_turnover(card.id);
    watch.note_use(card.id, now + seconds(2));
    sample(900);
    return is_busy(published());
  };
  SUBCASE("until it turns out to be empty without them") {
    CHECK_FALSE(churn(5));
    CHECK(churn(5));
    sample(0);
    sample(0);
    for (int round = 0; round < 5; ++round) CHECK_FALSE(churn(5));
  }
  SUBCASE("but not under longer jobs") {
    for (int round = 0; round < 5; ++round) CHECK_FALSE(churn(1));
  }
  SUBCASE("and not if the driver names processes") {
    watch.observe(card, {now, DeviceOutage::none, "", 0, 0, true});
    for (int round = 0; round < 5; ++round) CHECK_FALSE(churn(5));
  }
}

TEST_CASE_FIXTURE(WatchedCard, "a fault is published once, and the card returns by itself") {
  CHECK(fail("GPU is lost"));
  CHECK_FALSE(fail("another message"));
  CHECK_FALSE(published().usable);
  CHECK(published().problems == std::vector<std::string>{"GPU is lost"});
  CHECK_FALSE(sample(0));
  CHECK(sample(0));
  CHECK(published().usable);
  CHECK_FALSE(is_withdrawn(published()));
}

TEST_CASE_FIXTURE(WatchedCard, "a card that keeps failing stays withdrawn") {
  int changes = 0;
  for (int round = 0; round < 75; ++round) {
    changes += fail("GPU is lost") ? 1 : 0;
    for (int healthy = 0; healthy < 3; ++healthy) changes += sample(0) ? 1 : 0;
  }
  CHECK(changes <= 15);
}
}  // TEST_SUITE("device_watch")
