#include "gpl/core/command.h"

#include <doctest/doctest.h>

#include <string>
#include <utility>
#include <vector>

TEST_SUITE("command") {

using namespace gpl;

namespace {

template <std::size_t... I>
std::vector<Command> one_of_each(std::index_sequence<I...>) {
  return {Command(std::variant_alternative_t<I, Command>())...};
}

const std::vector<Command> all =
    one_of_each(std::make_index_sequence<std::variant_size_v<Command>>());

}  // namespace

TEST_CASE("every command keeps its number in the log") {
  const std::vector<std::string> names = {"submit",
                                          "place",
                                          "place gang",
                                          "start",
                                          "report",
                                          "cancel",
                                          "hold",
                                          "release",
                                          "peer up",
                                          "peer down",
                                          "peer forgotten",
                                          "leases over",
                                          "prune",
                                          "set feature level",
                                          "set epoch",
                                          "modify",
                                          "withdraw",
                                          "checkpoint",
                                          "give up peer",
                                          "copied",
                                          "set readiness",
                                          "replace replicas",
                                          "wake",
                                          "set quota",
                                          "usage tick",
                                          "preempt",
                                          "change roster",
                                          "record action",
                                          "change pool",
                                          "place ahead",
                                          "set gpu idleness",
                                          "set history limits",
                                          "requeue",
                                          "begin jobs",
                                          "free resources",
                                          "add gpu time",
                                          "repeat submit",
                                          "recall calls",
                                          "change rules",
                                          "evict",
                                          "import",
                                          "set silence"};
  REQUIRE(all.size() == names.size());
  for (std::size_t number = 0; number < all.size(); ++number)
    CHECK(name_of(all[number]) == names[number]);
}

}  // TEST_SUITE("command")
