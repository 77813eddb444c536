#include "peer/imports/import_source.h"

#include <doctest/doctest.h>

#include "../core/state_fixture.h"
#include "gpl/raft/entry.h"
#include "gpl/wire/codec.h"

TEST_SUITE("import source") {

using namespace gpl;

TEST_CASE("a large array is split into commands that fit the log") {
  constexpr std::uint64_t count = 20'000;
  command::Import record;
  record.request = {1, 2};
  record.submitter.peer = test::lab1;
  record.id = test::job2;
  record.job = test::after(test::array_of(count), {{test::job1}});
  record.job.spec.env = {{"LARGE", std::string(raft::entry_limit_bytes, 'x')}};
  record.assignment_count = count;
  for (std::uint64_t i = 0; i < count; ++i) {
    record.ended.push_back({test::task(i), Exited{static_cast<int>(i % 2)}});
    record.stored.push_back({test::task(i), AttemptId{i + 1}, {true}});
  }
  test::Cluster cluster;
  for (const command::Import& part : peer::split_for_log(record)) {
    CHECK(wire::encode(std::vector<Command>{part}).size() <= raft::entry_limit_bytes);
    cluster.fine(part);
  }
  CHECK(cluster.job(record.id).failed_count == count / 2);
  CHECK(cluster.job(record.id).description->tree == command::Import::lost_tree());
  CHECK(cluster.state.stored(record.id).size() == count);
}

}  // TEST_SUITE("import source")
