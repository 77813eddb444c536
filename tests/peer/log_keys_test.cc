#include "peer/cluster/log_keys.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "session_scene.h"

TEST_SUITE("log keys") {

using namespace gpl;
using gpl::peer::test::SessionScene;

namespace {

/// A cluster, and a spec with values to hide.
struct LogKeyScene : SessionScene {
  LogKeyScene() {
    plain.command = {"true"};
    plain.env = {{"A", "one"}, {"EMPTY", ""}};
    plain.calls = std::string("a\0b", 3);
  }

  const ClusterState& state() { return *cluster->replicated().state(); }
  void change(const RosterChange& what) {
    apply(command::ChangeRoster{{8, ++requests}, "root", "", what, Instant{1}});
  }
  void invite_worker() {
    change(roster_change::Invite{std::string(32, 'h'), "w", MemberRole::worker, seconds(60), {}});
  }
  JobSpec sealed_spec() {
    JobSpec spec;
    events.tick.publish();
    until([&] {
      spec = plain;
      return keys.seal(state(), spec);
    });
    return spec;
  }
  /// Whether a machine with this static key and without the cluster key can decrypt the spec.
  bool can_read(const auth::KeyPair& pair, JobSpec spec) {
    peer::MeshOptions options = cluster->mesh().options();
    options.key = key.derive(auth::Role::member).value();
    options.own = pair;
    peer::ClusterEvents unused;
    peer::LogKeys other(local, options, cluster->replicated(), unused);
    return other.unseal(state(), spec) && spec == plain;
  }

  JobSpec plain;
  peer::ClusterEvents events;  ///< a tick here reaches no other component
  peer::LogKeys keys{local, cluster->mesh().options(), cluster->replicated(), events};
};

MemberRecord admin_machine(const std::string& name, const auth::KeyPair& pair, PeerId peer) {
  return {name, MemberRole::admin, auth::bytes_of(pair.public_half), name, peer};
}

}  // namespace

TEST_CASE_FIXTURE(LogKeyScene, "a cluster without workers has no log key") {
  CHECK(sealed_spec() == plain);
  CHECK_FALSE(state().roster().is_in_use());
}

TEST_CASE_FIXTURE(
    LogKeyScene,
    "a new administrator's machine reads earlier jobs, and a revoked one no later ones") {
  const auth::KeyPair machine = auth::draw_key_pair();
  invite_worker();
  JobSpec early = plain;
  CHECK_FALSE(keys.seal(state(), early));
  early = sealed_spec();
  CHECK(early.env == std::vector<EnvironmentVariable>{{"A", ""}, {"EMPTY", ""}});
  CHECK(early.calls == "");
  CHECK_FALSE(can_read(machine, early));

  change(roster_change::Enrol{{admin_machine("new", machine, lab2)}});
  CHECK(can_read(machine, sealed_spec()));
  CHECK(can_read(machine, early));

  change(roster_change::Revoke{"new", {}});
  JobSpec late = sealed_spec();
  CHECK_FALSE(can_read(machine, late));
  CHECK((keys.unseal(state(), late) && late == plain));
}

TEST_CASE_FIXTURE(LogKeyScene,
                  "a key that a leader could not open is passed on by a machine that can") {
  const auth::KeyPair machine = auth::draw_key_pair();
  invite_worker();
  const JobSpec early = sealed_spec();
  change(roster_change::Enrol{{admin_machine("new", machine, lab2)}});
  const auth::KeyPair next = auth::draw_key_pair();
  LogKey unchained{auth::bytes_of(next.public_half), {}};
  for (const auth::KeyBytes& reader : {key.sealing_key(), machine.public_half})
    unchained.copies.push_back(
        {auth::bytes_of(reader), auth::seal(auth::bytes_of(next.secret), reader)});
  change(roster_change::AddLogKey{state().roster().log_keys->back().key, unchained, {}});
  CHECK_FALSE(can_read(machine, early));
  events.tick.publish();
  until([&] { return can_read(machine, early); });
}

TEST_CASE_FIXTURE(LogKeyScene, "a client cannot submit another job's encrypted values") {
  invite_worker();
  JobDescription job;
  job.spec = sealed_spec();
  CHECK(refusal_of(*connect(key_holder("eve")), wire::SubmitJob{{1, 2}, job, {}}).message ==
        "a submission cannot contain encrypted values");
}

}  // TEST_SUITE("log keys")
