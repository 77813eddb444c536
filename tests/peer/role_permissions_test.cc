#include <doctest/doctest.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "gpl/core/text.h"
#include "peer/clients/members/permissions.h"
#include "session_scene.h"

TEST_SUITE("role permissions") {

using namespace gpl;
using gpl::peer::test::SessionScene;

namespace {

/// A: administrator. U: the user who owns the job. X: another user. O: observer. P: a machine with
/// the role admin. W: the worker that runs the job. V: another worker. J: someone with a ticket.
constexpr std::string_view all_roles = "AUXOPWVJ";

Roster roster_of_all_roles() {
  Roster roster;
  const auto add = [&](char letter, MemberRole role, PeerId machine = {}) {
    roster.members.push_back(
        {std::string(1, letter), role, PublicKey(public_key_bytes, letter), "", machine});
  };
  add('A', MemberRole::admin);
  add('U', MemberRole::user);
  add('X', MemberRole::user);
  add('O', MemberRole::observer);
  add('P', MemberRole::admin, PeerId{99});
  add('W', MemberRole::worker, SessionScene::lab2);
  add('V', MemberRole::worker, SessionScene::lab3);
  return roster;
}

peer::Caller caller_with_role(char letter) {
  const bool is_machine = letter == 'P' || letter == 'W' || letter == 'V';
  const auth::Purpose purpose = letter == 'J' ? auth::Purpose::join
                                : is_machine  ? auth::Purpose::relay
                                              : auth::Purpose::client;
  return peer::identify_caller({PublicKey(public_key_bytes, letter), auth::Role::member, purpose},
                               roster_of_all_roles(), SessionScene::self, {});
}

struct PermissionRow {
  wire::Question request;
  std::string_view allowed;
};

template <class Request>
Request about_job(JobId job) {
  Request request;
  request.job = job;
  return request;
}

std::vector<PermissionRow> permission_table(const JobRecord& record, const Fence& attempt) {
  using namespace wire;
  const JobId job = record.id;
  FetchChunks results;
  results.results->emplace().job = job;
  FetchChunks source_chunks = results;
  source_chunks.results->value().source = true;
  auto source = about_job<AskResults>(job);
  source.source = true;
  return {
      {ListJobs{}, "AUXOP"},
      {AskQueue{}, "AUXOP"},
      {AskCluster{}, "AUXOP"},
      {AskExplanation{}, "AUXOP"},
      {AskMembers{}, "AUXOP"},
      {AskTrustedMachines{}, "AUXOP"},
      {AskChunks{}, "AUXP"},
      {PutChunks{}, "AUXP"},
      {PutManifest{}, "AUXP"},
      {CommitTree{}, "AUXP"},
      {AskTree{}, "AUXP"},
      {AskTransfers{}, "AUXP"},
      {FindEnvironment{}, "AUXP"},
      {SubmitJob{}, "AUXP"},
      {WaitFor{{job}}, "AUXP"},
      {about_job<Follow>(job), "AUP"},
      {about_job<AskResults>(job), "AUP"},
      {about_job<FetchFile>(job), "AUP"},
      {about_job<AskTasks>(job), "AUP"},
      {results, "AUP"},
      {source, "AUP"},
      {source_chunks, "AUP"},
      {about_job<ForgetFiles>(job), "AUP"},
      {about_job<ForgetJob>(job), "AUP"},
      {about_job<SignalTask>(job), "AUP"},
      {about_job<SendInput>(job), "AUP"},
      {about_job<ExecInTask>(job), "AUP"},
      {about_job<WatchRoutes>(job), "AUP"},
      {about_job<WakeService>(job), "AUP"},
      {OpenTunnel{attempt, SessionScene::lab2}, "AUP"},
      {about_job<HoldJob>(job), "AUP"},
      {about_job<RequeueJob>(job), "AUP"},
      {about_job<ReleaseJob>(job), "AUP"},
      {about_job<ModifyJob>(job), "AUP"},
      {about_job<RerunJob>(job), "AUP"},
      {about_job<CancelJob>(job), "AUP"},
      {WithdrawJob{record.request}, "AUP"},
      {FetchManifest{record.description->tree}, "PW"},
      {AskSecrets{record.request}, "PW"},
      {KeepCopy{record.request, {}, {}, {}}, "PW"},
      {FetchChunks{}, "PWV"},
      {AskParts{}, "PWV"},
      {about_job<AskJobNotes>(job), "PWV"},
      {about_job<AskGangKey>(job), "P"},
      {about_job<FollowAttempt>(job), "P"},
      {AskKeptJobs{}, "P"},
      {AskGrant{}, "PWV"},
      {about_job<HandOver>(job), ""},  // only for ephemeral workers
      {AskHealth{}, "AP"},
      {AskData{}, "AP"},
      {DrainPeer{"none"}, "AP"},
      {ResumePeer{"none"}, "AP"},
      {ForgetPeer{"none"}, "AP"},
      // These two also require the peer's own socket.
      {LeaveCluster{}, ""},
      {RecoverCluster{}, ""},
      {InviteMember{}, "A"},
      {EnrolMachine{}, "A"},
      {RevokeMember{}, "A"},
      {RotateKey{}, "A"},
      {AskAuditTrail{}, "A"},
      {SetQuota{}, "A"},
      {SetHistoryLimits{}, "A"},
      {ChangeRules{}, "A"},
      {ClearHome{}, "AUXP"},
      {AskUsage{}, "AUXOP"},
      {AskPools{}, "AUXOP"},
      {AskStatistics{}, "AUXOP"},
      {AskLoad{}, "AUXOPWV"},
      {AskResources{job}, "AUXOPWV"},
      {KeepResources{job, {}}, ""},
      {RecordCheckpoint{{attempt, record.description->tree, "", {}, {}}}, "W"},
      {AskSecrets{record.request, true}, "PW"},
      {AddPool{}, "A"},
      {ControlPool{}, "A"},
      {AskPoolLog{}, "AP"},
      {RedeemTicket{}, "J"},
      // These act only on the caller's own connection.
      {Taken{}, all_roles},
      {ProveDevice{}, all_roles},
      {SignalExec{}, all_roles},
      {TunnelData{}, all_roles},
      {Hello{}, all_roles},
  };
}

}  // namespace

TEST_CASE("each role may send exactly the requests in the table") {
  SessionScene scene;
  JobDescription job;
  job.spec.command = {"true"};
  job.tree = ContentId(32, 't');
  job.checkpoint = CheckpointWish{"state"};
  Submitter other_device = caller_with_role('U').submitter;
  other_device.client = "desk";
  const JobId id = *scene.apply(command::Submit{{9, 9}, other_device, job, {}, Instant{1}}).job;
  const Fence attempt = scene.place(id, SessionScene::lab2);

  std::set<std::size_t> covered;
  for (const PermissionRow& row :
       permission_table(*scene.cluster->replicated().known_job(id), attempt)) {
    covered.insert(row.request.index());
    for (const char role : all_roles) {
      CAPTURE(alternative_name(row.request));
      CAPTURE(role);
      const auto client = scene.connect(caller_with_role(role));
      const bool is_allowed = row.allowed.find(role) != std::string_view::npos;
      const std::uint32_t number = client->ask(row.request);
      // Requests are checked in order, and some have no response.
      const std::uint32_t next = client->ask(wire::AskTransfers{});
      scene.until(
          [&] { return client->closed() || client->count(is_allowed ? next : number) > 0; });
      const auto refusals = client->told<wire::Refused>(number);
      const std::string message = refusals.empty() ? "" : refusals.front().message;
      CAPTURE(message);
      CHECK(is_allowed != (message.starts_with("permission denied") ||
                           message.starts_with("a peer cannot be made to leave")));
    }
  }
  CHECK(covered.size() == std::variant_size_v<wire::Question>);
}

TEST_CASE("a worker may read the output files of its job's producer, but not its source") {
  SessionScene scene;
  const Submitter owner = caller_with_role('U').submitter;
  JobDescription job;
  job.spec.command = {"true"};
  job.tree = ContentId(32, 't');
  const JobId producer = *scene.apply(command::Submit{{9, 8}, owner, job, {}, Instant{1}}).job;
  scene.apply(command::Cancel{producer, std::nullopt, Instant{1}});
  job.after = {{producer, After::any}};
  job.spec.inputs->push_back({producer, "model", "model"});
  scene.place(*scene.apply(command::Submit{{9, 9}, owner, job, {}, Instant{1}}).job,
              SessionScene::lab2);

  const ClusterState& state = *scene.cluster->replicated().state();
  for (const bool is_source : {false, true}) {
    auto listing = about_job<wire::AskResults>(producer);
    listing.source = is_source;
    wire::FetchChunks chunks;
    chunks.results->emplace().job = producer;
    chunks.results->value().source = is_source;
    CHECK(peer::is_needed_by_worker(state, SessionScene::lab2, listing) != is_source);
    CHECK(peer::is_needed_by_worker(state, SessionScene::lab2, chunks) != is_source);
  }
}

TEST_CASE("a member key grants nothing by itself, and a person's key cannot act as a machine") {
  for (const auth::Purpose purpose :
       {auth::Purpose::client, auth::Purpose::relay, auth::Purpose::callback})
    for (const char letter : {'?', 'A'}) {
      const peer::Caller caller =
          peer::identify_caller({PublicKey(public_key_bytes, letter), auth::Role::member, purpose},
                                roster_of_all_roles(), SessionScene::self, {});
      CHECK((caller.rights != peer::Caller::Rights::none) ==
            (letter == 'A' && purpose == auth::Purpose::client));
    }
}

TEST_CASE("a machine gets a link only under the peer ID that the roster lists for its key") {
  mesh_scene::Scene scene;
  mesh_scene::Member& admin = scene.member(1);
  mesh_scene::Member& worker = scene.member(2);
  worker.options.key = scene.key.derive(auth::Role::member).value();
  Roster& roster = admin.options.roster;
  roster.version.changes = 1;
  roster.members = {
      {"w", MemberRole::worker, auth::bytes_of(worker.options.own.public_half), "", PeerId{3}}};
  admin.start();
  worker.start({mesh_scene::at_port(admin.port())});
  scene.until([&] { return !worker.twins.empty(); });
  CHECK(worker.twins.front().message.ends_with("registered for another peer ID"));
  roster.members.front().peer = worker.id();
  admin.mesh->set_roster(roster);
  scene.until([&] { return admin.mesh->is_worker(worker.id()); });
  CHECK(admin.mesh->trusted({}).empty());
}

}  // TEST_SUITE("role permissions")
