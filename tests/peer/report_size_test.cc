#include <doctest/doctest.h>

#include "../core/state_fixture.h"
#include "gpl/core/worker.h"
#include "gpl/peer/offer.h"
#include "gpl/raft/entry.h"
#include "gpl/wire/codec.h"

TEST_SUITE("report size") {

TEST_CASE("however much a worker has to tell, each report fits an entry of the log") {
  using gpl::test::lab1;
  constexpr std::uint64_t count = 16'000;
  std::uint64_t ended = count;
  std::size_t words = 0;
  SUBCASE("exit codes") {}
  SUBCASE("long words") { ended = 200, words = 5000; }
  gpl::test::Cluster cluster;
  const gpl::JobId job = cluster.add(gpl::test::array_of(count));
  const auto attempts = cluster.run(job, gpl::test::tasks(0, ended - 1));
  const gpl::Moment now{1'000'000};
  gpl::Worker worker({}, lab1, 1);
  worker.keeper_listed("another life");
  gpl::PeerOffer offer = gpl::test::offer_named("lab1");
  offer.host.name.resize(gpl::peer::offer_limit_bytes - 4096, 'x');
  worker.offers(offer);
  worker.renewed({{1, now}, {}, 0, 0});
  for (const gpl::Fence& attempt : attempts) {
    const int code = static_cast<int>(attempt.task.value % 2);
    gpl::Outcome outcome = gpl::Exited{code};
    if (words > 0) outcome = gpl::Lost{std::string(words, code == 0 ? 'a' : 'b')};
    worker.ended({attempt, gpl::Instant{5}, outcome, gpl::Instant{6}});
  }
  for (int round = 0; round < 100; ++round) {
    worker.look({{now, cluster.now()}, cluster.state, 0});
    const std::vector<gpl::Command> report = worker.take_output().report;
    REQUIRE(gpl::wire::encode(report).size() <= gpl::raft::entry_limit_bytes);
    for (const gpl::Command& command : report) cluster.fine(command);
    worker.reported(now, true);
  }
  CHECK(cluster.job(job).ended_count == ended);
  CHECK(cluster.state.find_peer(lab1)->life == "another life");
}

}  // TEST_SUITE("report size")
