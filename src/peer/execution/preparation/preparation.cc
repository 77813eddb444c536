#include "peer/execution/preparation/preparation.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>
#include <variant>

#include "gpl/attempt/cached_environment.h"
#include "gpl/attempt/pixi_activation.h"
#include "gpl/config/caller_variables.h"
#include "gpl/config/job_accounts.h"
#include "gpl/config/job_environment.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/build_support.h"
#include "gpl/core/environment_builds.h"
#include "gpl/core/one_of.h"
#include "gpl/core/text.h"
#include "peer/execution/preparation/task_trees.h"

namespace gpl::peer {
namespace {

constexpr Duration look_for_secrets = seconds(60);

/// For an environment of this machine. The client warns about the submitter's own.
std::string unused_gpu_warning(const Lender& lender, const AttemptOrder& order,
                               const LaunchSpec& launch) {
  const std::optional<PeerOffer>& machine = lender.probed();
  if (!machine || order.description.requirement.python || launch.locked_python ||
      order.allocation.devices.empty())
    return "";
  const auto used =
      std::ranges::find(machine->environments, launch.python_root, &PythonEnvironment::root);
  return used != machine->environments.end() ? cpu_only_warning(*used) : "";
}

/// As a last resort the command starts unchecked, so a mistake of the check costs only placement.
/// A refusal counts for the whole job, so all tasks must have the same program.
bool may_decline(const ClusterState& state, const JobRecord& record, const Allocation& allocation,
                 PeerId self) {
  const JobDescription& job = *record.description;
  return !*allocation.is_last_resort && job.requirement.on.empty() && !*job.requirement.image &&
         !job.spec.calls && !*job.spec.batch && !*job.spec.is_session &&
         !(record.gang && refuses_permanently(record.refused_by, self)) && !is_build(job) &&
         !is_notification(job) && job.spec.command.front().find('{') == std::string::npos &&
         state.peers().size() > 1;
}

void let_read(std::optional<Isolation>& isolation, const std::string& directory) {
  if (isolation && directory.starts_with(std::string(config::system_home) + "/") &&
      std::ranges::count(isolation->readable, directory) == 0)
    isolation->readable.push_back(directory);
}

}  // namespace

Preparation::Preparation(Dependencies deps) : deps_(std::move(deps)) {
  deps_.files.stopped.subscribe(ticket_, [this](JobId job) { cancel_unwanted_inputs(job); });
}

void Preparation::run_step(Starting& entry) {
  static constexpr std::array steps = {
      &Preparation::find_sealed_values, &Preparation::find_stored_values,
      &Preparation::find_account,       &Preparation::find_inputs,
      &Preparation::find_arguments,     &Preparation::find_tools,
      &Preparation::activate_tools,     &Preparation::find_locked,
      &Preparation::find_python,        &Preparation::activate_python,
      &Preparation::find_secrets,       &Preparation::start,
  };
  (this->*steps.at(entry.step))(entry);
}

void Preparation::next_step(Starting& entry) {
  ++entry.step;
  run_step(entry);
}

void Preparation::retry_later(Starting& entry, bool is_brief) {
  entry.is_paused = true;
  retries_.add(entry.order.fence, is_brief);
}

bool Preparation::retry_after_error(Starting& entry, const Error& why) {
  entry.is_paused = true;  // set first, because making room calls other components
  if (deps_.faults.tries_again(entry.order.fence, why, entry.failed_once, retries_)) return true;
  entry.is_paused = false;
  return false;
}

/// The request may date from before the attempt was stopped and assigned again.
void Preparation::retry(const Fence& attempt) {
  const auto found = starting_.find(attempt);
  if (found != starting_.end() && std::exchange(found->second.is_paused, false))
    run_step(found->second);
}

void Preparation::begin(TasksOrder order) {
  const Fence first = order.first.fence;
  const auto [at, is_new] = starting_.try_emplace(first);
  if (!is_new) return;
  Starting& entry = at->second;
  entry.attempts = order.attempts();
  entry.order = std::move(order.first);
  entry.launch.python_root = entry.order.allocation.environment;
  const ClusterState* state = deps_.replicated.state();
  if (const JobRecord* job = state != nullptr ? state->find_job(entry.order.job) : nullptr) {
    entry.launch.submitter = job->submitter;
    entry.launch.may_decline =
        may_decline(*state, *job, entry.order.allocation, deps_.local.identity.peer);
  }
  const std::string reason = deps_.faults.unreachable_data(entry.order.job, first.task);
  reason.empty() ? run_step(entry) : give_back(entry, reason);
}

void Preparation::find_sealed_values(Starting& entry) {
  entry.order.description.spec.sealed->empty() ? next_step(entry) : find_values(entry, true);
}

void Preparation::find_stored_values(Starting& entry) {
  entry.order.description.spec.variables_tree->empty() ? next_step(entry)
                                                       : find_values(entry, false);
}

void Preparation::find_values(Starting& entry, bool is_sealed) {
  const JobRecord* job = deps_.replicated.known_job(entry.order.job);
  if (job == nullptr || job->has_ended()) return retry_later(entry);
  entry.launch.restricts_caller = *entry.order.description.requirement.shell &&
                                  job->submitter.peer != deps_.local.identity.peer;
  auto found = entry.ticket.guard([this, &entry, is_sealed](const Result<std::string>& plain) {
    const JobSpec& spec = entry.order.description.spec;
    Boxed<JobSpec>& values = entry.launch.values;
    if (!values) values.emplace().env = spec.env;
    if (is_sealed && spec.calls) values->calls.emplace();
    const Status restored = !plain.ok() ? plain.error()
                            : is_sealed ? restore_values(*values, plain.value())
                                        : restore_variables(*values, plain.value());
    if (restored.ok()) return next_step(entry);
    if (const std::string reason =
            deps_.faults.unreachable_data(entry.order.job, entry.order.fence.task);
        !reason.empty())
      return give_back(entry, reason);
    // Loss of contact must not fail the task, so only time with a reachable leader counts.
    const PeerId leader =
        deps_.replicated.is_open() ? deps_.replicated.consensus().facts().leader : PeerId{};
    const Moment now = deps_.local.loop.now();
    if (!entry.values_due || (leader != deps_.local.identity.peer && !deps_.mesh.is_linked(leader)))
      entry.values_due = now + look_for_secrets;
    if (now < *entry.values_due) return retry_later(entry);
    fail(entry, FailedToStart{0, 125,
                              "cannot decrypt the job's variables and arguments: " +
                                  restored.error().message + ". Submit the job again"});
  });
  is_sealed ? deps_.values.find(*job, std::move(found))
            : deps_.variables.find(*job, true, std::move(found));
}

void Preparation::find_account(Starting& entry) {
  if (!deps_.starts.isolates_jobs()) return next_step(entry);
  const JobRecord* job = deps_.replicated.known_job(entry.order.job);
  if (job == nullptr) return retry_later(entry);
  if (!accounts_) accounts_.emplace(account_threads_.emplace(deps_.local.loop, 2));
  accounts_->ask([owner = job->submitter,
                  self = deps_.local.identity.peer] { return config::isolation_for(owner, self); },
                 entry.ticket.guard([this, &entry](Result<Isolation> account) {
                   if (!account.ok())
                     return give_back(entry, "cannot find the job's account on " +
                                                 deps_.local.identity.name + ": " +
                                                 account.error().message);
                   entry.launch.isolation = std::move(account).value();
                   next_step(entry);
                 }));
}

/// The keeper sees only the composed tree, so it reuses a private copy only for the same inputs.
void Preparation::find_inputs(Starting& entry) {
  JobDescription& description = entry.order.description;
  const JobRecord* job = deps_.replicated.known_job(entry.order.job);
  if (job == nullptr) return retry_later(entry);
  const TaskId task = entry.order.fence.task;
  if (description.checkpoint && !resumes(*job, task))
    description.checkpoint->resume_arguments->clear();
  if (has_attempt_tree(*job, task)) {
    // No copy has this tree, so the keeper requests the files of each attempt.
    entry.launch.tree =
        artifact::digest_of(attempt::AttemptFolder::name_of(entry.order.fence)).bytes();
    return next_step(entry);
  }
  if (!has_inputs_for(description.spec, InputTarget::directory)) return next_step(entry);
  if (job->has_ended()) return retry_later(entry);
  const auto resolved = [this, &entry](const Result<JobInputs::Resolved>& tree) {
    if (!tree.ok()) return fail_on_input(entry, "inputs", tree.error());
    entry.launch.tree = tree.value().tree;
    entry.launch.input_remark = tree.value().remark;
    next_step(entry);
  };
  deps_.inputs.resolve(*job, InputTarget::directory, description.tree, entry.failed_once,
                       entry.ticket.guard(resolved));
}

/// A function's arguments are a separate tree, so that its calls share one copy of the code.
void Preparation::find_arguments(Starting& entry) {
  if (!entry.order.description.spec.calls) return next_step(entry);
  const ClusterState* state = deps_.replicated.state();
  const JobRecord* job = state != nullptr ? state->find_job(entry.order.job) : nullptr;
  if (job == nullptr) return retry_later(entry);
  const ContentId tree = tree_of(*job->description, DataSet::Kind::arguments);
  if (has_inputs_for(job->description->spec, InputTarget::arguments)) {
    if (job->has_ended()) return retry_later(entry);
    const auto resolved = [this, &entry](const Result<JobInputs::Resolved>& composed) {
      composed.ok() ? unpack_arguments(entry, composed.value().tree)
                    : fail_on_input(entry, "arguments", composed.error());
    };
    return deps_.inputs.resolve(*job, InputTarget::arguments, tree, entry.failed_once,
                                entry.ticket.guard(resolved));
  }
  if (tree.empty()) return next_step(entry);
  const auto fetched = [this, &entry, tree](const Status& status) {
    status.ok() ? unpack_arguments(entry, tree) : retry_or_fail(entry, "arguments", status.error());
  };
  entry.pin = deps_.trees.bring(*job, {tree}, entry.failed_once, entry.ticket.guard(fetched));
}

void Preparation::unpack_arguments(Starting& entry, const ContentId& tree) {
  const auto unpacked = [this, &entry](const Result<std::string>& directory) {
    if (!directory.ok()) return retry_or_fail(entry, "arguments", directory.error());
    entry.launch.arguments_directory = directory.value();
    let_read(entry.launch.isolation, directory.value());
    next_step(entry);
  };
  // A strand keeps the tasks in their order.
  if (!unpacking_) unpacking_.emplace(deps_.pool);
  unpacking_->ask(
      [tree, &trees = deps_.unpacked] {
        return trees.unpack(*artifact::Digest::from_bytes(tree),
                            artifact::UnpackedTrees::arguments_form(), {});
      },
      entry.ticket.guard(unpacked), Pool::Length::lengthy);
}

void Preparation::find_tools(Starting& entry) {
  const ToolEnvironment* tools = entry.order.description.requirement.tools->get();
  if (tools == nullptr) return next_step(entry);
  const JobRecord* job = deps_.replicated.known_job(entry.order.job);
  const std::optional<PeerOffer>& machine = deps_.lender.probed();
  if (job == nullptr || job->has_ended() || !machine) return retry_later(entry);
  const ContentId tree = tree_of(*job->description, DataSet::Kind::tools);
  const auto do_without = [this, &entry, tools](const std::string& cause) {
    entry.launch.input_remark += "gpl: warning: the job runs on " + deps_.local.identity.name +
                                 " without the environment " +
                                 printable(tools->root + ", because " + cause) + "\n";
    entry.failed_once = false;
    next_step(entry);
  };
  if (const std::string obstacle =
          tree.empty() ? "its files were not sent" : find_obstacle(*tools, machine->host);
      !obstacle.empty())
    return do_without(obstacle);
  const auto unpacked = [this, &entry, do_without](const Result<JobPythons::Found>& found) {
    if (found.ok()) {
      entry.launch.tools_root = found.value().root;
      next_step(entry);
    } else if (!retry_after_error(entry, found.error())) {
      do_without("it cannot be prepared there: " + found.error().message);
    }
  };
  const auto fetched = [this, &entry, tools, tree, unpacked](const Status& status) {
    status.ok() ? deps_.pythons.unpack_tools(*tools, tree, entry.ticket.guard(unpacked))
                : unpacked(status.error());
  };
  entry.pin = deps_.trees.bring(*job, {tree}, entry.failed_once, entry.ticket.guard(fetched));
}

void Preparation::activate_tools(Starting& entry) {
  LaunchSpec& launch = entry.launch;
  if (launch.tools_root.empty()) return next_step(entry);
  let_read(launch.isolation, launch.tools_root);
  const auto activated = [this, &entry, &launch](probe::Activation activation) {
    launch.tools_path = launch.tools_root + "/bin";
    // As a variable of the job, PATH would hide its Python.
    if (const auto path =
            std::ranges::find(activation.variables, "PATH", &EnvironmentVariable::name);
        path != activation.variables.end()) {
      if (!path->value.empty()) launch.tools_path = path->value;
      activation.variables.erase(path);
    }
    if (!activation.warning.empty()) launch.input_remark += "gpl: " + activation.warning + "\n";
    launch.tools_activation = std::move(activation);
    next_step(entry);
  };
  deps_.pythons.activate(launch.tools_root, attempt::early_activation(entry.order.description),
                         launch.isolation, false, entry.ticket.guard(activated));
}

void Preparation::find_locked(Starting& entry) {
  if (!*entry.order.description.requirement.locked) return next_step(entry);
  const JobRecord* job = deps_.replicated.known_job(entry.order.job);
  if (job == nullptr || job->has_ended()) return retry_later(entry);
  const auto looked_up = [this, &entry](const Result<LockedEnvironments::Found>& found) {
    found.ok() ? use_locked(entry, found.value())
               : retry_or_fail(entry, "environment", found.error());
  };
  locked_.find(*job, entry.launch.isolation, entry.ticket.guard(looked_up));
}

void Preparation::use_locked(Starting& entry, const LockedEnvironments::Found& found) {
  const JobDescription& description = entry.order.description;
  LaunchSpec& launch = entry.launch;
  LockedEnvironment locked = **description.requirement.locked;
  locked.key = found.key;
  if (is_build(description)) {
    launch.build_command = {"gpl", "__environment", found.cache->path(), locked.file, locked.key};
    launch.build_command.append_range(locked.options);
    // The key describes this process's settings. The keeper may have those of an earlier one.
    launch.build_variables = config::toolchain_variables();
  } else if (found.is_complete) {
    AttemptOrder cached;  // apply_to reads only the job's directory
    cached.description.spec.folder = description.spec.folder;
    attempt::CachedEnvironment(found.cache->path(), std::move(locked)).apply_to(cached);
    launch.locked_python = std::move(cached.description.requirement.python);
    launch.python_root = std::move(cached.allocation.environment);
  } else {
    return handle_unbuilt(entry, found.error);
  }
  launch.locked_key = found.key;
  next_step(entry);
}

void Preparation::handle_unbuilt(Starting& entry, const std::string& build_error) {
  const JobDescription& description = entry.order.description;
  const LockedEnvironment& locked = **description.requirement.locked;
  const JobRecord* job = deps_.replicated.known_job(entry.order.job);
  if (job == nullptr) return retry_later(entry);
  const std::optional<BuildFailure> failure =
      build_failure(*deps_.replicated.known_state(), *job, deps_.local.identity.peer);
  if (!failure) {
    FailedToStart unbuilt{EBUSY, 125, "its environment is not built yet", true};
    unbuilt.lends_gpu = *locked.compiles_for_gpu && deps_.lender.hides_other_gpus();
    return fail(entry, unbuilt);
  }
  // A machine that refused the build refuses the job likewise, so the job waits or goes elsewhere.
  const std::optional<Outcome> outcome =
      deps_.replicated.known_state()->outcome_of(failure->job, TaskId{0});
  if (const auto* refused = outcome ? std::get_if<FailedToStart>(&*outcome) : nullptr;
      refused != nullptr && refused->exit == 125)
    return fail(entry, FailedToStart{refused->errno_value, 125, refused->message});
  const std::string message = "cannot build the environment from " + relative_path(locked.file) +
                              " on " + deps_.local.identity.name + " (see 'gpl logs " +
                              std::to_string(failure->job.value) +
                              "'): " + (build_error.empty() ? failure->reason : build_error);
  const bool lacks_tool = outcome == Outcome{Exited{127}};
  if (!description.requirement.python)
    return fail(entry, FailedToStart{0, 125, message}, !lacks_tool);
  // The submitter's environment is outdated, so it is the last resort.
  if (lacks_tool && entry.launch.may_decline && !is_gang(description))
    return fail(entry,
                FailedToStart{ENOENT, 127, "uv is not installed on " + deps_.local.identity.name,
                              false, true});
  entry.fallback_warning = "warning: " + printable(message) + ". The job uses " +
                           description.requirement.python->environment.name;
  next_step(entry);
}

void Preparation::find_python(Starting& entry) {
  if (!entry.order.description.requirement.python || entry.launch.locked_key)
    return next_step(entry);
  const auto found = [this, &entry](const Result<JobPythons::Found>& python) {
    if (!python.ok()) return retry_or_fail(entry, "Python", python.error());
    entry.launch.python_root = python.value().root;
    entry.launch.python_remark = python.value().remark;
    if (python.value().is_unpacked) let_read(entry.launch.isolation, python.value().root);
    next_step(entry);
  };
  deps_.pythons.find(entry.order, entry.failed_once, entry.ticket.guard(found));
}

void Preparation::activate_python(Starting& entry) {
  LaunchSpec& launch = entry.launch;
  const std::string& root = launch.python_root;
  if (root.empty()) return next_step(entry);
  if (deps_.pythons.is_offered(root)) let_read(launch.isolation, root);
  const auto activated = [this, &entry, &launch](probe::Activation activation) {
    const std::string programs = launch.python_root + "/bin:";
    for (EnvironmentVariable& each : activation.variables)
      if (const std::size_t at = each.value.find(programs);
          each.name == "PATH" && at != std::string::npos && !launch.tools_path.empty())
        each.value.insert(at + programs.size(), launch.tools_path + ":");
    for (const std::string& warning : {entry.fallback_warning, activation.warning,
                                       unused_gpu_warning(deps_.lender, entry.order, launch)})
      if (!warning.empty()) launch.python_remark += "gpl: " + warning + "\n";
    launch.python_activation = std::move(activation);
    next_step(entry);
  };
  // Unlike the attempt, the activation does not get the whole cache.
  std::optional<Isolation> isolation = launch.isolation;
  if (launch.locked_key) let_read(isolation, root);
  const JobDescription& job = entry.order.description;
  deps_.pythons.activate(root, python_activation_script(job, launch), isolation,
                         job.spec.calls.has_value(), entry.ticket.guard(activated));
}

/// The secrets are on this peer, the home peer or the second holder. A link may be down briefly.
void Preparation::find_secrets(Starting& entry) {
  const AttemptOrder& order = entry.order;
  if (order.description.spec.secrets.empty() && !is_build(order.description))
    return next_step(entry);
  const ClusterState* state = deps_.replicated.state();
  const JobRecord* job = state != nullptr ? state->find_job(order.job) : nullptr;
  if (job == nullptr) return retry_later(entry);
  job = &source_of_secrets(*state, *job);
  if (job->description->spec.secrets.empty()) return next_step(entry);
  const auto use = [this, &entry](std::vector<wire::Secret> secrets) {
    entry.launch.secrets = std::move(secrets);
    next_step(entry);
  };
  const auto give_up = [this, &entry](const Error& why) {
    fail(entry, FailedToStart{0, 125, "the job's secrets are no longer available: " + why.message});
  };
  Result<std::vector<wire::Secret>> here = deps_.secrets.find(job->request);
  if (here.ok()) return use(std::move(here).value());
  std::vector<PeerId> from = deps_.mesh.trusted(job->submitter.peer, *job->input_copies);
  if (job->submitter.peer == deps_.local.identity.peer && from.empty())
    return give_up(here.error());
  deps_.far.ask_in_turn<wire::SecretsAre>(
      std::move(from), wire::AskSecrets{job->request},
      entry.ticket.guard([this, &entry, use, give_up](PeerId, Result<wire::SecretsAre> found) {
        if (found.ok()) return use(std::move(found.value().secrets));
        const Moment now = deps_.local.loop.now();
        if (!entry.secrets_due) entry.secrets_due = now + look_for_secrets;
        now < *entry.secrets_due ? retry_later(entry) : give_up(found.error());
      }));
}

void Preparation::start(Starting& entry) {
  const Fence attempt = entry.order.fence;
  if (has_unprepared_predecessor(attempt)) {
    entry.is_paused = true;
    awaiting_turn_.insert(attempt);
    return;
  }
  std::visit(
      Overloaded{[&](const AttemptStarts::Later& delay) { retry_later(entry, delay.is_brief); },
                 [&](const FailedToStart& failed) { fail(entry, failed); },
                 [&](const AttemptStarts::Ready&) {
                   deps_.starts.start(std::move(starting_.extract(attempt).mapped()));
                   resume_awaiting();
                 }},
      deps_.starts.prepare(entry));
}

/// The keeper runs the jobs of a slot in order, but only among those that it knows.
bool Preparation::has_unprepared_predecessor(const Fence& attempt) const {
  const AttemptId slot = *starting_.at(attempt).order.slot;
  return slot != AttemptId{} &&
         std::any_of(starting_.begin(), starting_.find(attempt), [&](const auto& each) {
           return each.first.attempt == slot || *each.second.order.slot == slot;
         });
}

void Preparation::resume_awaiting() {
  if (awaiting_turn_.empty() || resumption_.pending()) return;
  resumption_ = deps_.local.loop.after({}, [this] {
    for (const Fence& attempt : std::exchange(awaiting_turn_, {})) {
      if (starting_.contains(attempt) && has_unprepared_predecessor(attempt))
        awaiting_turn_.insert(attempt);
      else
        retry(attempt);
    }
  });
}

void Preparation::fail(Starting& entry, const FailedToStart& failed, bool everywhere) {
  const std::vector<Fence> attempts = std::move(entry.attempts);
  starting_.erase(starting_.find(entry.order.fence));
  resume_awaiting();
  for (const Fence& each : attempts) deps_.failed(each, failed, everywhere);
}

void Preparation::retry_or_fail(Starting& entry, const std::string& what, const Error& why) {
  if (retry_after_error(entry, why)) return;
  fail(entry, FailedToStart{deps_.faults.is_disk_full_for_long() ? ENOSPC : 0, 125,
                            "cannot prepare the job's " + what + " on " +
                                deps_.local.identity.name + ": " + why.message});
}

void Preparation::fail_on_input(Starting& entry, const std::string& what, const Error& why) {
  if (why.code == Code::invalid) return fail(entry, FailedToStart{0, 125, why.message}, true);
  if (why.code == Code::busy) return give_back(entry, why.message);
  retry_or_fail(entry, what, why);
}

void Preparation::give_back(const Starting& entry, const std::string& reason) {
  deps_.local.note("a job goes back into the queue: " + reason);
  const std::vector<Fence> attempts = entry.attempts;  // the last stop destroys the entry
  for (const Fence& each : attempts) stop(each);
  for (const Fence& each : attempts) deps_.failed(each, FailedToStart{EBUSY, 125, reason}, false);
}

void Preparation::give_back_stranded() {
  std::map<Fence, JobId> all;
  for (const auto& [attempt, starting] : starting_) all.emplace(attempt, starting.order.job);
  for (const auto& [attempt, job] : all)
    if (const std::string reason = deps_.faults.unreachable_data(job, attempt.task);
        !reason.empty() && starting_.contains(attempt))
      give_back(starting_.at(attempt), reason);
  deps_.files.give_back_stranded();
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

void Preparation::cancel_unwanted_inputs(JobId job) {
  const auto is_starting = [&](const auto& each) { return each.second.order.job == job; };
  if (std::ranges::none_of(starting_, is_starting) && !deps_.files.has_attempt_of(job))
    deps_.inputs.cancel(job);
}

bool Preparation::stop(const Fence& attempt) {
  deps_.files.stop(attempt);
  const auto starting = starting_with(attempt);
  if (starting == starting_.end()) return false;
  std::erase(starting->second.attempts, attempt);
  if (!starting->second.attempts.empty()) return true;
  const std::uint64_t pin = starting->second.pin;
  const JobId job = starting->second.order.job;
  starting_.erase(starting);
  resume_awaiting();
  deps_.pulls.release(pin);
  if (std::none_of(starting_.begin(), starting_.end(),
                   [&](const auto& each) { return each.second.order.job == job; }))
    deps_.pythons.give_up(job);
  cancel_unwanted_inputs(job);
  return true;
}

}  // namespace gpl::peer
