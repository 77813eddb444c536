#include <doctest/doctest.h>

#include <fstream>

#include "gpl/core/bursts.h"
#include "gpl/core/cluster_state.h"
#include "gpl/core/text.h"
#include "gpl/migrate/replay_rules.h"
#include "gpl/wire/codec.h"

namespace gpl::wire {

TEST_SUITE("released log") {
namespace {

/// Decodes the lines of log-0.4.0.txt that start with `kind`.
template <class T>
std::vector<T> recorded_values(std::string_view kind) {
  std::ifstream file(GPL_TEST_CASES "/wire/log-0.4.0.txt");
  std::vector<T> values;
  for (std::string line; std::getline(file, line);) {
    if (!line.starts_with(kind)) continue;
    Result<T> value = decode<T>(bytes_in_hex(line.substr(kind.size())));
    REQUIRE(value.ok());
    values.push_back(std::move(value).value());
  }
  REQUIRE(!values.empty());
  return values;
}

TEST_CASE("the log of 0.4.0 replays to the state that its build with g++ 12 computed") {
  ClusterState replayed(migrate::rules_of_level);
  for (std::vector<Command>& entry : recorded_values<std::vector<Command>>("entry ")) {
    expand_burst(entry);
    for (const Command& command : entry) replayed.apply(command);
  }
  const Result<ClusterState> recorded =
      ClusterState::restore(recorded_values<StatePart>("state "), migrate::rules_of_level);
  REQUIRE(recorded.ok());
  REQUIRE(recorded.value().job_count() > 0);
  CHECK(replayed.digest() == recorded.value().digest());
  const FrozenState ours = replayed.freeze(), theirs = recorded.value().freeze();
  REQUIRE(ours.part_count() == theirs.part_count());
  for (std::size_t part = 0; part < ours.part_count(); ++part)
    CHECK(hex_of_bytes(encode(ours.part(part))) == hex_of_bytes(encode(theirs.part(part))));
}

}  // namespace
}  // TEST_SUITE("released log")

}  // namespace gpl::wire
