// The limits on an ephemeral worker's hand-over, and its record in the state.
#include <doctest/doctest.h>

#include <string>

#include "peer/clients/members/permissions.h"
#include "peer/clients/output/output_ledger.h"
#include "session_scene.h"

TEST_SUITE("handover") {

using namespace gpl;
using gpl::peer::test::SessionScene;

namespace {

struct HandoverScene : SessionScene {
  static constexpr PeerId spot{71};
  static constexpr PeerId other_spot{72};

  HandoverScene() {
    PeerOffer offer = state().find_peer(lab3)->offer;
    for (const PeerId peer : {spot, other_spot}) {
      const std::string bytes(public_key_bytes, static_cast<char>(peer.value));
      offer.name = "spot" + std::to_string(peer.value);
      change(roster_change::Invite{bytes, offer.name, MemberRole::worker, seconds(60), {}});
      change(roster_change::Redeem{bytes, bytes, offer.name, peer, true});
      apply(command::PeerUp{peer, "life", "", offer, Instant{1}});
    }
  }

  const ClusterState& state() const { return *cluster->replicated().state(); }
  void change(const RosterChange& what) {
    apply(command::ChangeRoster{{9, ++requests}, "admin", "", what, Instant{1}});
  }
  wire::HandOver start_on(PeerId worker) {
    JobDescription job;
    job.spec.command = {"true"};
    const JobId id =
        *apply(command::Submit{{9, ++requests}, {"", self, 0}, job, {}, Instant{1}}).job;
    return {id, {{place(id, worker)}}};
  }
  PeerId recorded_peer(PeerId worker, PeerId holder) {
    const wire::HandOver started = start_on(worker);
    command::Report report = report_of(started.attempts[0].attempt, Exited{0}, Instant{3});
    report.ends[0].results = TaskResults{.has_output = true, .holder = holder};
    apply(report);
    return state().stored(started.job).at(0).worker;
  }
};

}  // namespace

TEST_CASE_FIXTURE(HandoverScene, "an ephemeral worker can hand over only its own attempts") {
  wire::HandOver request = start_on(spot);
  CHECK(peer::is_needed_by_worker(state(), spot, request));
  const wire::HandOver foreign = start_on(other_spot);
  const wire::HandedAttempt first = request.attempts[0];
  SUBCASE("of another worker") { request = foreign; }
  SUBCASE("under another job") { request.job = foreign.job; }
  SUBCASE("of another task") { ++request.attempts[0].attempt.task.value; }
  SUBCASE("too many") { request.attempts.assign(wire::HandOver::max_attempts + 1, first); }
  SUBCASE("after the report") { apply(report_of(first.attempt, Exited{0}, Instant{3})); }
  CHECK_FALSE(peer::is_needed_by_worker(state(), spot, request));
}

TEST_CASE_FIXTURE(HandoverScene, "only a permanent peer takes the place of an ephemeral worker") {
  CHECK(recorded_peer(spot, lab2) == lab2);
  CHECK(recorded_peer(spot, other_spot) == spot);
  CHECK(recorded_peer(spot, PeerId{999}) == spot);
  CHECK(recorded_peer(lab3, lab2) == lab3);
}

TEST_CASE("output that a client has from another source is dropped") {
  const peer::OutputLedger ledger({wire::Position{{}, {}, wire::OutputStream::out, 3}});
  wire::Output repeated{{}, "abc"};
  CHECK_FALSE(ledger.trim(repeated));
  wire::Output overlapping{{}, "abcde"};
  CHECK(ledger.trim(overlapping));
  CHECK(overlapping.data == "de");
  CHECK(overlapping.at.offset == 3);
}

}  // TEST_SUITE("handover")
