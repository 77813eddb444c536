#include <doctest/doctest.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "gpl/core/copies.h"
#include "state_checks.h"
#include "state_fixture.h"

TEST_SUITE("copy plans") {

using namespace gpl;
using namespace gpl::test;

namespace {

constexpr PeerId third{13};
constexpr PeerId fourth{14};
constexpr TaskResults declared_files{true, true, true};
using PeerList = std::vector<PeerId>;

/// Four peers, all linked. Job 1 was submitted through lab1.
struct Planning : Cluster {
  Planning() {
    fine(up(third));
    fine(up(fourth));
    JobDescription description = one_task();
    description.retries = 1;
    fine(command::Submit{{7, 7}, {"", lab1, 0}, description, {}, now()});
  }
  void finish_on(PeerId worker, int code = 0) {
    const PlacingName placing = run(job1, task(0), {}, worker).front().placing();
    fine(command::Report{
        placing, {{task(0), Exited{code}, false, {}, true, declared_files}}, {}, {}, now()});
  }
  CopyItem item(CopyKind kind) {
    const std::vector<CopyItem> items = copy_items(state, job(job1));
    const auto found = std::ranges::find(items, kind, &CopyItem::kind);
    REQUIRE(found != items.end());
    return *found;
  }
  CopyView view(PeerId self, Holding holding, Duration later = {}) {
    return {self, lab1, now() + later, [](PeerId) { return true; },
            [holding](const CopyItem&, TaskId) { return holding; }};
  }
  PeerList fetchers(CopyKind kind, Duration later = {}) {
    PeerList peers;
    for (const PeerId peer : state.peers())
      if (!plan_copies(state, item(kind), view(peer, Holding::absent, later)).fetch.empty())
        peers.push_back(peer);
    return peers;
  }
  /// Applies what the peer records if that is what it holds, and returns the number of records.
  std::size_t report(PeerId peer, CopyKind kind, Holding holding) {
    const CopyItem planned = item(kind);
    const CopyView seen = view(peer, holding);
    const auto records = copy_records(planned, plan_copies(state, planned, seen), seen);
    for (const command::Copied& record : records) fine(record);
    return records.size();
  }
  void announce_leaving(PeerId peer) {
    const PeerRecord& record = *state.find_peer(peer);
    command::PeerUp again{peer, record.life, record.life, record.offer, now()};
    again.offer.is_leaving = true;
    fine(again);
  }
};

}  // namespace

TEST_CASE("a first copy is not offered to a peer that is leaving") {
  Planning planning;
  planning.announce_leaving(lab2);
  CHECK(first_copy_candidates(planning.state, {lab2, fourth, third}) == PeerList{fourth, third});
}

TEST_CASE("a lost holder is replaced from the remaining copy") {
  Planning cluster;
  cluster.finish_on(lab2);
  CHECK(cluster.fetchers(CopyKind::output) == PeerList{lab1});
  CHECK(cluster.report(lab1, CopyKind::output, Holding::whole) == 1);
  CHECK(cluster.fetchers(CopyKind::output).empty());
  CHECK(cluster.report(third, CopyKind::output, Holding::whole) == 0);
  cluster.fine(command::PeerForgotten{lab2, cluster.now()});
  CHECK(cluster.fetchers(CopyKind::output).size() == 1);
}

TEST_CASE("an absent holder is replaced only after a while") {
  Planning cluster;
  cluster.finish_on(lab2);
  cluster.report(lab1, CopyKind::files, Holding::whole);
  cluster.fine(command::PeerDown{lab1, cluster.now()});
  CHECK(cluster.fetchers(CopyKind::files).empty());
  CHECK(cluster.fetchers(CopyKind::files, absence_before_repair).size() == 1);
}

TEST_CASE("a peer without room passes the copy on, and tries again only as the last resort") {
  Planning cluster;
  cluster.finish_on(lab2);
  std::set<PeerId> tried;
  for (int round = 0; round < 3; ++round) {
    const PeerList next = cluster.fetchers(CopyKind::files);
    REQUIRE(next.size() == 1);
    tried.insert(next.front());
    cluster.fine(command::Copied{job1, {}, {}, {}, next.front(), false, cluster.now(), {}, true});
  }
  CHECK(tried == std::set{lab1, third, fourth});
  CHECK(cluster.fetchers(CopyKind::files).size() == 3);
  CHECK(hand_over_state(cluster.state, cluster.item(CopyKind::files), lab2) ==
        HandOverState::unlikely);
}

TEST_CASE("results that their worker has deleted are not repaired") {
  Planning cluster;
  cluster.finish_on(lab2);
  CHECK(cluster.report(lab2, CopyKind::files, Holding::unknown) == 0);
  CHECK(cluster.report(lab2, CopyKind::files, Holding::absent) == 1);
  CHECK(cluster.report(lab2, CopyKind::files, Holding::absent) == 0);
  CHECK(cluster.fetchers(CopyKind::files).empty());
  CHECK(cluster.report(lab2, CopyKind::files, Holding::whole) == 1);
  CHECK(cluster.fetchers(CopyKind::files) == PeerList{lab1});
}

TEST_CASE("all files get a second copy, after the declared and the small ones") {
  Planning cluster;
  cluster.finish_on(lab2);
  CHECK(copy_items(cluster.state, cluster.job(job1)).back().kind == CopyKind::all_files);
  cluster.report(lab1, CopyKind::files, Holding::whole);
  CHECK(cluster.fetchers(CopyKind::all_files) == PeerList{lab1});
  CHECK(count_copies(cluster.state, cluster.job(job1))->files == 1);
}

TEST_CASE("files are handed over when their last holder leaves") {
  Planning cluster;
  cluster.finish_on(lab2);
  cluster.announce_leaving(lab2);
  CHECK(cluster.fetchers(CopyKind::all_files) == PeerList{lab1});
  cluster.report(lab1, CopyKind::all_files, Holding::whole);
  CHECK(hand_over_state(cluster.state, cluster.item(CopyKind::files), lab2) == HandOverState::done);
  // Two peers that leave together must not rely on each other.
  cluster.announce_leaving(lab1);
  CHECK(hand_over_state(cluster.state, cluster.item(CopyKind::all_files), lab2) ==
        HandOverState::awaited);
  CHECK(cluster.fetchers(CopyKind::all_files).size() == 1);
}

TEST_CASE("an earlier attempt keeps its copies, also across a snapshot") {
  Planning cluster;
  cluster.finish_on(lab2, 1);
  cluster.report(lab1, CopyKind::all_files, Holding::whole);
  cluster.finish_on(third);
  cluster.state = ClusterState::restore(cluster.parts()).value();
  const std::vector<StoredTasks> rows = cluster.state.stored_files(job1);
  REQUIRE(rows.size() == 2);
  CHECK(rows[0].worker == third);
  CHECK(rows[1].worker == lab2);
  CHECK(copies_of(rows[1], CopyKind::files) == PeerList{lab1});
  cluster.report(lab1, CopyKind::all_files, Holding::whole);
  CHECK(count_copies(cluster.state, cluster.job(job1))->files == 2);
  cluster.fine(command::PeerForgotten{lab2, cluster.now()});
  CHECK(count_copies(cluster.state, cluster.job(job1))->files == 1);
}

}  // TEST_SUITE("copy plans")
