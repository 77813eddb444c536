// Requests for measurements. The entry peer collects them from the machines that took them.
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "gpl/core/text.h"
#include "peer/clients/answers.h"

namespace gpl::peer {
namespace {

constexpr Duration measurement_timeout = seconds(1);
/// Of all histories in one response, which must fit the send queue of an observer.
constexpr std::size_t max_response_points = 48'000;
constexpr std::size_t max_gpu_user_title_bytes = 200;

wire::PeerLoad local_load(const LoadContext& context, const wire::AskLoad& request) {
  wire::PeerLoad load;
  load.peer = context.local.identity.peer;
  context.gpu_monitor.report(request, load);
  load.idle = context.job_monitor.idle_gpus();
  const net::Traffic traffic = net::total_traffic();
  load.loop_delay = std::optional(context.loop_delay.longest());
  load.sent_bytes = traffic.sent_bytes;
  load.disk_bytes = context.disk.total_bytes();
  load.disk_usable_bytes = context.disk.usable_bytes();
  load.received_bytes = traffic.received_bytes;
  context.replicated.consensus().report_progress(load);
  return load;
}

std::vector<wire::GpuUser> list_gpu_users(const LoadContext& context, const ClusterState& state) {
  std::set<JobId> jobs;
  for (const PeerId peer : state.peers())
    for (const AttemptId id : state.placed_on(peer))
      if (const PlacedTasks& placed = *state.find_placed(id); !placed.allocation.devices.empty())
        jobs.insert(placed.job);
  const auto user_of = displayed_user_of(context.status);
  std::vector<wire::GpuUser> users;
  for (const JobId id : jobs) {
    const JobRecord& job = *state.find_job(id);
    const JobSpec& spec = job.description->spec;
    const std::string title = spec.name.empty() ? shell_words(shortened(spec.command)) : spec.name;
    users.push_back({id, title.substr(0, max_gpu_user_title_bytes), user_of(job)});
  }
  return users;
}

class LoadAnswer : public AnsweringWith<LoadContext> {
 public:
  LoadAnswer(ClientSession& session, OpenQuestion question, const LoadContext& context,
             const wire::AskLoad& request)
      : AnsweringWith(session, std::move(question), context), request_(request) {}

  void begin() override {
    const ClusterState* state = session().state_for(question());
    if (state == nullptr) return;
    if (session().caller().is_peer)
      return answer(wire::ClusterLoad{{local_load(context(), request_)}, {}});
    std::vector<PeerId> others;
    std::size_t cards = 0;
    for (const PeerId peer : state->peers()) {
      if (!is_wanted(peer)) continue;
      cards += state->find_peer(peer)->offer.accelerators.size();
      if (peer != context().local.identity.peer && context().mesh.is_up(peer))
        others.push_back(peer);
    }
    if (cards * request_.points > max_response_points)
      request_.points = static_cast<std::uint32_t>(max_response_points / cards);
    ask_each(others, request_, measurement_timeout, [this](const Said& said) { respond(said); });
  }

 private:
  bool is_wanted(PeerId peer) const { return request_.peer == PeerId{} || request_.peer == peer; }

  void respond(const Said& responses) {
    const ClusterState* state = session().state_for(question());
    if (state == nullptr) return;
    wire::ClusterLoad all{{}, list_gpu_users(context(), *state)};
    if (is_wanted(context().local.identity.peer))
      all.peers.push_back(local_load(context(), request_));
    for (const auto& [peer, response] : responses) {
      const auto* load = std::get_if<wire::ClusterLoad>(&response);
      if (load != nullptr && load->peers.size() == 1 && load->peers.front().peer == peer)
        all.peers.push_back(load->peers.front());
    }
    answer(std::move(all));
  }

  wire::AskLoad request_;
};

/// The peers that run the job, have run it, or hold results for an ephemeral worker.
std::set<PeerId> measuring_peers(const ClusterState& state, const JobRecord& job) {
  std::set<PeerId> peers(job.workers.begin(), job.workers.end());
  for (const JobWorker& worker : *job.attempt_peers) peers.insert(worker.id);
  for (const AttemptId id : state.placed_of(job.id)) peers.insert(state.find_placed(id)->peer);
  if (peers.empty() && !job.ran_on.empty())  // see JobRules::has_no_rows
    for (const PeerId peer : state.peers())
      if (state.find_peer(peer)->offer.name == job.ran_on) peers.insert(peer);
  return peers;
}

class ResourcesAnswer : public AnsweringWith<LoadContext> {
 public:
  ResourcesAnswer(ClientSession& session, OpenQuestion question, const LoadContext& context,
                  const wire::AskResources& request)
      : AnsweringWith(session, std::move(question), context), request_(request) {}

