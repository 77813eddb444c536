#include "gpl/client/gpu_status.h"

#include <algorithm>
#include <map>
#include <utility>

#include "gpl/core/access_rule.h"
#include "gpl/core/device_visibility.h"
#include "gpl/core/maintenance.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/wire/client_message.h"

namespace gpl::client {
namespace {

/// By DeviceHold::holder.
using GpuUsers = std::map<std::string, wire::GpuUser>;

GpuUsers index_gpu_users(const wire::ClusterStatus& status, const wire::ClusterLoad& load) {
  GpuUsers users;
  for (const wire::GpuUser& user : load.users) users.emplace(name_of_job(user.job), user);
  for (const wire::JobSummary& job : status.active)
    users.try_emplace(name_of_job(job.id),
                      wire::GpuUser{job.id, job.name.empty() ? shell_words(job.command) : job.name,
                                    job.user->empty() ? job.submitter_name : *job.user});
  return users;
}

GpuHolder make_gpu_holder(const DeviceHold& hold, const Accelerator& device,
                          const GpuUsers& users) {
  GpuHolder holder{{}, hold.holder, "", hold.slice, hold.shared_memory_bytes, hold.since, {}};
  if (const Partition* slice = find_slice(device, {hold.kind, hold.index, hold.slice}))
    holder.slice = slice->profile;
  if (const auto user = users.find(hold.holder); user != users.end()) {
    holder.job = user->second.job;
    holder.title = user->second.title;
    holder.user = user->second.user;
  }
  return holder;
}

GpuStatus::State classify_gpu(const wire::PeerSummary& peer, const GpuStatus& gpu) {
  using State = GpuStatus::State;
  const wire::PeerState state = peer.state;
  if (state == wire::PeerState::unreachable || state == wire::PeerState::given_up)
    return State::unreachable;
  if (!gpu.device.usable) return State::unusable;
  if (!gpu.holders.empty()) return State::held;
  if (*gpu.device.drained) return State::drained;
  if (!peer.view.closed.empty() ||
      is_in_maintenance(*peer.view.rules, gpu.device.id, posix::wall_clock()))
    return State::closed;
  return is_busy(gpu.device) ? State::busy : State::free;
}

void add_gpu_load(const wire::PeerLoad& load, GpuStatus& gpu) {
  if (const auto found = std::ranges::find(load.gpus, gpu.device.id, &wire::GpuLoad::device);
      found != load.gpus.end()) {
    gpu.reading = found->reading;
    gpu.history = found->history;
  }
  if (gpu.reading.utilization_percent > 100U) gpu.reading.utilization_percent.reset();
  if (gpu.reading == GpuReading()) gpu.problem = load.problem;
  for (const wire::IdleGpu& idle : load.idle)
    for (GpuHolder& holder : gpu.holders)
      if (idle.job == holder.job && idle.device == gpu.device.id) holder.idle_for = idle.duration;
}

}  // namespace

std::vector<GpuStatus> list_gpus(const wire::ClusterStatus& status, const wire::ClusterLoad& load) {
  const GpuUsers users = index_gpu_users(status, load);
  std::vector<GpuStatus> gpus;
  for (const wire::PeerSummary& peer : status.peers) {
    const auto measured = std::ranges::find(load.peers, peer.id, &wire::PeerLoad::peer);
    for (const Accelerator& device : peer.view.accelerators) {
      GpuStatus& gpu = gpus.emplace_back();
      gpu.peer_id = peer.id;
      gpu.peer = peer.view.name;
      gpu.device = device;
      for (const DeviceHold& hold : peer.view.holds)
        if (hold.kind == device.kind && hold.index == device.index)
          gpu.holders.push_back(make_gpu_holder(hold, device, users));
      gpu.state = classify_gpu(peer, gpu);
      if (const AccessRule* rule = find_barring_rule(*peer.view.rules, device.id,
                                                     {"", milliseconds(1)}, posix::wall_clock()))
        gpu.reserved_for = rule->people;
      if (measured != load.peers.end())
        add_gpu_load(*measured, gpu);
      else if (gpu.state != GpuStatus::State::unreachable)
        gpu.problem = "the machine did not respond in time";
    }
  }
  return gpus;
}

}  // namespace gpl::client
