#pragma once

#include <doctest/doctest.h>
#include <sys/socket.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "../core/attempts.h"
#include "../temporary_folder.h"
#include "fake_keeper.h"
#include "far_peer.h"
#include "gpl/posix/fd.h"
#include "mesh_scene.h"
#include "peer/clients/client_session.h"
#include "peer/clients/request_router.h"
#include "peer_scene.h"
#include "run_until.h"

namespace gpl::peer::test {

/// What ClientSessions stand on, without a Peer: its parts are real but for the keeper and the
/// other peers. These are linked, and what they are asked is answered by the test; the state is
/// what the test proposes.
struct SessionScene {
  static constexpr PeerId self{11};
  static constexpr PeerId lab2{12};
  static constexpr PeerId lab3{13};

  TemporaryFolder folder;
  std::unique_ptr<posix::Loop> loop = make_loop();
  auth::Key key = auth::Key::draw();
  auth::KeyPair own = auth::draw_key_pair();
  FarPeers others{*loop};
  std::optional<FakeKeeper> keeper;
  LocalPeer local{*loop, identity(), folder / "state"};
  std::unique_ptr<Cluster> cluster = open_cluster();
  std::unique_ptr<Storage> storage = open_storage();
  JobResults results{local, *cluster, *storage};
  Execution execution{
      local, *cluster, *storage, results, {.program = "/bin/false", .max_delivered_jobs = 0},
      [] {}};
  RequestRouter router{local,
                       *cluster,
                       *storage,
                       results,
                       execution,
                       [](const std::function<void(Status)>& done) { done(success()); },
                       [] { return false; }};
  std::map<PeerId, std::unique_ptr<mesh_scene::Hand>> links;
  std::map<std::uint64_t, std::unique_ptr<ClientSession>> sessions;
  std::uint64_t requests = 0;

  SessionScene() {
    REQUIRE(storage->restore().ok());
    keeper.emplace(*loop, local.state_folder);
    open_consensus();
    execution.keeper().start();
    until([&] { return keeper->connected() && execution.keeper().connected(); });
    storage->attempts().take(wire::from_keeper::Listed{});
    for (const PeerId peer : {self, lab2, lab3}) peer_up(peer);
  }
  SessionScene(const SessionScene&) = delete;
  SessionScene& operator=(const SessionScene&) = delete;

  template <class Condition>
  void until(Condition holds) {
    run_until(*loop, holds);
  }

