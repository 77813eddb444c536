#include "peer/execution/preparation/attempt_starts.h"

#include <algorithm>
#include <cerrno>
#include <span>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/probe/container_runtimes.h"
#include "gpl/wire/codec.h"
#include "gpl/wire/gang_message.h"

namespace gpl::peer {
namespace {

/// The job's --grace, as far as this worker allows it.
std::optional<Duration> own_grace(const AttemptOrder& order, const ResourceLimits& limits) {
  const StopOptions* stop = order.description.spec.stop->get();
  if (stop == nullptr || !stop->grace) return std::nullopt;
  return std::min(*stop->grace, limits.max_grace->value_or(*stop->grace));
}

/// Nothing while the peer of node 0 is out of reach.
std::optional<wire::GangPlan> gang_plan_of(const AttemptStarts::Dependencies& deps, GangKeys& keys,
                                           const AttemptOrder& order) {
  const ClusterState* state = deps.replicated.state();
  const JobRecord* job = state != nullptr ? state->find_job(order.job) : nullptr;
  const TaskId task = order.fence.task;
  const GangTry* gang = job != nullptr ? job->gang_at(task) : nullptr;
  if (gang == nullptr || !state->find_under_way(order.fence)) return std::nullopt;
  const MeshOptions& mesh = deps.mesh.options();
  const auto node = job->gang ? static_cast<std::uint32_t>(task.value) : node_number_of(task);
  deps.mesh.request_link(gang->first_peer);
  const std::optional<net::PeerAddress> first = node == 0
                                                    ? mesh.listen.value_or(net::PeerAddress{"::"})
                                                    : deps.mesh.address_of(gang->first_peer);
  if (!first) return std::nullopt;
  const std::optional<std::string> key = keys.find(*state, order.job, *gang);
  if (!key) return std::nullopt;
  const auto& wishes = order.description.requirement.frameworks;
  return wire::GangPlan{
      .job = order.job,
      .gang = *gang_of(order.description.shape),
      .node = node,
      .peers = gang->peers,
      .host = first->host,
      .key = *key,
      .gpus = static_cast<std::uint32_t>(order.allocation.devices.size()),
      .cpus = static_cast<std::uint32_t>(std::max(order.allocation.cpus, 1)),
      .needs_jax = std::any_of(wishes.begin(), wishes.end(),
                               [](const FrameworkWish& wish) { return wish.name == "jax"; }),
      .is_restarted = state->try_of(order.job, task) > 1,
      .grace = own_grace(order, deps.limits),
      .task = job->gang ? std::nullopt : std::optional(array_task_of(task))};
}

}  // namespace

bool AttemptStarts::prepare_podman() {
  if (deps_.local.loop.now() < podman_ready_until_) return true;
  if (podman_start_.pending() == 0)
    podman_start_.submit(
        probe::start_podman_namespaces,
        [this] { podman_ready_until_ = deps_.local.loop.now() + seconds(60); },
        Pool::Length::lengthy);
  return false;
}

AttemptStarts::Readiness AttemptStarts::prepare(PreparedAttempts& starting) {
  LaunchSpec& launch = starting.launch;
  const std::optional<PeerOffer>& machine = deps_.lender.probed();
  if (const Requirement& asked = starting.order.description.requirement; *asked.image) {
    if (!machine) return Later{true};
    const std::optional<ContainerRuntime> runtime = choose_runtime(asked, machine->host);
    if (!runtime)
      return FailedToStart{EBUSY, 125,
                           "no container runtime on " + deps_.local.identity.name +
                               " can run the job. Run 'gpl doctor' there"};
    if (!deps_.lender.runtimes().is_tested(*runtime) ||
        (probe::uses_rootless_podman(asked, machine->host) && !prepare_podman()))
      return Later{true};
  }
  if (!deps_.neighbours.claim(starting.order, machine ? machine->host : HostFacts(),
                              deps_.local.loop.now()))
    return Later{true};
  if (const AttemptOrder& order = starting.order; is_gang(order.description)) {
    // In a large cluster, this may be the first link between the two peers.
    const JobRecord* job = deps_.replicated.known_job(order.job);
    if (const GangTry* gang = job != nullptr ? job->gang_at(order.fence.task) : nullptr;
        gang != nullptr && deps_.mesh.relay_of(gang->first_peer) != PeerId{} &&
        deps_.mesh.is_reachable_from(gang->first_peer).has_value())
      return FailedToStart{EBUSY, 125, "no direct connection to " + gang->peers.front()};
    const std::optional<wire::GangPlan> plan = gang_plan_of(deps_, gang_keys_, order);
    if (!plan) return Later{true};
    launch.secrets.push_back({wire::gang_plan_variable, hex_of_bytes(wire::encode(*plan))});
  }
  const auto addresses =
      deps_.service_addresses.variables_for(starting.order.description, launch.isolation);
  if (!addresses.ok()) return FailedToStart{EBUSY, 125, "--service: " + addresses.error().message};
  launch.service_variables = addresses.value();
  return Ready{};
}

void AttemptStarts::start(PreparedAttempts starting) {
  const AttemptOrder& order = starting.order;
  const JobDescription& job = order.description;
  LaunchSpec& launch = starting.launch;
  const bool followed = deps_.watch.is_attached(order.job);
  std::string remark;
  if ((job.on_loss == OnLoss::restart || is_service(job) || *job.preemptible ||
       (deps_.local.is_ephemeral && job.retries == 0)) &&
      order.try_number > 1)
    remark = std::string("gpl: restarting the ") +
             (is_service(job)    ? "replica"
              : *job.preemptible ? "preemptible job"
                                 : "job") +
             " on " + deps_.local.identity.name + " (attempt " + std::to_string(order.try_number) +
             ")\n";
  remark += launch.python_remark;
  if (const auto grace = own_grace(order, deps_.limits); grace && grace != (*job.spec.stop)->grace)
    remark += "gpl: warning: " + deps_.local.identity.name + " limits --grace to " +
              format_duration(*grace) + "\n";
  wire::to_keeper::Start start{order_for_keeper(std::move(starting.order), launch),
                               std::move(launch.secrets), followed, remark + launch.input_remark,
                               launch.submitter};
  start.limits = deps_.limits;
  start.limits->memory_bytes = start.order.allocation.memory_bytes;
  if (launch.isolation) *start.isolation = std::move(*launch.isolation);
  start.order.fence = starting.attempts.front();
  for (const Fence& each : std::span(starting.attempts).subspan(1))
    start.others.push_back(each.task);
  deps_.keeper.send(std::move(start));
  for (const Fence& each : starting.attempts) deps_.watch.tell(each);
}

}  // namespace gpl::peer
