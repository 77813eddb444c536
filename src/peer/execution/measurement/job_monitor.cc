#include "peer/execution/measurement/job_monitor.h"

#include <algorithm>
#include <system_error>
#include <thread>
#include <utility>

#include "gpl/core/copies.h"
#include "gpl/posix/clock.h"

namespace gpl::peer {
namespace {

constexpr Duration resource_save_interval = seconds(30);
constexpr Duration round_poll_interval = milliseconds(20);
constexpr int max_round_polls = 50;

std::uint64_t ms_between(Instant from, Instant to) {
  return static_cast<std::uint64_t>(std::max(to - from, Duration{}).count_ms);
}

void set_reservation(const Allocation& allocation, const PeerOffer& offer,
                     wire::MachineResources& resources) {
  resources.cpus = static_cast<std::uint32_t>(allocation.cpus);
  resources.memory_bytes = allocation.memory_bytes;
  resources.gpus = static_cast<std::uint32_t>(allocation.devices.size());
  for (const DeviceClaim& claim : allocation.devices) {
    const Accelerator* card = find_device(offer.accelerators, claim.device);
    if (card == nullptr) continue;
    const Partition* slice = find_slice(*card, claim.device);
    const auto whole = slice != nullptr ? slice->memory_bytes : card->memory_bytes;
    resources.gpu_memory_bytes =
        std::max(resources.gpu_memory_bytes, claim.shared_memory_bytes.value_or(whole.value_or(0)));
  }
}

}  // namespace

JobMonitor::JobMonitor(const Dependencies& deps) : deps_(deps), store_(deps.local, deps.pool) {
  deps_.cluster.events().tick.subscribe(ticket_, [this] { start_round(); });
  deps_.cluster.events().job_forgotten.subscribe(ticket_, [this](JobId job) {
    jobs_.erase(job);
    store_.forget(job);
  });
}

JobMonitor::~JobMonitor() {
  for (const auto& [id, job] : jobs_) store_.save(id, job.meter.record());
}

JobMonitor::Job* JobMonitor::find_or_open(JobId id, const Fence& attempt, Instant started_at) {
  if (const auto found = jobs_.find(id); found != jobs_.end()) return &found->second;
  const ClusterState* state = deps_.cluster.replicated().known_state();
  const PlacedTasks* placed = state != nullptr ? state->find_under_way(attempt) : nullptr;
  if (placed == nullptr || placed->job != id) return nullptr;
  const JobRecord& job = *state->find_job(id);
  const PeerOffer& offer = state->find_peer(placed->peer)->offer;
  wire::ResourceRecord record;
  for (wire::ResourceRecord& stored : store_.load(id, job.request))
    if (stored.resources.peer == deps_.local.identity.peer) record = std::move(stored);
  // A GPU stays idle across a restart of the worker, but not into another attempt.
  std::erase_if(record.resources.idle, [&](const wire::IdleGpu& gpu) {
    return gpu.duration > posix::wall_clock() - started_at;
  });
  record.request = job.request;
  record.resources.peer = deps_.local.identity.peer;
  record.resources.name = offer.name;
  set_reservation(state->holder_of(*placed).granted(), offer, record.resources);
  Job opened{JobMeter(std::move(record), started_at, deps_.idle_after),
             job.description->spec.calls.has_value(),
             deps_.local.loop.now() + resource_save_interval};
  return &jobs_.emplace(id, std::move(opened)).first->second;
}

void JobMonitor::take(const wire::from_keeper::Running& running) {
  if (!running.started_at) return;
  auto tree = *running.pid > 0 ? std::make_shared<TreeProbe>(*running.pid) : nullptr;
  attempts_.try_emplace(running.attempt,
                        Attempt{running.job, *running.started_at, *running.pid, std::move(tree)});
}

void JobMonitor::take(const wire::from_keeper::Ended& ended) {
  const Fence& fence = ended.attempt.fence;
  const auto attempt = attempts_.extract(fence);
  if (!ended.attempt.started_at || (!*ended.usage && !jobs_.contains(ended.job))) return;
  Job* job = find_or_open(ended.job, fence, *ended.attempt.started_at);
  if (job == nullptr) return;
  if (const auto& usage = *ended.usage) {
    job->meter.count(
        {fence, usage->cpu_ms,
         std::max<std::uint64_t>(ms_between(*ended.attempt.started_at, ended.attempt.at), 1)});
    // The kernel's peak catches spikes between samples, but it includes mapped files.
    const std::uint64_t files = attempt ? attempt.mapped().peak_mapped_file_bytes : 0;
    job->meter.raise_peak_memory(usage->max_resident_bytes -
                                 std::min(usage->max_resident_bytes, files));
  }
  job->meter.end_attempt(fence);
  job->is_saved = false;
  if (!deps_.local.is_ephemeral) return;
  // This worker may leave before the next round.
  const ClusterState* state = deps_.cluster.replicated().known_state();
  const PlacedTasks* placed = state != nullptr ? state->find_under_way(fence) : nullptr;
  if (placed != nullptr && placed->tasks.back().last == fence.task) save(ended.job, *job);
}

void JobMonitor::start_round() {
  if (attempts_.empty() && jobs_.empty()) return;
  std::vector<std::shared_ptr<TreeProbe>> trees;
  for (const auto& [fence, attempt] : attempts_)
    if (attempt.tree) trees.push_back(attempt.tree);
  if (trees.empty()) return finish_round();
  std::packaged_task<void()> task([trees = std::move(trees)] {
    for (const auto& tree : trees) tree->measure();
  });
  round_ = task.get_future();
  try {
    std::thread(std::move(task)).detach();
  } catch (const std::system_error&) {
    return finish_round();  // Jobs have used up the account's threads.
  }
  await_round(max_round_polls);
}

void JobMonitor::await_round(int polls_left) {
  poll_.cancel();
  if (polls_left == 0 || round_.wait_for(std::chrono::seconds(0)) == std::future_status::ready)
    return finish_round();
  poll_ = deps_.local.loop.after(round_poll_interval,
                                 [this, polls_left] { await_round(polls_left - 1); });
}

void JobMonitor::finish_round() {
  for (auto& [fence, attempt] : attempts_) {
    Job* job = find_or_open(attempt.job, fence, attempt.started_at);
    const auto measured = attempt.tree ? attempt.tree->take() : std::nullopt;
    if (job == nullptr || !measured) continue;
    const auto& [usage, at] = *measured;
    const wire::CountedAttempt counted = job->meter.counted(fence);
    if (attempt.last && usage.cpu_ms >= attempt.last->usage.cpu_ms)
      job->meter.count({fence, counted.cpu_ms + usage.cpu_ms - attempt.last->usage.cpu_ms,
                        counted.run_ms + ms_between(attempt.last->at, at)});
    else if (!job->shares_process)
      job->meter.count({fence, usage.cpu_ms, ms_between(attempt.started_at, at)});
    job->meter.add_memory(usage.memory_bytes);
    attempt.last = measured;
    attempt.peak_mapped_file_bytes =
        std::max(attempt.peak_mapped_file_bytes, usage.mapped_file_bytes);
  }
  const ClusterState* state = deps_.cluster.replicated().known_state();
  const auto assigned =
      state != nullptr ? held_gpus(*state) : std::map<JobId, JobMeter::HeldGpus>();
  for (auto at = jobs_.begin(); at != jobs_.end();) {
    auto& [id, job] = *at;
    const auto gpus = assigned.find(id);
    const bool stays = gpus != assigned.end();
    if (stays) {
      const wire::ResourceTotals& totals = job.meter.record().resources.totals;
      const GpuTime before{totals.gpu_ms, totals.gpu_busy_ms};
      job.meter.close_interval(posix::wall_clock(), gpus->second);
      if (totals.gpu_ms > before.measured_ms) {
        unreported_[id].measured_ms += totals.gpu_ms - before.measured_ms;
        unreported_[id].busy_ms += totals.gpu_busy_ms - before.busy_ms;
      }
      job.is_saved = false;
    }
    if (!stays || job.next_save_at <= deps_.local.loop.now()) save(id, job);
    at = stays ? std::next(at) : jobs_.erase(at);
  }
  if (state != nullptr) report_gpu_time();
}

/// A report that fails is not repeated. Its time then counts as unmeasured.
void JobMonitor::report_gpu_time() {
  constexpr Duration interval = seconds(60);
  const Moment now = deps_.local.loop.now();
  const auto is_here = [&](const auto& each) { return jobs_.contains(each.first); };
  if (unreported_.empty() || (now < next_report_at_ && std::ranges::all_of(unreported_, is_here)))
    return;
  next_report_at_ = now + interval;
  const Command report = command::AddGpuTime{deps_.local.identity.peer,
                                             std::exchange(unreported_, {}), posix::wall_clock()};
  deps_.cluster.replicated().propose(report, [](const Result<Applied>&) {});
}

std::map<JobId, JobMeter::HeldGpus> JobMonitor::held_gpus(const ClusterState& state) const {
  std::map<JobId, JobMeter::HeldGpus> jobs;
  std::map<std::string, int> holders;
  for (const AttemptId id : state.placed_on(deps_.local.identity.peer)) {
    const PlacedTasks& placed = *state.find_placed(id);
    JobMeter::HeldGpus& gpus = jobs[placed.job];
    for (const DeviceClaim& claim : placed.allocation.devices) {
      const std::string device = device_id(claim.device.kind, claim.device.index);
      const JobMeter::HeldGpu gpu{deps_.gpus.reading_of(device), !claim.device.slice.empty(),
                                  deps_.gpus.age_of(device)};
      if (gpus.emplace(device, gpu).second) ++holders[device];
    }
  }
  for (auto& [job, gpus] : jobs)
    for (auto& [device, gpu] : gpus) gpu.is_shared = gpu.is_shared || holders[device] > 1;
  return jobs;
}

void JobMonitor::save(JobId id, Job& job) {
  if (std::exchange(job.is_saved, true)) return;
  job.next_save_at = deps_.local.loop.now() + resource_save_interval;
  store_.save(id, job.meter.record());
  if (!deps_.local.is_ephemeral) return;
  const JobRecord* record = deps_.cluster.replicated().known_job(id);
  if (record == nullptr) return;
  std::vector<PeerId> holders = deps_.cluster.mesh().trusted(record->submitter.peer);
  std::erase_if(holders, [&](PeerId peer) {
    return !can_adopt_results(*deps_.cluster.replicated().known_state(), peer);
  });
  // Unlike results, measurements never delay an outcome, so a failure is not retried.
  deps_.cluster.far().ask_in_turn<wire::Done>(std::move(holders),
                                              wire::KeepResources{id, job.meter.record().resources},
                                              [](PeerId, const Result<wire::Done>&) {});
}

std::optional<wire::MachineResources> JobMonitor::live_resources_of(const JobRecord& job) const {
  const auto active = jobs_.find(job.id);
  if (active == jobs_.end()) return std::nullopt;
  wire::MachineResources own = active->second.meter.record().resources;
  for (wire::IdleGpu& idle : own.idle) idle.job = job.id;
  const bool is_running =
      std::ranges::any_of(attempts_, [&](const auto& each) { return each.second.job == job.id; });
  const bool is_between_tasks =
      !job.has_ended() && std::holds_alternative<Array>(job.description->shape);
  if (!is_running && !is_between_tasks) {
    own.current.reset();
    own.idle.clear();
  }
  return own;
}

std::map<Fence, pid_t> JobMonitor::first_processes() const {
  std::map<Fence, pid_t> all;
  for (const auto& [fence, attempt] : attempts_)
    if (attempt.pid > 0) all.emplace(fence, attempt.pid);
  return all;
}

std::vector<wire::IdleGpu> JobMonitor::idle_gpus() const {
  std::vector<wire::IdleGpu> all;
  for (const auto& [id, job] : jobs_)
    for (const wire::IdleGpu& idle : job.meter.record().resources.idle)
      all.push_back({id, idle.device, idle.duration});
  return all;
}

}  // namespace gpl::peer
