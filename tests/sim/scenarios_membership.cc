// Scenarios of changing members: a leader that leaves, a learner that never catches up.
// Scenarios of links: a socket that closes, a cluster of a thousand peers.

#include <algorithm>
#include <vector>

#include "gpl/core/links.h"
#include "sim/scenarios.h"
#include "sim/stage.h"

namespace gpl::sim {

namespace {

/// Runs `gpl leave` on the machine, and waits for its result. The process keeps running.
bool leave_cluster(Stage& stage, std::size_t number) {
  const auto result = std::make_shared<std::optional<bool>>();
  stage.machine(number).process().sees([&] {
    stage.machine(number).consensus().give_up(
        true, seconds(10), [result](const Status& status) { *result = status.ok(); });
  });
  stage.wait("leaving ends", secs(11), [&] { return result->has_value(); });
  return *result == true;
}

Played leader_removal(Trace::Mode trace) {
  Stage stage(3, 1, trace);
  stage.elect(1);
  stage.agree();
  std::optional<bool> fate;
  const Micros asked = stage.now();
  stage.expect(leave_cluster(stage, 1), "m1 leaves");
  stage.wait("another leads", secs(20),
             [&] { return stage.machine(2).leads() || stage.machine(3).leads(); });
  const Micros took = stage.now() - asked;
  const std::size_t leader = stage.machine(2).leads() ? 2 : 3;
  stage.expect(!stage.node(leader).configuration().contains(raft::NodeId{1}),
               "m1 is no member any more");
  // The removed one may not know, and campaigns: it disturbs nobody.
  const auto term = stage.node(leader).term();
  stage.run(30 * millis(stage.election_timeout().count_ms));
  stage.expect(stage.node(leader).role() == raft::Role::leader && stage.node(leader).term() == term,
               "the leader leads on");
  stage.propose(leader, &fate);
  stage.wait("two commit", secs(5), [&] { return fate == true; });
  return {stage.failure(), "another led " + in_ms(took) +
                               " after the leader began to leave; in 30 election timeouts the "
                               "removed one ended no term"};
}

/// The leader removes a peer only after its `gpl leave` has timed out, and then stops sending to
/// it.
Played late_removal(Trace::Mode trace) {
  Stage stage(3, 1, trace, 1, [](Setup& setup) { setup.spares_are_learners = true; });
  stage.elect(1);
  stage.agree();
  stage.candidates({1});
  for (std::size_t voter = 2; voter <= 3; ++voter)
    stage.machine(voter).speed().stalled_until = stage.now() + secs(12);
  stage.expect(!leave_cluster(stage, 4), "m4 cannot leave without a quorum");
  stage.run(secs(10));
  stage.expect(leave_cluster(stage, 4), "m4 leaves at the second attempt");
  return {stage.failure(), "a removed peer that knew no leader finished leaving"};
}

/// A restarted leader knows nothing of a departure, and the peer that has left is still linked.
Played restart_after_removal(Trace::Mode trace) {
  Stage stage(3, 1, trace);
  stage.elect(1);
  stage.agree();
  stage.expect(leave_cluster(stage, 3), "m3 leaves");
  stage.wait("m1 is the only voter", secs(5), [&] {
    return stage.node(1).configuration().voters.size() == 1 &&
           stage.node(1).configuration_is_committed();
  });
  stage.machine(1).die(Death::killed);
  stage.machine(1).start();
  stage.wait("m1 leads again", secs(20), [&] { return stage.machine(1).leads(); });
  stage.run(secs(5));
  stage.expect(!stage.node(1).configuration().is_voter(raft::NodeId{3}), "m3 is not promoted");
  return {stage.failure(), "a peer that had left got no vote from a restarted leader"};
}

Played slow_learner(Trace::Mode trace) {
  Stage stage(3, 1, trace, 1);
  stage.elect(1);
  stage.agree();
  const auto learner = stage.cluster().join(3, {});
  // Whatever is sent to it that is not a heartbeat gets lost.
  stage.loses = [&](const raft::Message& m) {
    const auto* append = std::get_if<raft::Append>(&m.body);
    return m.to == learner && ((append != nullptr && !append->entries.empty()) ||
                               std::holds_alternative<raft::InstallSnapshot>(m.body));
  };
  const auto on_leader = [&](auto&& what) { return stage.machine(1).process().event(what); };
  stage.wait("a learner is added", secs(1),
             [&] { return stage.node(1).configuration().is_learner(learner); });
  int refusals = 0;
  Micros longest = 0;
  for (int i = 0; i < 200; ++i) {
    std::optional<bool> fate;
    const Micros start = stage.now();
    stage.propose(1, &fate);
    stage.wait("it is committed", secs(1), [&] { return fate == true; });
    longest = std::max(longest, stage.now() - start);
    const auto promoted = on_leader([&](peer::Replica& r) { return r.promote(learner); });
    if (!promoted.ok() && promoted.error().code == Code::busy) ++refusals;
    stage.run(millis(50));
  }
  stage.expect(refusals == 200, "it is promoted at no time");
  stage.cluster().retire(3);
  stage.wait("the voters are three and nobody listens", secs(15), [&] {
    return stage.node(2).configuration().learners.empty() &&
           stage.node(2).commit_index() == stage.node(1).last_index();
  });
  return {stage.failure(), "200 entries commit beside it, each within " + in_ms(longest) +
                               "; its promotion is refused 200 times; it is removed"};
}

void lose_link(Stage& stage, std::size_t at, std::size_t to) {
  stage.cluster().links().close(stage.machine(at), stage.machine(to), 0);
}

Played closed_socket(Trace::Mode trace) {
  Stage stage(3, 1, trace);
  stage.elect(1);
  stage.agree();
  stage.candidates({});
  const raft::Term term = stage.node(1).term();
  stage.network().block_both(0, 1);
  lose_link(stage, 2, 1);
  stage.run(secs(30));
  stage.expect(stage.machine(1).leads() && stage.node(3).term() == term,
               "one broken link deposes nobody");
  stage.network().heal();
  stage.run(secs(1));
  stage.machine(1).die(Death::killed);
  const Micros died_at = stage.now();
  lose_link(stage, 2, 1);
  lose_link(stage, 3, 1);
  stage.wait("another leads", millis(200),
             [&] { return stage.machine(2).leads() || stage.machine(3).leads(); });
  return {stage.failure(),
          "another led " + in_ms(stage.now() - died_at) + " after the leader's death"};
}

std::set<PeerId> hubs_among(std::size_t peers, const std::vector<PeerId>& voters) {
  ClusterState state;
  for (std::uint64_t id = 1; id <= peers; ++id) {
    PeerOffer offer;
    offer.name = "m" + std::to_string(id);
    state.apply(command::PeerUp{PeerId{id}, "life", "", offer, {}});
  }
  return choose_hubs(state, voters).value_or(std::set<PeerId>());
}

Played thousand_peers(Trace::Mode trace) {
  constexpr std::size_t peers = 1000;
  Stage stage(5, 1, trace, peers - 5, [](Setup& setup) {
    setup.spares_are_learners = true;
    setup.segment_bytes = std::uint64_t{64} * 1024;
  });
  stage.elect(1);
  const std::set<PeerId> hubs = hubs_among(peers, {{1}, {2}, {3}, {4}, {5}});
  std::size_t links = 0;
  for (std::uint64_t one = 1; one <= peers; ++one) {
    for (std::uint64_t other = 1; other < one; ++other)
      if (hubs.contains(PeerId{one}) || hubs.contains(PeerId{other})) ++links;
    if (hubs.contains(PeerId{one})) continue;
    stage.machine(one).process().sees([&] { stage.machine(one).consensus().set_lazy(true); });
  }
  stage.expect(hubs.size() == 7 && links < 7 * peers, "each peer adds at most seven links");
  stage.run(secs(3));
  std::size_t messages = 0;
  stage.loses = [&](const raft::Message&) { return ++messages == 0; };
  stage.run(secs(5));
  const std::size_t idle = std::exchange(messages, 0) / 5;
  stage.expect(idle < peers, "an idle peer causes less than one message a second");
  constexpr std::size_t entries = 500;
  for (std::size_t i = 0; i < entries; ++i) {
    stage.propose(1);
    stage.run(millis(10));
  }
  const std::size_t each = (messages - std::min(messages, 5 * idle)) / entries;
  stage.expect(each < 50, "an entry causes fewer than 50 messages, not two for each peer");
  stage.loses = nullptr;
  stage.run(secs(6));
  for (std::size_t number = 2; number <= peers; ++number)
    stage.expect(stage.node(number).commit_index() == stage.node(1).commit_index(),
                 "every peer has the whole log");
  return {stage.failure(), std::to_string(links) + " links; " + std::to_string(idle) +
                               " messages a second when idle, and " + std::to_string(each) +
                               " for each entry"};
}

}  // namespace

std::vector<Scenario> membership_scenarios() {
  return {{"leader-removal", leader_removal},
          {"late-removal", late_removal},
          {"restart-after-removal", restart_after_removal},
          {"slow-learner", slow_learner},
          {"closed-socket", closed_socket},
          {"thousand-peers", thousand_peers}};
}

}  // namespace gpl::sim
