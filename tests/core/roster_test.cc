#include "gpl/core/roster.h"

#include <doctest/doctest.h>

#include "gpl/core/copies.h"
#include "gpl/core/likely_jobs.h"
#include "gpl/core/notification.h"
#include "gpl/core/worker_role.h"
#include "scheduler_scene.h"
#include "state_checks.h"

TEST_SUITE("roster") {

using namespace gpl;
using namespace gpl::scheduler_test;

namespace {

PublicKey bytes_32(char letter) { return PublicKey(public_key_bytes, letter); }

struct RosterScene : Scene {
  RosterScene() : Scene({machine(1), machine(1)}) {}

  /// Returns the refusal, or "". The state then goes through a snapshot.
  std::string change(RosterChange what, const std::string& by = "root@lab1",
                     const PublicKey& by_key = "") {
    const Applied applied =
        state.apply(command::ChangeRoster{{1, ++requests}, by, by_key, std::move(what), now()});
    const auto parts = test::parts_of(state.freeze());
    const Roster before = state.roster();
    state = ClusterState::restore(parts).value();
    CHECK(state.roster() == before);
    CHECK(test::parts_of(state.freeze()) == parts);
    return applied.refused ? applied.refused->message : "";
  }
  static roster_change::Invite ticket(char letter, const std::string& name, MemberRole role) {
    return {bytes_32(letter), name, role, seconds(60), {}};
  }
  std::string redeem(char letter, char key, PeerId peer = {}) {
    return change(roster_change::Redeem{bytes_32(letter), bytes_32(key), "host", peer});
  }
  void join(char letter, const std::string& name, MemberRole role, PeerId peer = {}) {
    REQUIRE(change(ticket(letter, name, role)) == "");
    REQUIRE(redeem(letter, letter, peer) == "");
  }
  bool admits(char key) const { return admit_member(state.roster(), bytes_32(key), now()).ok(); }
};

}  // namespace

TEST_CASE_FIXTURE(RosterScene,
                  "a ticket can be repeated only by its device, until that is revoked") {
  join('b', "bob", MemberRole::user);
  const RosterVersion version = state.roster().version;
  CHECK(redeem('b', 'b') == "");
  CHECK(redeem('b', 'x').starts_with("the ticket was already used"));
  CHECK(state.roster().version == version);
  CHECK(change(roster_change::Revoke{"bob", {}}) == "");
  CHECK(redeem('b', 'b').starts_with("the ticket was already used"));
  CHECK_FALSE(admits('b'));
}

TEST_CASE_FIXTURE(RosterScene, "a late repeat of a revocation does not undo a new invitation") {
  join('b', "bob", MemberRole::user);
  const command::ChangeRoster revoke{{7, 7}, "ana", "", roster_change::Revoke{"bob", {}}, now()};
  apply(revoke);
  join('c', "bob", MemberRole::user);
  apply(revoke);
  CHECK(admits('c'));
}

TEST_CASE_FIXTURE(RosterScene,
                  "a revoked administrator cannot return through a ticket or a stale peer") {
  join('a', "ana", MemberRole::admin);
  CHECK(change(ticket('s', "spare", MemberRole::admin), "ana", bytes_32('a')) == "");
  CHECK(change(roster_change::Revoke{"ana", {}}) == "");
  CHECK(redeem('s', 's').starts_with("the ticket was revoked"));
  CHECK(change(ticket('t', "spare", MemberRole::admin), "ana", bytes_32('a'))
            .starts_with("the access of ana"));
  CHECK(change(roster_change::Enrol{{}, true}) == "");
  CHECK(change(ticket('t', "spare", MemberRole::admin)) == retired_key_error().message);
}

TEST_CASE_FIXTURE(RosterScene, "a worker's ticket does not take over another machine") {
  CHECK(change(ticket('w', "lab2", MemberRole::worker)) == "");
  CHECK(redeem('w', 'w', PeerId{1}).starts_with("the cluster already knows this machine as lab1"));
  CHECK(redeem('w', 'w', PeerId{2}) == "");
  CHECK(state.roster().is_worker(PeerId{2}));
}

TEST_CASE_FIXTURE(RosterScene, "a worker reports only on itself and stores no copies") {
  const PeerId other{1}, worker{2};
  join('w', "lab2", MemberRole::worker, worker);
  const auto allows = [&](const Command& command) {
    return check_worker_command(state, worker, command).ok();
  };
  for (const PeerId peer : {other, worker}) {
    const JobId job = run_on_cpus(1, peer);
    const Fence attempt = first_attempt(state, state.placed_of(job).front());
    for (const Command& command : std::vector<Command>{
             command::Start{attempt, now()}, report_of(attempt, Exited{0}, now()),
             command::SetReadiness{attempt, {}, now()}, command::PeerUp{peer, "", "", {}, now()},
             command::Cancel{job, TaskRange{}, now()}}) {
      CAPTURE(name_of(command));
      CHECK(allows(command) == (peer == worker));
    }
    CHECK(copy_holder(state, *state.find_job(job), peer).has_value() == (peer == worker));
  }
  CHECK_FALSE(allows(command::Start{{0, state.next_attempt()}, now()}));
  for (const Command& command : std::vector<Command>{
           command::Submit{}, command::Place{}, command::Hold{}, command::PeerDown{other, now()},
           command::SetEpoch{}, command::ChangeRoster{}, command::RecordAction{}, command::Wake{},
           command::Copied{}})
    CHECK_FALSE(allows(command));
}

TEST_CASE_FIXTURE(RosterScene, "a worker expects no job that is not assigned to it") {
  const PeerId worker{2};
  join('w', "lab2", MemberRole::worker, worker);
  const Allocation gpu{1, 0, {{{AcceleratorKind::cuda, 0, ""}, std::nullopt}}, ""};
  for (const PeerId peer : {PeerId{1}, worker}) {
    PeerRecord record = *state.find_peer(peer);
    record.offer.accelerators = machine(1, {24}).accelerators;
    apply(command::PeerUp{peer, "rebooted", record.life, record.offer, now()});
    apply(command::Submit{{8, peer.value}, {}, for_cards(1), {{{}, peer, gpu}}, now()});
    apply(command::Submit{{9, peer.value}, {}, for_cards(1), {}, now()});
  }
  CHECK(likely_next_jobs(state, PeerId{1}, now()).size() == 1);
  CHECK(likely_next_jobs(state, worker, now()).empty());
}

TEST_CASE_FIXTURE(RosterScene, "a worker cannot add a tree to its job's checkpoints") {
  const PeerId worker{2};
  join('w', "lab2", MemberRole::worker, worker);
  JobDescription job;
  job.spec.command = {"true"};
  job.checkpoint = CheckpointWish{"state"};
  const JobId id =
      *state.apply(command::Submit{{7, 7}, {}, job, {{{}, worker, {1, 0, {}, ""}}}, now()}).job;
  const command::Checkpoint saved{
      first_attempt(state, state.placed_of(id).front()), bytes_32('t'), "", {worker}, now()};
  CHECK_FALSE(check_worker_command(state, worker, saved).ok());
  apply(saved);
  CHECK(check_worker_command(state, worker, saved).ok());
  CHECK_FALSE(check_worker_command(state, PeerId{1}, saved).ok());
}

TEST_CASE_FIXTURE(RosterScene, "only one of two concurrent log keys is added") {
  const auto key = [](char name, char reader) {
    return LogKey{bytes_32(name), {{bytes_32(reader), "box"}}};
  };
  CHECK(change(roster_change::AddLogKey{"", key('1', 'a'), {}}) == "");
  CHECK(change(roster_change::AddLogKey{bytes_32('1'), key('2', 'b'), {key('1', '2')}}) == "");
  CHECK(change(roster_change::AddLogKey{bytes_32('1'), key('3', 'c'), {key('1', '3')}}) == "");
  CHECK(*state.roster().log_keys == std::vector{key('1', '2'), key('2', 'b')});
  CHECK(change(roster_change::AddLogKey{bytes_32('2'), {"short", {}}, {}}) == "invalid log key");
  CHECK(state.audit_trail().empty());
}

TEST_CASE_FIXTURE(RosterScene, "actions on jobs do not displace membership events") {
  join('b', "bob", MemberRole::user);
  auto parts = test::parts_of(state.freeze());
  AuditPart full;
  for (std::uint64_t number = 1; number <= AuditEvent::max_of_kind; ++number)
    full.events.push_back({AuditEvent::Kind::job, number, {}, now(), "ana", "cancel", ""});
  parts.emplace_back(full);
  state = ClusterState::restore(parts).value();
  apply(command::RecordAction{{AuditEvent::Kind::job, 0, {5, 5}, now(), "ana", "hold", ""}, now()});
  const std::vector<AuditEvent> events = state.audit_trail();
  CHECK(events.size() == 2 + AuditEvent::max_of_kind);
  CHECK(events.front().action == "invite");
  CHECK(events.back().action == "hold");
}

TEST_CASE_FIXTURE(RosterScene,
                  "notifications start on full machines, a few of one owner at a time") {
  for (const PeerId peer : state.peers()) run_on_cpus(1, peer);
  JobDescription job = for_cpus(1);
  job.notify = std::string("true");
  for (std::size_t i = 0; i <= max_notifications_per_peer; ++i)
    apply(command::Cancel{submit(job), {}, now()});
  state = ClusterState::restore(test::parts_of(state.freeze())).value();
  CHECK(state.placeable().empty());
  std::optional<Instant> again;
  const std::vector<command::Place> places = place_notifications(state, now(), {}, again);
  REQUIRE(places.size() == max_notifications_per_peer);
  for (const command::Place& place : places) apply(place);
  CHECK(place_notifications(state, now(), {}, again).empty());
  const JobId next = state.next_job();
  end(places.front().job);
  CHECK(state.next_job() == next);
  CHECK(place_notifications(state, now(), {}, again).size() == 1);
  job.notifies = JobId{1};
  CHECK(state.apply(command::Submit{{9, 9}, {}, job, {}, now()}).refused.has_value());
}

TEST_CASE_FIXTURE(
    RosterScene, "a notification keeps its time limit, and stays off a worker that --on excludes") {
  join('w', "lab2", MemberRole::worker, PeerId{2});
  JobDescription job = for_cpus(1);
  job.notify = std::string("true");
  job.requirement.on = "lab1";
  apply(command::Cancel{submit(job), {}, now()});
  std::optional<Instant> again;
  CHECK(place_notifications(state, now(), {PeerId{1}}, again).empty());
  const JobId id = *state.queued_notifications().begin();
  CHECK(state.apply(command::Modify{id, {{}, seconds(9999), {}}, now()}).refused.has_value());
}

TEST_CASE_FIXTURE(RosterScene,
                  "of two concurrent revocations among three voters, the second is refused") {
  const auto revoke = [&](char key, PeerId peer) {
    return change(
        roster_change::Revoke{"",
                              MemberRecord{"lab", MemberRole::admin, bytes_32(key), "lab", peer},
                              {{1}, {2}, {3}},
                              2});
  };
  CHECK(revoke('b', PeerId{2}) == "");
  CHECK(revoke('c', PeerId{3}).starts_with("nothing was revoked"));
}

}  // TEST_SUITE("roster")