  // Who asks.
  static Caller owner() { return {{"", self, 0}, Caller::Rights::all, false}; }
  static Caller key_holder(const std::string& name) {
    return {{name, self, 0}, Caller::Rights::own, false};
  }
  static Caller observer() { return {{"eye", self, 0}, Caller::Rights::looking, false}; }
  static Caller other_peer() { return {{"peer", self, 0}, Caller::Rights::all, true}; }
  std::unique_ptr<TestClient> connect(Caller caller = owner()) {
    int ends[2];
    REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends) == 0);
    const std::uint64_t number = storage->pins().next_client();
    auto session =
        std::make_unique<ClientSession>(router.session_context(), number, std::move(caller),
                                        [this, number] { sessions.erase(number); });
    REQUIRE(session->adopt(posix::Fd(ends[0])).ok());
    sessions.emplace(number, std::move(session));
    return std::make_unique<TestClient>(*loop, posix::Fd(ends[1]));
  }
  wire::Refused refusal_of(TestClient& client, wire::Question question) {
    const std::uint32_t number = client.ask(std::move(question));
    until([&] { return client.closed() || client.count(number) > 0; });
    REQUIRE(client.count(number) == 1);
    REQUIRE(client.told<wire::Refused>(number).size() == 1);
    return client.told<wire::Refused>(number)[0];
  }

  // What the others are, and are asked.
  FarPeer& at(PeerId peer) { return others.at(peer.value); }
  void link(PeerId peer) {
    auto hand = std::make_unique<mesh_scene::Hand>(*loop);
    hand->dial(cluster->mesh().port(), key);
    hand->say(mesh_scene::hello_of(peer.value, 100 + peer.value));
    until([&] { return cluster->mesh().is_up(peer); });
    links[peer] = std::move(hand);
  }
  void unlink(PeerId peer) {
    links.erase(peer);
    until([&] { return !cluster->mesh().is_up(peer); });
  }
  /// The newest question of this kind, once there are so many.
  template <class T>
  std::pair<std::uint32_t, T> asked(PeerId peer, std::size_t count = 1) {
    until([&] { return at(peer).template asked<T>().size() >= count; });
    return at(peer).template asked<T>().back();
  }
  template <class T>
  std::size_t times_asked(PeerId peer) {
    return at(peer).template asked<T>().size();
  }

  // The state.
  Applied apply(Command command) {
    std::optional<Result<Applied>> done;
    cluster->replicated().propose(std::move(command),
                                  [&](Result<Applied> result) { done.emplace(std::move(result)); });
    until([&] { return done.has_value(); });
    REQUIRE(done->ok());
    REQUIRE_FALSE(done->value().refused.has_value());
    return std::move(*done).value();
  }
  void peer_up(PeerId peer, int cpus = 8, const std::string& life = "life") {
    PeerOffer offer;
    offer.name = name_of(peer);
    offer.host.cpus = cpus;
    const PeerRecord* known = cluster->replicated().state()->find_peer(peer);
    apply(command::PeerUp{peer, life, known != nullptr ? known->life : "", offer, Instant{1}});
    cluster->names().learn(peer, offer.name);
  }
  /// Of a person at this peer, of a client with a key of its own there.
  JobId submit(PeerId home = self, const std::string& client = "") {
    JobDescription job;
    job.spec.command = {"true"};
    return *apply(command::Submit{{9, ++requests}, {client, home, 0}, job, {}, Instant{1}}).job;
  }
  Fence place(JobId job, PeerId worker) {
    const Applied placed = apply(command::Place{
        job, {{TaskId{0}, TaskId{0}}, worker, Allocation{1, 0, {}, ""}}, Instant{1}});
    REQUIRE(placed.placed.size() == 1);
    return first_attempt(*cluster->replicated().state(), placed.placed[0]);
  }
  void end(const Fence& attempt, Outcome outcome) {
    apply(command::Start{attempt, Instant{2}});
    apply(report_of(attempt, std::move(outcome), Instant{3}, false));
  }
  /// As the keeper here tells it; with its output, whole.
  void run_here(JobId job, const Fence& attempt, const std::string& out = "") {
    write(attempt, out);
    storage->attempts().expect(attempt, job, TaskId{0});
    storage->attempts().take(wire::from_keeper::Running{attempt, job, TaskId{0}, Instant{1}});
    storage->attempts().take(wire::from_keeper::Grew{attempt, out.size(), 0, false});
  }
  void end_here(JobId job, const Fence& attempt, Outcome outcome, const std::string& out) {
    storage->attempts().take(wire::from_keeper::Ended{
        job, TaskId{0}, {attempt, Instant{2}, std::move(outcome), Instant{3}}});
    storage->attempts().take(wire::from_keeper::Grew{attempt, out.size(), 0, true});
    storage->attempts().collected(attempt);
  }
  void write(const Fence& attempt, const std::string& out) const {
    const std::string path = execution.attempt_folder(attempt);
    std::filesystem::create_directories(path);
    std::ofstream(path + "/stdout", std::ios::binary) << out;
    std::ofstream(path + "/stderr", std::ios::binary) << "";
  }

  static std::string name_of(PeerId peer) {
    return peer == PeerId{} ? "lab1" : "lab" + std::to_string(peer.value - 10);
  }

 private:
  static Identity identity() {
    Identity identity;
    identity.peer = self;
    identity.cluster = mesh_scene::cluster;
    identity.name = "lab1";
    return identity;
  }
  std::unique_ptr<Cluster> open_cluster() {
    std::filesystem::create_directories(local.state_folder + "/peer");
    auto opened = Cluster::open(local,
                                {local.identity,
                                 key,
                                 own,
                                 local.state_folder,
                                 mesh_scene::at_port(0),
                                 {},
                                 false,
                                 mesh_scene::quick()},
                                others.connect());
    REQUIRE(opened.ok());
    return std::move(opened).value();
  }
  std::unique_ptr<Storage> open_storage() {
    auto opened = Storage::open(local, *cluster, own);
    REQUIRE(opened.ok());
    return std::move(opened).value();
  }
  /// Replaces Cluster::open_log: this log has no other members, places nothing and publishes no
  /// events.
  void open_consensus() {
    ConsensusOptions options;
    options.folder = local.state_folder + "/log";
    options.node = node_of(self);
    options.found = true;
    options.replica.wal.segment_bytes = 256 * 1024;
    Consensus::Told told;
    told.applied = [this](const AppliedEntry& entry) {
      for (const Applied& result : entry.results)
        for (const JobId job : result.ended) cluster->news().changed(job);
    };
    told.ready = [] {};
    told.leader_changed = [] {};
    told.renewed = [](const Renewed&) {};
    told.note = [](const std::string&) {};
    told.closed = [](const Error& error) { FAIL(error.message); };
    const Reach alone{[] { return std::vector<PeerId>{}; }, [](PeerId, const wire::LinkMessage&) {},
                      [](PeerId) -> const wire::LinkHello* { return nullptr; }};
    auto opened = Consensus::open(
        *loop, std::move(options), [](const ClusterState&, Instant) { return Placements{}; }, alone,
        std::move(told));
    REQUIRE(opened.ok());
    cluster->replicated().attach(std::move(opened).value());
    until([&] { return cluster->consensus().leads() && cluster->replicated().state() != nullptr; });
    cluster->replicated().set_ready(true);
  }
};

}  // namespace gpl::peer::test
