#pragma once

#include <memory>
#include <string>
#include <vector>

#include "gpl/core/command.h"

/// Fixed values with something in every field.
namespace gpl::wire {

inline JobDescription sample_job() {
  JobDescription job;
  job.spec.command = {"python", "train.py", std::string("\0\xff", 2)};
  job.spec.name = "train";
  job.spec.env = {{"LANG", "C"}, {"EMPTY", ""}};
  job.spec.stage = {"data"};
  job.spec.staging = StagingMode::none;
  job.spec.folder = "/home/ana/work";
  job.spec.outputs = {"*.pt"};
  job.spec.pass_stdin = true;
  job.spec.secrets = {"TOKEN"};
  job.spec.time_limit = seconds(5400);
  job.requirement.gpus = 2;
  job.requirement.kind = AcceleratorKind::cuda;
  job.requirement.gpu_memory_bytes = std::uint64_t{40} << 30;
  job.requirement.gpu_share = true;
  job.requirement.gpu_model = "*H100*";
  job.requirement.compute_capability = ComputeCapability{9, 0};
  job.requirement.cpus = 8;
  job.requirement.memory_bytes = std::uint64_t{64} << 30;
  job.requirement.frameworks = {FrameworkWish::parse("torch.cuda >=2.1,<3").value(),
                                FrameworkWish::parse("jax").value()};
  job.requirement.environment = "ml";
  job.requirement.on = "lab2";
  job.requirement.labels = {{"rack", "7"}};
  job.shape = Array{{TaskId{0}, TaskId{99}}, 4, {{TaskId{5}, TaskId{7}}}};
  job.tree = std::string(32, 't');
  job.on_loss = OnLoss::retry;
  job.lease = seconds(240);
  job.retries = 3;
  job.priority = -5;
  job.after = {{JobId{7}, After::any}};
  job.held = true;
  job.allow_pending = true;
  return job;
}

inline Allocation sample_allocation() {
  return {4,
          std::uint64_t{16} << 30,
          {{{AcceleratorKind::cuda, 1, ""}, std::nullopt},
           {{AcceleratorKind::rocm, 0, "MIG-1"}, std::uint64_t{1} << 33}},
          "/opt/ml"};
}

inline PeerOffer sample_offer() {
  Accelerator card;
  card.id = "cuda:0";
  card.kind = AcceleratorKind::cuda;
  card.vendor = "nvidia";
  card.name = "NVIDIA H100";
  card.index = 1;
  card.uuid = "GPU-1";
  card.memory_bytes = std::uint64_t{80} << 30;
  card.memory_used_bytes = 0;
  card.unified_memory = true;
  card.compute_capability = ComputeCapability{9, 0};
  card.driver = "550.54";
  card.pci = "0000:01:00.0";
  card.mig_mode = false;
  card.partitions = {{"MIG-1", "3g.40gb", std::uint64_t{40} << 30, 2}};
  card.usable = true;
  card.problems = {"hot"};
  FrameworkBuild torch = {"2.4.0+cu121",           "torch", {"torch"}, true,
                          {AcceleratorKind::cuda}, "12.1",  {"old"}};
  return {"lab1",
          {"lab1", "linux", "x86_64", "6.1.0", 64, std::uint64_t{512} << 30},
          {card},
          {{"ml", "/opt/ml", "/opt/ml/bin/python", "3.11.2", {{"torch", torch}}, {"slow"}}},
          {{"nvidia-smi", 18, "no devices"}},
          {{"rack", "7"}},
          2,
          "draining"};
}

/// At least one of each alternative, in their order.
inline std::vector<Command> sample_commands() {
  const Instant at{1750000000123};
  const PeerId peer{0x99aabbccddeeff01};
  const Fence fence{2, AttemptId{300}, TaskId{70000}};
  const command::Placing placing = {{TaskId{1}, TaskId{70000}}, peer, sample_allocation()};
  const RequestId request{0x0123456789abcdef, 0xfedcba9876543210};
  JobDescription gang = JobDescription{};
  gang.shape =
      Gang{4, "own",       2,
           8, seconds(60), Launcher{Launcher::Runs::each_node, {"-n"}, {{"N", "{nodes}"}}, "R"}};
  JobDescription service = JobDescription{};
  service.shape = Service{2};
  return {
      command::Submit{request, {"client-1", peer, 1000}, sample_job(), {placing}, at},
      command::Submit{{}, {}, {}, {}, {}},
      command::Submit{request, {}, gang, {}, at},
      command::Submit{request, {}, service, {}, at},
      command::Place{JobId{12}, placing, at},
      command::PlaceGang{JobId{12}, {{peer, sample_allocation()}}, at},
      command::Start{fence, at},
      command::Report{fence.placing(),
                      {{{TaskId{1}, TaskId{480}}, Exited{255}},
                       {{TaskId{481}, TaskId{481}}, Signalled{9, true}, true},
                       {{TaskId{482}, TaskId{482}}, TimedOut{9}},
                       {{TaskId{483}, TaskId{483}}, Cancelled{15}, false, {}, true},
                       {{TaskId{484}, TaskId{484}}, FailedToStart{2, 127, "no such file"}},
                       {{TaskId{485}, TaskId{499}},
                        FailedToStart{0, 125, "its disk is full"},
                        false,
                        TasksEnd::Refusal::not_now},
                       {{TaskId{500}, TaskId{500}}, Lost{"the peer was given up"}}},
                      at,
                      milliseconds(3000),
                      at},
      command::Report{},
      command::Cancel{JobId{12}, TaskRange{TaskId{5}, TaskId{9}}, at},
      command::Cancel{JobId{12}, std::nullopt, at},
      command::Hold{JobId{12}, at},
      command::Release{JobId{12}, at},
      command::PeerUp{peer, "boot 2", "boot 1", sample_offer(), at},
      command::PeerDown{peer, at},
      command::PeerForgotten{peer, at},
      command::LeasesOver{peer, {fence.placing()}, at},
      command::Prune{{JobId{12}, JobId{13}}, at},
      command::SetFeatureLevel{2, at},
      command::SetEpoch{3, at},
      command::Modify{JobId{12}, {5, seconds(60), "night"}, at},
      command::Withdraw{RequestId{1, 2}, at},
      command::Checkpoint{
          {1, AttemptId{2}, TaskId{3}}, ContentId(32, 'b'), ContentId(32, 'a'), {PeerId{4}}, at},
      command::GiveUpPeer{peer, at},
      command::Copied{JobId{12},
                      fence.placing(),
                      {{TaskId{1}, TaskId{480}}},
                      command::Copied::What::files,
                      peer,
                      true,
                      at},
      command::SetReadiness{fence, Readiness::unused, at},
      command::ReplaceReplicas{JobId{12}, placing, {fence.placing()}, at},
      command::Wake{JobId{12}, at},
      command::SetQuota{{"ana", {2, 4, std::nullopt, no_cap}, true}, at},
      command::UsageTick{seconds(60), at},
      command::Preempt{fence.placing(), at},
      command::ChangeRoster{{1, 2},
                            "ana",
                            "key",
                            roster_change::Invite{"hash", "bob", MemberRole::user, seconds(1), {}},
                            at},
      command::RecordAction{{AuditEvent::Kind::cluster, 0, {1, 2}, at, "ana", "drain", "lab2"}, at},
      command::ChangePool{1, pool_change::ReleaseAllocation{2}, at},
      command::PlaceAhead{peer, fence.placing(), {JobId{13}, JobId{14}}, at},
      command::SetGpuIdleness{
          fence.placing(), {GpuIdleness::Stage::warned, seconds(1), JobId{13}}, at},
      command::SetHistoryLimits{seconds(7200), 5000, at},
      command::Requeue{JobId{12}, TaskRange{TaskId{1}, TaskId{2}}, true, at},
      command::BeginJobs{1000, at},
      command::FreeResources{fence.placing(), seconds(3), at},
      command::AddGpuTime{peer, {{JobId{12}, {2000, 500}}}, at},
      command::RepeatSubmit{{3, 4}, "h", 7, "t", at},
      command::RecallCalls{{fence.placing()}, at},
      command::ChangeRules{peer, {1}, AccessRule{2, "cuda:0", {"ana"}, at, at, "paper", "bob"}, at},
      command::Evict{fence.placing(), EvictionCause::maintenance, "bob", at},
      command::Import{{3, 4},
                      {"", peer, 1000},
                      JobId{12},
                      {},
                      at,
                      at,
                      at,
                      {{TaskRange{}, Exited{3}}},
                      2,
                      {{TaskRange{}, AttemptId{2}, {true, true, false}, 1}},
                      {},
                      {{"lab1"}},
                      "numpy 2"},
      command::SetSilence{fence.placing(), true, at},
  };
}

}  // namespace gpl::wire
