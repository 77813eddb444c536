#include "peer/execution/preparation.h"

#include <algorithm>
#include <cerrno>
#include <span>
#include <utility>

#include "gpl/config/job_accounts.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/build_support.h"
#include "gpl/core/copies.h"
#include "gpl/core/text.h"
#include "gpl/core/upgrade.h"
#include "gpl/probe/container_runtimes.h"
#include "gpl/wire/codec.h"
#include "gpl/wire/gang_message.h"

namespace gpl::peer {
namespace {

constexpr Duration prepare_again_after = seconds(2);
constexpr Duration look_for_secrets = seconds(60);

/// The job's --grace, as far as this worker allows it.
std::optional<Duration> own_grace(const AttemptOrder& order, const ResourceLimits& limits) {
  const StopOptions* stop = order.description.spec.stop->get();
  if (stop == nullptr || !stop->grace) return std::nullopt;
  return std::min(*stop->grace, limits.max_grace->value_or(*stop->grace));
}

/// Nothing while the peer of node 0 is out of reach.
std::optional<wire::GangPlan> gang_plan_of(const Preparation::Dependencies& deps, GangKeys& keys,
                                           const AttemptOrder& order) {
  const ClusterState* state = deps.replicated.state();
  const JobRecord* job = state != nullptr ? state->find_job(order.job) : nullptr;
  if (job == nullptr || !job->gang || !state->find_under_way(order.fence)) return std::nullopt;
  const MeshOptions& mesh = deps.mesh.options();
  const auto node = static_cast<std::uint32_t>(order.fence.task.value);
  deps.mesh.request_link(job->gang->first_peer);
  const std::optional<net::PeerAddress> first = node == 0
                                                    ? mesh.listen.value_or(net::PeerAddress{"::"})
                                                    : deps.mesh.address_of(job->gang->first_peer);
  if (!first) return std::nullopt;
  const std::optional<std::string> key = keys.find(*state, *job);
  if (!key) return std::nullopt;
  const auto& wishes = order.description.requirement.frameworks;
  return wire::GangPlan{
      .job = order.job,
      .gang = std::get<Gang>(order.description.shape),
      .node = node,
      .peers = job->gang->peers,
      .host = first->host,
      .key = *key,
      .gpus = static_cast<std::uint32_t>(order.allocation.devices.size()),
      .cpus = static_cast<std::uint32_t>(std::max(order.allocation.cpus, 1)),
      .needs_jax = std::any_of(wishes.begin(), wishes.end(),
                               [](const FrameworkWish& wish) { return wish.name == "jax"; }),
      .is_restarted = job->gang->number > 1,
      .grace = own_grace(order, deps.limits)};
}

/// For an environment of this machine. The client warns about the submitter's own.
std::string unused_gpu_warning(const Preparation::Dependencies& deps, const AttemptOrder& order) {
  const std::optional<PeerOffer>& machine = deps.lender.probed();
  if (!machine || order.description.requirement.python || order.allocation.devices.empty())
    return "";
  const auto used = std::ranges::find(machine->environments, order.allocation.environment,
                                      &PythonEnvironment::root);
  return used != machine->environments.end() ? cpu_only_warning(*used) : "";
}

void let_read(std::optional<Isolation>& isolation, const std::string& directory) {
  if (isolation && directory.starts_with(std::string(config::system_home) + "/") &&
      std::ranges::count(isolation->readable, directory) == 0)
    isolation->readable.push_back(directory);
}

bool has_inputs_for(const JobSpec& spec, InputTarget target) {
  return std::ranges::any_of(*spec.inputs, [&](const JobInput& input) {
    return is_value_input(spec, input) == (target == InputTarget::arguments);
  });
}

/// Whether the task's tree must be composed with inputs, or with the checkpoint of another job.
bool needs_composed_tree(const JobRecord& job, TaskId task) {
  const command::Checkpoint* saved = job.checkpoint_of(task);
  return has_inputs_for(job.description->spec, InputTarget::directory) ||
         (saved != nullptr && *saved->is_inherited);
}

/// An estimate for the attempt's files in the store and in their unpacked form.
std::uint64_t space_for(const ClusterState* state, const Fence& attempt) {
  const PlacedTasks* placed = state != nullptr ? state->find_under_way(attempt) : nullptr;
  std::uint64_t bytes = 0;
  if (placed != nullptr)
    for (const DataSet& set : state->find_job(placed->job)->description->requirement.data)
      bytes += 2 * set.size_bytes;
  return bytes;
}

}  // namespace

template <class Entry, class F>
auto Preparation::then(std::map<Fence, Entry>& all, const Fence& attempt, F&& next) {
  return [&all, attempt, next = std::forward<F>(next)](auto&&... what) {
    const auto found = all.find(attempt);
    if (found != all.end()) next(found->second, std::forward<decltype(what)>(what)...);
  };
}

void Preparation::begin(TasksOrder order) {
  const Fence first = order.first.fence;
  std::vector<Fence> attempts = order.attempts();
  // The keeper has no use for it, and an older one would refuse the job.
  order.first.description.notify->clear();
  const auto [entry, is_new] =
      starting_.try_emplace(first, Starting{std::move(order.first), std::move(attempts), {}});
  if (!is_new) return;
  const std::string reason = unreachable_data(entry->second.order.job, first.task);
  reason.empty() ? find_account(first, entry->second) : give_back(first, reason);
}

void Preparation::keeper_lost() {
  while (!starting_.empty()) {
    const Fence last = starting_.begin()->second.attempts.back();
    stop(last);
  }
}

std::map<Fence, Preparation::Starting>::iterator Preparation::starting_with(const Fence& attempt) {
  for (auto at = starting_.lower_bound({attempt.epoch, attempt.attempt, TaskId{0}});
       at != starting_.end() && at->first <= attempt; ++at)
    if (std::binary_search(at->second.attempts.begin(), at->second.attempts.end(), attempt))
      return at;
  return starting_.end();
}

void Preparation::fail(const Fence& attempt, const FailedToStart& failed, bool everywhere) {
  const auto starting = starting_.extract(attempt);
  for (const Fence& each : starting.mapped().attempts) deps_.failed(each, failed, everywhere);
}

void Preparation::find_account(const Fence& attempt, Starting& starting) {
  if (!deps_.isolates_jobs || starting.isolation) return find_inputs(attempt, starting);
  const JobRecord* job = deps_.replicated.known_job(starting.order.job);
  if (job == nullptr) return put_off(attempt);
  Result<JobAccount> account = config::account_for(job->submitter, deps_.local.identity.peer);
  if (!account.ok()) return fail_to_start(attempt, starting, "account", account.error());
  starting.isolation = Isolation{std::move(account).value()};
  find_inputs(attempt, starting);
}

/// The keeper sees only the composed tree, so it reuses a private copy only for the same inputs.
void Preparation::find_inputs(const Fence& attempt, Starting& starting) {
  const AttemptOrder& order = starting.order;
  const JobRecord* job = deps_.replicated.known_job(order.job);
  const bool may_need_tree =
      has_inputs_for(order.description.spec, InputTarget::directory) ||
      (order.description.checkpoint && *order.description.checkpoint->resumes);
  if (starting.has_tree || !may_need_tree ||
      (job != nullptr && !needs_composed_tree(*job, attempt.task))) {
    starting.order.description.spec.inputs->clear();
    return find_arguments(attempt, starting);
  }
  if (job == nullptr || job->has_ended()) return put_off(attempt);
  const auto resolved = [this, attempt](Starting& asked, const Result<ContentId>& tree) {
    JobDescription& description = asked.order.description;
    // An attempt that was stopped and assigned again may wait twice.
    if (asked.has_tree) return;
    if (!tree.ok()) return fail_on_input(attempt, asked, "inputs", tree.error());
    asked.has_tree = true;
    description.tree = tree.value();
    description.spec.inputs->clear();
    find_arguments(attempt, asked);
  };
  deps_.inputs.resolve(*job, InputTarget::directory, order.description.tree, starting.failed_once,
                       then(starting_, attempt, resolved));
}

/// Those of a function are a tree of their own, so that calls have the same copy of the code.
void Preparation::find_arguments(const Fence& attempt, Starting& starting) {
  if (!starting.order.description.spec.calls || starting.has_arguments)
    return find_python(attempt, starting);
  const ClusterState* state = deps_.replicated.state();
  const JobRecord* job = state != nullptr ? state->find_job(starting.order.job) : nullptr;
  if (job == nullptr) return put_off(attempt);
  starting.submitter = job->submitter;
  const ContentId tree = tree_of(*job->description, DataSet::Kind::arguments);
  if (has_inputs_for(job->description->spec, InputTarget::arguments)) {
    if (job->has_ended()) return put_off(attempt);
    const auto resolved = [this, attempt](Starting& asked, const Result<ContentId>& composed) {
      composed.ok() ? unpack_arguments(attempt, composed.value())
                    : fail_on_input(attempt, asked, "arguments", composed.error());
    };
    return deps_.inputs.resolve(*job, InputTarget::arguments, tree, starting.failed_once,
                                then(starting_, attempt, resolved));
  }
  if (tree.empty()) return find_python(attempt, starting);
  const auto brought = [this, attempt, tree](Starting& asked, const Status& status) {
    status.ok() ? unpack_arguments(attempt, tree)
                : fail_to_start(attempt, asked, "arguments", status.error());
  };
  starting.pin =
      deps_.trees.bring(*job, {tree}, starting.failed_once, then(starting_, attempt, brought));
}

void Preparation::unpack_arguments(const Fence& attempt, const ContentId& tree) {
  const auto unpacked = [this, attempt](Starting& asked, const Result<std::string>& folder) {
    // An attempt that was stopped and assigned again may wait twice.
    if (asked.has_arguments) return;
    if (!folder.ok()) return fail_to_start(attempt, asked, "arguments", folder.error());
    asked.order.description.spec.env.push_back({"GPL_INPUT", folder.value()});
    let_read(asked.isolation, folder.value());
    asked.has_arguments = true;
    find_python(attempt, asked);
  };
  // One after the other: tasks are started in their order.
  if (!unpacking_) unpacking_.emplace(deps_.pool);
  unpacking_->ask(
      [tree, &trees = deps_.unpacked] {
        return trees.unpack(*artifact::Digest::from_bytes(tree), {"in", {}, {}}, {});
      },
      then(starting_, attempt, unpacked), Pool::Length::lengthy);
}

void Preparation::fail_to_start(const Fence& attempt, Starting& starting, const std::string& what,
                                const Error& why) {
  if (tries_again(attempt, why, starting.failed_once)) return;
  fail(attempt, FailedToStart{is_disk_full_for_long() ? ENOSPC : 0, 125,
                              "cannot prepare the job's " + what + " on " +
                                  deps_.local.identity.name + ": " + why.message});
}

void Preparation::fail_on_input(const Fence& attempt, Starting& starting, const std::string& what,
                                const Error& why) {
  if (why.code == Code::invalid) return fail(attempt, FailedToStart{0, 125, why.message}, true);
  if (why.code == Code::busy) return give_back(attempt, why.message);
  fail_to_start(attempt, starting, what, why);
}

void Preparation::give_back(const Fence& attempt, const std::string& reason) {
  deps_.local.note("a job goes back into the queue: " + reason);
  if (const auto starting = starting_.find(attempt); starting != starting_.end()) {
    const std::vector<Fence> attempts = starting->second.attempts;
    for (const Fence& each : attempts) stop(each);
    for (const Fence& each : attempts) deps_.failed(each, FailedToStart{EBUSY, 125, reason}, false);
  } else if (bringing_.contains(attempt)) {
    stop(attempt);
    deps_.keeper.send(wire::to_keeper::Staged{attempt, reason, false, "", EBUSY});
  }
}

/// Returns which of the task's data this peer lacks and only unreachable peers have, or "".
std::string Preparation::unreachable_data(JobId id, TaskId task) const {
  const JobRecord* job = deps_.replicated.known_job(id);
  if (job == nullptr || !deps_.trees.is_restored()) return "";
  const ClusterState& state = *deps_.replicated.known_state();
  const auto is_away = [&](PeerId peer) {
    return state.find_peer(peer)->down_at && peer != deps_.local.identity.peer &&
           !deps_.mesh.is_up(peer);
  };
  const auto is_here = [&](const ContentId& tree) { return deps_.trees.is_pinned(tree); };
  const JobDescription& description = *job->description;
  for (const CopyItem& item : tree_items(state, *job)) {
    if (item.holders.empty() || !std::ranges::all_of(item.holders, is_away)) continue;
    const char* what = "its checkpoint is";
    if (item.kind == CopyKind::checkpoint) {
      if (item.tree != job->tree_of(task) || is_here(item.tree)) continue;
    } else if (!std::ranges::all_of(trees_of(description), is_here)) {
      what = "its input files are";
    } else if (!description.spec.secrets.empty() && !deps_.secrets.has(job->request)) {
      what = "its secrets are";
    } else {
      continue;
    }
    std::vector<std::string> names;
    names.reserve(item.holders.size());
    for (const PeerId peer : item.holders) names.push_back(state.find_peer(peer)->offer.name);
    return std::string(what) + " on " + in_words(names) +
           (names.size() == 1 ? ", which is" : ", which are") + " unreachable";
  }
  return "";
}

void Preparation::give_back_stranded() {
  std::map<Fence, JobId> all;
  for (const auto& [attempt, starting] : starting_) all.emplace(attempt, starting.order.job);
  for (const auto& [attempt, bringing] : bringing_) all.emplace(attempt, bringing.job);
  for (const auto& [attempt, job] : all)
    if (const std::string reason = unreachable_data(job, attempt.task); !reason.empty())
      give_back(attempt, reason);
}

void Preparation::find_python(const Fence& attempt, Starting& starting) {
  if (!starting.order.description.requirement.python || starting.remark)
    return activate_python(attempt, starting);
  deps_.pythons.find(starting.order, starting.failed_once,
                     then(starting_, attempt,
                          [this, attempt](Starting& asked, const Result<JobPythons::Found>& found) {
                            if (found.ok()) {
                              asked.order.allocation.environment = found.value().root;
                              asked.remark = found.value().remark;
                              if (found.value().is_unpacked)
                                let_read(asked.isolation, found.value().root);
                              return activate_python(attempt, asked);
                            }
                            fail_to_start(attempt, asked, "Python", found.error());
                          }));
}

void Preparation::activate_python(const Fence& attempt, Starting& starting) {
  const std::string& root = starting.order.allocation.environment;
  if (root.empty() || starting.is_activated) return find_secrets(attempt, starting);
  if (deps_.pythons.is_offered(root)) let_read(starting.isolation, root);
  const Requirement& requirement = starting.order.description.requirement;
  const auto activated = [this, attempt](Starting& asked, const probe::Activation& activation) {
    // An attempt that was stopped and assigned again may wait twice.
    if (std::exchange(asked.is_activated, true)) return;
    probe::add_activation(activation, asked.order.description.spec);
    for (const std::string& warning : {activation.warning, unused_gpu_warning(deps_, asked.order)})
      if (!warning.empty()) asked.remark = asked.remark.value_or("") + "gpl: " + warning + "\n";
    find_secrets(attempt, asked);
  };
  deps_.pythons.activate(root, requirement.python ? *requirement.python->activation : "",
                         starting.isolation, then(starting_, attempt, activated));
}

/// Here, or with the peer that took the submit, or its second holder: one of them may be without a
/// link for a moment.
void Preparation::find_secrets(const Fence& attempt, Starting& starting) {
  const AttemptOrder& order = starting.order;
  if (order.description.spec.secrets.empty()) return start(attempt, {});
  const ClusterState* state = deps_.replicated.state();
  const JobRecord* job = state != nullptr ? state->find_job(order.job) : nullptr;
  if (job == nullptr) return put_off(attempt);
  Result<std::vector<wire::Secret>> here = deps_.secrets.find(job->request);
  const bool is_home = job->submitter.peer == deps_.local.identity.peer;
  std::vector<PeerId> from = deps_.mesh.trusted(job->submitter.peer);
  if (here.ok()) return start(attempt, std::move(here).value());
  const auto give_up = [this, attempt](const Error& why) {
    fail(attempt,
         FailedToStart{0, 125, "the job's secrets are no longer available: " + why.message});
  };
  if (is_home && from.empty()) return give_up(here.error());
  deps_.far.ask_in_turn<wire::SecretsAre>(
      std::move(from), wire::AskSecrets{job->request},
      then(starting_, attempt,
           [this, attempt, give_up](Starting& asked, PeerId, Result<wire::SecretsAre> found) {
             if (found.ok()) return start(attempt, std::move(found.value().secrets));
             const Moment now = deps_.local.loop.now();
             if (!asked.secrets_due) asked.secrets_due = now + look_for_secrets;
             now < *asked.secrets_due ? put_off(attempt) : give_up(found.error());
           }));
}

bool Preparation::prepare_podman() {
  if (deps_.local.loop.now() < podman_ready_until_) return true;
  if (podman_start_.pending() == 0)
    podman_start_.submit(
        probe::start_podman_namespaces,
        [this] { podman_ready_until_ = deps_.local.loop.now() + seconds(60); },
        Pool::Length::lengthy);
  return false;
}

void Preparation::start(const Fence& attempt, std::vector<wire::Secret> secrets) {
  // The scheduler avoids an older keeper, but it may have placed the job before it knew of one.
  const FeatureLevel keeper_level = deps_.keeper.level();
  if (required_level(starting_.at(attempt).order.description) > keeper_level)
    return put_off(attempt);
  if (deps_.isolates_jobs && !deps_.keeper.can_isolate())
    return fail(attempt,
                {EBUSY, 125,
                 "the keeper on " + deps_.local.identity.name +
                     " cannot isolate jobs. It is replaced when its running jobs have ended"});
  const std::optional<PeerOffer>& machine = deps_.lender.probed();
  if (machine &&
      probe::uses_rootless_podman(starting_.at(attempt).order.description.requirement,
                                  machine->host) &&
      !prepare_podman())
    return put_off(attempt, true);
  if (!deps_.neighbours.claim(starting_.at(attempt).order, machine ? machine->host : HostFacts(),
                              deps_.local.loop.now()))
    return put_off(attempt, true);
  if (const AttemptOrder& order = starting_.at(attempt).order; is_gang(order.description)) {
    const std::optional<wire::GangPlan> plan = gang_plan_of(deps_, gang_keys_, order);
    if (!plan) return put_off(attempt, true);
    // The keeper's own binary reads the plan.
    const Result<std::string> encoded = wire::encode_request(*plan, keeper_level);
    if (!encoded.ok()) return put_off(attempt);
    secrets.push_back({wire::gang_plan_variable, hex_of_bytes(encoded.value())});
  }
  const auto addresses = deps_.service_addresses.variables_for(
      starting_.at(attempt).order.description, starting_.at(attempt).isolation);
  if (!addresses.ok())
    return fail(attempt, {EBUSY, 125, "--service: " + addresses.error().message});
  Starting starting = std::move(starting_.extract(attempt).mapped());
  std::ranges::copy(addresses.value(), std::back_inserter(starting.order.description.spec.env));
  const bool followed = deps_.watch.is_attached(starting.order.job);
  if (const AttemptOrder& order = starting.order;
      (order.description.on_loss == OnLoss::restart || is_service(order.description) ||
       *order.description.preemptible ||
       (deps_.local.is_ephemeral && order.description.retries == 0)) &&
      order.try_number > 1)
    starting.remark = std::string("gpl: restarting the ") +
                      (is_service(order.description)    ? "replica"
                       : *order.description.preemptible ? "preemptible job"
                                                        : "job") +
                      " on " + deps_.local.identity.name + " (attempt " +
                      std::to_string(order.try_number) + ")\n" + starting.remark.value_or("");
  if (const auto grace = own_grace(starting.order, deps_.limits);
      grace && grace != (*starting.order.description.spec.stop)->grace)
    starting.remark = starting.remark.value_or("") + "gpl: warning: " + deps_.local.identity.name +
                      " limits --grace to " + format_duration(*grace) + "\n";
  wire::to_keeper::Start start{std::move(starting.order), std::move(secrets), followed,
                               starting.remark.value_or(""), starting.submitter};
  start.limits = deps_.limits;
  start.limits->memory_bytes = start.order.allocation.memory_bytes;
  if (starting.isolation) *start.isolation = std::move(*starting.isolation);
  start.order.fence = starting.attempts.front();
  for (const Fence& each : std::span(starting.attempts).subspan(1))
    start.others.push_back(each.task);
  deps_.keeper.send(std::move(start));
  for (const Fence& each : starting.attempts) deps_.watch.tell(each);
}

void Preparation::bring_files(const wire::from_keeper::NeedsFiles& needs) {
  const auto [entry, is_new] = bringing_.try_emplace(
      needs.attempt, Bringing{needs.job, {}, {}, needs.can_overlay && overlays_});
  if (is_new) bring(needs.attempt, entry->second);
}

void Preparation::bring(const Fence& attempt, Bringing& bringing) {
  const ClusterState* state = deps_.replicated.state();
  const JobRecord* job = state != nullptr ? state->find_job(bringing.job) : nullptr;
  // This peer may just have begun; and what is of no job any more is ended soon.
  if (job == nullptr) return put_off(attempt);
  bringing.tree = job->tree_of(attempt.task);
  if (const auto& wish = job->description->checkpoint) bringing.checkpoint = wish->folder;
  std::vector<ContentId> trees = trees_of(*job->description);
  std::erase(trees, tree_of(*job->description, DataSet::Kind::python));
  if (bringing.tree != job->description->tree) trees.push_back(bringing.tree);
  // The next save must carry these output files on.
  if (const command::Checkpoint* saved = job->latest_save_of(attempt.task);
      saved != nullptr && *saved->has_only_outputs &&
      std::ranges::any_of(saved->holders, [&](PeerId peer) { return deps_.mesh.is_up(peer); }))
    trees.push_back(saved->tree);
  const bool is_short =
      std::holds_alternative<Array>(job->description->shape) || job->description->spec.calls;
  bringing.pin = deps_.trees.bring(
      *job, trees, bringing.failed_once,
      then(bringing_, attempt, [this, attempt, is_short](Bringing& here, const Status& brought) {
        brought.ok() ? add_inputs(attempt, here, is_short)
                     : fail_to_bring(attempt, here, brought.error());
      }));
}

/// The composed tree is known by now, unless this peer has restarted since the keeper got the job.
void Preparation::add_inputs(const Fence& attempt, const Bringing& bringing, bool is_short) {
  const ClusterState* state = deps_.replicated.state();
  const JobRecord* job = state != nullptr ? state->find_job(bringing.job) : nullptr;
  if (job == nullptr || job->has_ended()) return put_off(attempt);
  if (!needs_composed_tree(*job, attempt.task)) return stage(attempt, bringing, is_short);
  const auto resolved = [this, attempt, is_short](Bringing& here, const Result<ContentId>& tree) {
    if (!tree.ok() && tree.error().code == Code::busy)
      return give_back(attempt, tree.error().message);
    if (!tree.ok()) return fail_to_bring(attempt, here, tree.error());
    here.tree = tree.value();
    stage(attempt, here, is_short);
  };
  deps_.inputs.resolve(*job, InputTarget::directory, bringing.tree, bringing.failed_once,
                       then(bringing_, attempt, resolved));
}

void Preparation::cancel_unwanted_inputs(JobId job) {
  const auto is_starting = [&](const auto& each) { return each.second.order.job == job; };
  const auto is_bringing = [&](const auto& each) { return each.second.job == job; };
  if (std::ranges::none_of(starting_, is_starting) && std::ranges::none_of(bringing_, is_bringing))
    deps_.inputs.cancel(job);
}

/// To mount an overlay takes longer than a short task: those of an array, and calls of functions,
/// hand their copies on.
void Preparation::stage(const Fence& attempt, const Bringing& bringing, bool is_short) {
  using Overlay = Staging::Overlay;
  deps_.staging.prepare(attempt, bringing.tree,
                        then(bringing_, attempt,
                             [this, attempt](Bringing& here, const Result<Staging::Files>& files) {
                               if (!files.ok()) return fail_to_bring(attempt, here, files.error());
                               bringing_.erase(attempt);
                               deps_.keeper.send(wire::to_keeper::Staged{
                                   attempt, {}, files.value().can_be_shared, files.value().lower});
                               if (files.value().unpacked) deps_.data.collect(DataSets::Need::tidy);
                             }),
                        !bringing.can_overlay ? Overlay::never
                        : is_short            ? Overlay::unless_shared
                                              : Overlay::gladly,
                        bringing.checkpoint, is_short ? std::nullopt : deps_.data.usage());
}

bool Preparation::is_disk_full_for_long() const {
  constexpr Duration wait_for_space = seconds(10);
  const std::optional<Moment> since = deps_.lender.disk_full_since();
  return since && deps_.local.loop.now() - *since >= wait_for_space;
}

/// Else once: after room was made, and with what the store has found damaged fetched anew.
bool Preparation::tries_again(const Fence& attempt, const Error& why, bool& failed_once) {
  if (is_disk_full_for_long()) return false;
  if (why.code != Code::busy && !deps_.disk.shortage()) {
    if ((why.code != Code::io && why.code != Code::not_found) || std::exchange(failed_once, true))
      return false;
    deps_.local.note(why.message);
    if (why.code == Code::io) {
      deps_.eviction.make_room(space_for(deps_.replicated.known_state(), attempt),
                               [this, attempt] { put_off(attempt); });
      return true;
    }
  }
  put_off(attempt, why.code == Code::busy);
  return true;
}

void Preparation::fail_to_bring(const Fence& attempt, Bringing& bringing, const Error& why) {
  if (tries_again(attempt, why, bringing.failed_once)) return;
  bringing_.erase(attempt);
  deps_.keeper.send(wire::to_keeper::Staged{
      attempt,
      "cannot transfer the job's files to " + deps_.local.identity.name + ": " + why.message, false,
      "", is_disk_full_for_long() ? ENOSPC : 0});
}

void Preparation::put_off(const Fence& attempt, bool briefly) {
  put_off_.insert(attempt);
  if (again_.pending()) return;
  again_ = deps_.local.loop.after(briefly ? milliseconds(200) : prepare_again_after, [this] {
    for (const Fence& each : std::exchange(put_off_, {})) {
      then(starting_, each, [&](Starting& starting) { find_account(each, starting); })();
      then(bringing_, each, [&](Bringing& bringing) { bring(each, bringing); })();
    }
  });
}

bool Preparation::stop(const Fence& attempt) {
  const auto brought = bringing_.extract(attempt);
  if (!brought.empty()) {
    deps_.staging.cancel(attempt);
    if (brought.mapped().pin) deps_.pulls.release(*brought.mapped().pin);
    cancel_unwanted_inputs(brought.mapped().job);
  }
  const auto starting = starting_with(attempt);
  if (starting == starting_.end()) return false;
  std::erase(starting->second.attempts, attempt);
  if (!starting->second.attempts.empty()) return true;
  const auto stopped = starting_.extract(starting);
  deps_.pulls.release(stopped.mapped().pin);
  const JobId job = stopped.mapped().order.job;
  if (std::none_of(starting_.begin(), starting_.end(),
                   [&](const auto& each) { return each.second.order.job == job; }))
    deps_.pythons.give_up(job);
  cancel_unwanted_inputs(job);
  return true;
}

}  // namespace gpl::peer
