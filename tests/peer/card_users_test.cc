#include "peer/execution/gpus/card_users.h"

#include <doctest/doctest.h>

TEST_CASE("a card stays published while short foreign tasks follow each other") {
  gpl::peer::ForeignHoldFilter filter;
  const auto held_by = [](int job) {
    gpl::peer::ForeignHolds holds;
    holds["cuda:0"].emplace_back().holder = std::to_string(job);
    return holds;
  };
  const auto at = [](int second) { return gpl::Moment{} + gpl::seconds(second); };
  for (int i = 0; i < 2; ++i) CHECK(filter.update(held_by(i), at(i)).empty());
  for (int i = 2; i < 10; ++i) CHECK((filter.update(held_by(i), at(i)) == held_by(2)));
  CHECK((filter.update(held_by(9), at(11)) == held_by(9)));
  CHECK(filter.update({}, at(12)).empty());
  CHECK(filter.update(held_by(13), at(13)).empty());
}