  void begin() override {
    const JobRecord* job = session().job_for(question(), request_.job, false);
    if (job == nullptr) return;
    JobMonitor& monitor = context().job_monitor;
    if (auto live = monitor.live_resources_of(*job))
      machines_[context().local.identity.peer] = std::move(*live);
    if (!session().caller().is_peer) choose_sources(*context().replicated.state(), *job);
    context().pool.ask(ticket(), monitor.store().loader(job->id, job->request),
                       [this](std::vector<wire::ResourceRecord> records) {
                         for (wire::ResourceRecord& record : records) {
                           record.resources.idle.clear();  // only a live meter knows
                           machines_.try_emplace(record.resources.peer, record.resources);
                         }
                         ask_each({sources_.begin(), sources_.end()}, request_, measurement_timeout,
                                  [this](const Said& said) { respond(said); });
                       });
  }

 private:
  void choose_sources(const ClusterState& state, const JobRecord& job) {
    Mesh& mesh = context().mesh;
    for (const PeerId peer : measuring_peers(state, job)) {
      if (peer == context().local.identity.peer) continue;
      const auto listed = std::ranges::find(*job.attempt_peers, peer, &JobWorker::id);
      workers_[peer] = listed != job.attempt_peers->end() ? listed->name : context().names.of(peer);
      if (mesh.is_up(peer)) sources_.insert(peer);
    }
    // An absent worker may have been ephemeral, and any of these may have its measurements.
    if (sources_.size() < workers_.size())
      for (const PeerId peer : mesh.trusted(job.submitter.peer)) sources_.insert(peer);
  }

  /// A machine's own report replaces a copy. One with the role worker reports only about itself.
  void add(PeerId source, const std::vector<wire::MachineResources>& machines) {
    for (const wire::MachineResources& machine : machines) {
      if (!is_well_formed(machine)) continue;
      if (machine.peer == source)
        machines_.insert_or_assign(source, machine);
      else if (!context().mesh.roster().is_worker(source))
        machines_.try_emplace(machine.peer, machine);
    }
  }

  void respond(const Said& responses) {
    for (const auto& [peer, response] : responses)
      if (const auto* resources = std::get_if<wire::JobResources>(&response)) {
        add(peer, resources->machines);
        workers_.erase(peer);
      }
    wire::JobResources all;
    std::size_t points = 0;
    for (auto& [peer, machine] : machines_) {
      points += machine.history.size();
      if (!request_.with_history || points > max_response_points) machine.history.clear();
      all.machines.push_back(std::move(machine));
    }
    std::ranges::stable_sort(all.machines, {}, &wire::MachineResources::name);
    for (const auto& [peer, name] : workers_)
      if (!machines_.contains(peer)) all.unreachable.push_back(name);
    std::ranges::sort(all.unreachable);
    answer(std::move(all));
  }

  wire::AskResources request_;
  std::set<PeerId> sources_;
  std::map<PeerId, std::string> workers_;  ///< the names of those that have not responded
  std::map<PeerId, wire::MachineResources> machines_;
};

}  // namespace

void report_load(const LoadContext& context, ClientSession& session, const OpenQuestion& question,
                 const wire::AskLoad& asked) {
  if (asked.span < Duration{} || asked.span > wire::AskLoad::max_span ||
      asked.points > wire::AskLoad::max_points)
    return session.refuse(
        question,
        {Code::invalid, "a GPU history is limited to " + format_duration(wire::AskLoad::max_span) +
                            " and " + counted(wire::AskLoad::max_points, "point")});
  session.work_on<LoadAnswer>(question, context, asked);
}

void report_resources(const LoadContext& context, ClientSession& session,
                      const OpenQuestion& question, const wire::AskResources& asked) {
  session.work_on<ResourcesAnswer>(question, context, asked);
}

void keep_resources(const LoadContext& context, ClientSession& session,
                    const OpenQuestion& question, const wire::KeepResources& asked) {
  const JobRecord* job = session.job_for(question, asked.job, false);
  if (job == nullptr) return;
  if (!asked.resources || asked.resources->peer != session.caller().worker ||
      !is_well_formed(*asked.resources))
    return session.refuse(question, {Code::invalid, "invalid measurements of a job"});
  context.job_monitor.store().save(job->id, {job->request, *asked.resources, {}});
  session.answer(question, wire::Done{});
}

}  // namespace gpl::peer
