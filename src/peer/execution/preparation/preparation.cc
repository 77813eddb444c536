#include "peer/execution/preparation/preparation.h"

#include <algorithm>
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
#include "gpl/core/packed_environment.h"
#include "gpl/core/text.h"
#include "peer/execution/preparation/task_trees.h"

namespace gpl::peer {
namespace {

constexpr Duration look_for_secrets = seconds(60);

/// For an environment of this machine. The client warns about the submitter's own.
std::string unused_gpu_warning(const Lender& lender, const AttemptOrder& order) {
  const std::optional<PeerOffer>& machine = lender.probed();
  if (!machine || order.description.requirement.python || order.allocation.devices.empty())
    return "";
  const auto used = std::ranges::find(machine->environments, order.allocation.environment,
                                      &PythonEnvironment::root);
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

/// The caller's values win if that environment was active, because they may have changed since.
void merge_activation(probe::Activation activation, JobDescription& job) {
  const Requirement& needs = job.requirement;
  const CallerState* caller = job.spec.caller->get();
  if (caller != nullptr && !activation.variables.empty()) {
    const auto own = unpack_environment(caller->variables).value_or({});
    const auto is_active = [&](const std::string& root) {
      return std::ranges::count(own, EnvironmentVariable{"CONDA_PREFIX", root}) > 0;
    };
    if ((needs.python && is_active(needs.python->environment.root)) ||
        (*needs.tools && is_active((*needs.tools)->root)))
      std::erase_if(activation.variables, [&](const EnvironmentVariable& each) {
        // Of a search path, a cluster's job has inherited only some entries.
        return each.name != "CONDA_PREFIX" && (*needs.shell || !each.name.ends_with("PATH")) &&
               std::ranges::count(own, each.name, &EnvironmentVariable::name) > 0;
      });
  }
  probe::add_activation(activation, job.spec);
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

void Preparation::begin(TasksOrder order) {
  const Fence first = order.first.fence;
  std::vector<Fence> attempts = order.attempts();
  const auto [entry, is_new] =
      starting_.try_emplace(first, Starting{{std::move(order.first), std::move(attempts)}});
  if (!is_new) return;
  // No copy has this tree, so the keeper asks for the files of each attempt.
  if (AttemptOrder& own = entry->second.order; has_attempt_trees(own.description)) {
    own.description.tree = artifact::digest_of(attempt::AttemptFolder::name_of(first)).bytes();
    entry->second.has_tree = true;
  }
  const ClusterState* state = deps_.replicated.state();
  if (const JobRecord* job =
          state != nullptr ? state->find_job(entry->second.order.job) : nullptr) {
    entry->second.submitter = job->submitter;
    entry->second.order.may_decline =
        may_decline(*state, *job, entry->second.order.allocation, deps_.local.identity.peer);
  }
  const std::string reason = deps_.faults.unreachable_data(entry->second.order.job, first.task);
  reason.empty() ? find_values(first, entry->second) : give_back(first, reason);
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
  resume_awaiting();
  for (const Fence& each : starting.mapped().attempts) deps_.failed(each, failed, everywhere);
}

/// This comes first, because the later steps add variables.
void Preparation::find_values(const Fence& attempt, Starting& starting) {
  const bool is_sealed = !starting.order.description.spec.sealed->empty();
  if (!is_sealed && starting.order.description.spec.variables_tree->empty())
    return find_account(attempt, starting);
  const JobRecord* job = deps_.replicated.known_job(starting.order.job);
  if (job == nullptr || job->has_ended()) return retries_.add(attempt);
  const bool is_from_here = job->submitter.peer == deps_.local.identity.peer;
  const auto found = [this, attempt, is_sealed, is_from_here](Starting& asked,
                                                              const Result<std::string>& values) {
    JobSpec& spec = asked.order.description.spec;
    // An attempt that was stopped and assigned again may wait twice.
    if (is_sealed ? spec.sealed->empty() : spec.variables_tree->empty()) return;
    const Status restored = !values.ok() ? values.error()
                            : is_sealed  ? restore_values(spec, values.value())
                                         : restore_variables(spec, values.value());
    // A job of a private queue that has become a cluster has all of its caller's variables.
    if (*asked.order.description.requirement.shell && !is_from_here && *spec.caller) {
      JobDescription in_cluster = asked.order.description;
      *in_cluster.requirement.shell = {};
      config::restrict_variables(**spec.caller, in_cluster);
    }
    if (restored.ok()) return find_values(attempt, asked);
    if (const std::string reason = deps_.faults.unreachable_data(asked.order.job, attempt.task);
        !reason.empty())
      return give_back(attempt, reason);
    // Loss of contact must not fail the task, so only time with a reachable leader counts.
    const PeerId leader =
        deps_.replicated.is_open() ? deps_.replicated.consensus().facts().leader : PeerId{};
    const Moment now = deps_.local.loop.now();
    if (!asked.values_due || (leader != deps_.local.identity.peer && !deps_.mesh.is_linked(leader)))
      asked.values_due = now + look_for_secrets;
    if (now < *asked.values_due) return retries_.add(attempt);
    fail(attempt, FailedToStart{0, 125,
                                "cannot decrypt the job's variables and arguments: " +
                                    restored.error().message + ". Submit the job again"});
  };
  is_sealed ? deps_.values.find(*job, then(starting_, attempt, found))
            : deps_.variables.find(*job, true, then(starting_, attempt, found));
}

void Preparation::find_account(const Fence& attempt, Starting& starting) {
  if (!deps_.starts.isolates_jobs() || starting.isolation) return find_inputs(attempt, starting);
  const JobRecord* job = deps_.replicated.known_job(starting.order.job);
  if (job == nullptr) return retries_.add(attempt);
  if (!accounts_) accounts_.emplace(account_threads_.emplace(deps_.local.loop, 2));
  accounts_->ask(
      [owner = job->submitter, self = deps_.local.identity.peer] {
        return config::isolation_for(owner, self);
      },
      then(starting_, attempt, [this, attempt](Starting& asked, Result<Isolation> account) {
        // An attempt that was stopped and assigned again may wait twice.
        if (asked.isolation) return;
        if (!account.ok())
          return give_back(attempt, "cannot find the job's account on " +
                                        deps_.local.identity.name + ": " + account.error().message);
        asked.isolation = std::move(account).value();
        find_inputs(attempt, asked);
      }));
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
  if (job == nullptr || job->has_ended()) return retries_.add(attempt);
  const auto resolved = [this, attempt](Starting& asked, const Result<JobInputs::Resolved>& tree) {
    JobDescription& description = asked.order.description;
    // An attempt that was stopped and assigned again may wait twice.
    if (asked.has_tree) return;
    if (!tree.ok()) return fail_on_input(attempt, asked, "inputs", tree.error());
    asked.has_tree = true;
    description.tree = tree.value().tree;
    asked.input_remark = tree.value().remark;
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
  if (job == nullptr) return retries_.add(attempt);
  const ContentId tree = tree_of(*job->description, DataSet::Kind::arguments);
  if (has_inputs_for(job->description->spec, InputTarget::arguments)) {
    if (job->has_ended()) return retries_.add(attempt);
    const auto resolved = [this, attempt](Starting& asked,
                                          const Result<JobInputs::Resolved>& composed) {
      composed.ok() ? unpack_arguments(attempt, composed.value().tree)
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
        return trees.unpack(*artifact::Digest::from_bytes(tree),
                            artifact::UnpackedTrees::arguments_form(), {});
      },
      then(starting_, attempt, unpacked), Pool::Length::lengthy);
}

void Preparation::fail_to_start(const Fence& attempt, Starting& starting, const std::string& what,
                                const Error& why) {
  if (deps_.faults.tries_again(attempt, why, starting.failed_once, retries_)) return;
  fail(attempt, FailedToStart{deps_.faults.is_disk_full_for_long() ? ENOSPC : 0, 125,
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
  const std::vector<Fence> attempts = starting_.at(attempt).attempts;
  for (const Fence& each : attempts) stop(each);
  for (const Fence& each : attempts) deps_.failed(each, FailedToStart{EBUSY, 125, reason}, false);
}

void Preparation::give_back_stranded() {
  std::map<Fence, JobId> all;
  for (const auto& [attempt, starting] : starting_) all.emplace(attempt, starting.order.job);
  for (const auto& [attempt, job] : all)
    if (const std::string reason = deps_.faults.unreachable_data(job, attempt.task);
        !reason.empty() && starting_.contains(attempt))
      give_back(attempt, reason);
  deps_.files.give_back_stranded();
}

void Preparation::find_locked(const Fence& attempt, Starting& starting) {
  const JobRecord* job = deps_.replicated.known_job(starting.order.job);
  if (job == nullptr || job->has_ended()) return retries_.add(attempt);
  const auto looked_up = [this, attempt](Starting& asked,
                                         const Result<LockedEnvironments::Found>& found) {
    // An attempt that was stopped and assigned again may wait twice.
    if (asked.remark || !*asked.order.description.requirement.locked) return;
    found.ok() ? use_locked(attempt, asked, found.value())
               : fail_to_start(attempt, asked, "environment", found.error());
  };
  locked_.find(*job, starting.isolation, then(starting_, attempt, looked_up));
}

void Preparation::use_locked(const Fence& attempt, Starting& starting,
                             const LockedEnvironments::Found& found) {
  JobDescription& description = starting.order.description;
  LockedEnvironment& locked = **description.requirement.locked;
  locked.key = found.key;
  if (is_build(description)) {
    description.spec.command = {"gpl", "__environment", found.cache->path(), locked.file,
                                locked.key};
    std::ranges::copy(locked.options, std::back_inserter(description.spec.command));
    // The key describes this process's settings. The keeper may have those of an earlier one.
    const std::vector<EnvironmentVariable> toolchain = config::toolchain_variables();
    description.spec.env.insert(description.spec.env.begin(), toolchain.begin(), toolchain.end());
  } else if (found.is_complete) {
    attempt::CachedEnvironment(found.cache->path(), locked).apply_to(starting.order);
  }
  if (is_build(description) || found.is_complete) {
    starting.remark.emplace();
    return activate_python(attempt, starting);
  }
  const JobRecord* job = deps_.replicated.known_job(starting.order.job);
  if (job == nullptr) return retries_.add(attempt);
  const std::optional<BuildFailure> failure =
      build_failure(*deps_.replicated.known_state(), *job, deps_.local.identity.peer);
  if (!failure) {
    FailedToStart unbuilt{EBUSY, 125, "its environment is not built yet", true};
    unbuilt.lends_gpu = *locked.compiles_for_gpu && deps_.lender.hides_other_gpus();
    return fail(attempt, unbuilt);
  }
  // A machine that refused the build refuses the job likewise, so the job waits or goes elsewhere.
  const std::optional<Outcome> outcome =
      deps_.replicated.known_state()->outcome_of(failure->job, TaskId{0});
  if (const auto* refused = outcome ? std::get_if<FailedToStart>(&*outcome) : nullptr;
      refused != nullptr && refused->exit == 125)
    return fail(attempt, FailedToStart{refused->errno_value, 125, refused->message});
  const std::string message = "cannot build the environment from " + relative_path(locked.file) +
                              " on " + deps_.local.identity.name + " (see 'gpl logs " +
                              std::to_string(failure->job.value) +
                              "'): " + (found.error.empty() ? failure->reason : found.error);
  const bool lacks_tool = outcome == Outcome{Exited{127}};
  if (!description.requirement.python)
    return fail(attempt, FailedToStart{0, 125, message}, !lacks_tool);
  // The submitter's environment is outdated, so it is the last resort.
  if (lacks_tool && *starting.order.may_decline && !is_gang(description))
    return fail(attempt,
                FailedToStart{ENOENT, 127, "uv is not installed on " + deps_.local.identity.name,
                              false, true});
  starting.fallback_warning = "warning: " + printable(message) + ". The job uses " +
                              description.requirement.python->environment.name;
  *description.requirement.locked = {};
  find_python(attempt, starting);
}

void Preparation::find_tools(const Fence& attempt, Starting& starting) {
  const JobRecord* job = deps_.replicated.known_job(starting.order.job);
  const std::optional<PeerOffer>& machine = deps_.lender.probed();
  if (job == nullptr || job->has_ended() || !machine) return retries_.add(attempt);
  const ToolEnvironment tools = **starting.order.description.requirement.tools;
  const ContentId tree = tree_of(*job->description, DataSet::Kind::tools);
  const auto do_without = [this, attempt, root = tools.root](Starting& asked,
                                                             const std::string& cause) {
    // An attempt that was stopped and assigned again may wait twice.
    if (!std::exchange(*asked.order.description.requirement.tools, {})) return;
    asked.input_remark += "gpl: warning: the job runs on " + deps_.local.identity.name +
                          " without the environment " + printable(root + ", because " + cause) +
                          "\n";
    asked.failed_once = false;
    find_python(attempt, asked);
  };
  if (const std::string obstacle =
          tree.empty() ? "its files were not sent" : find_obstacle(tools, machine->host);
      !obstacle.empty())
    return do_without(starting, obstacle);
  const auto unpacked = [this, attempt, do_without](Starting& asked,
                                                    const Result<JobPythons::Found>& found) {
    if (found.ok()) return activate_tools(attempt, asked, found.value().root);
    if (!deps_.faults.tries_again(attempt, found.error(), asked.failed_once, retries_))
      do_without(asked, "it cannot be prepared there: " + found.error().message);
  };
  const auto brought = [this, attempt, tools, tree, unpacked](Starting& asked,
                                                              const Status& status) {
    status.ok() ? deps_.pythons.unpack_tools(tools, tree, then(starting_, attempt, unpacked))
                : unpacked(asked, status.error());
  };
  starting.pin =
      deps_.trees.bring(*job, {tree}, starting.failed_once, then(starting_, attempt, brought));
}

void Preparation::activate_tools(const Fence& attempt, Starting& starting,
                                 const std::string& root) {
  let_read(starting.isolation, root);
  const auto activated = [this, attempt, root](Starting& asked, probe::Activation activation) {
    // An attempt that was stopped and assigned again may wait twice.
    if (!asked.order.tools_path->empty()) return;
    asked.order.tools_path = root + "/bin";
    // As a variable of the job, PATH would hide its Python.
    if (const auto path =
            std::ranges::find(activation.variables, "PATH", &EnvironmentVariable::name);
        path != activation.variables.end()) {
      if (!path->value.empty()) asked.order.tools_path = path->value;
      activation.variables.erase(path);
    }
    merge_activation(activation, asked.order.description);
    if (!activation.warning.empty()) asked.input_remark += "gpl: " + activation.warning + "\n";
    find_python(attempt, asked);
  };
  deps_.pythons.activate(root, attempt::early_activation(starting.order.description),
                         starting.isolation, false, then(starting_, attempt, activated));
}

void Preparation::find_python(const Fence& attempt, Starting& starting) {
  if (*starting.order.description.requirement.tools && starting.order.tools_path->empty())
    return find_tools(attempt, starting);
  if (*starting.order.description.requirement.locked && !starting.remark)
    return find_locked(attempt, starting);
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
  const auto activated = [this, attempt](Starting& asked, probe::Activation activation) {
    // An attempt that was stopped and assigned again may wait twice.
    if (std::exchange(asked.is_activated, true)) return;
    const std::string programs = asked.order.allocation.environment + "/bin:";
    for (EnvironmentVariable& each : activation.variables)
      if (const std::size_t at = each.value.find(programs);
          each.name == "PATH" && at != std::string::npos && !asked.order.tools_path->empty())
        each.value.insert(at + programs.size(), *asked.order.tools_path + ":");
    merge_activation(activation, asked.order.description);
    for (const std::string& warning : {asked.fallback_warning, activation.warning,
                                       unused_gpu_warning(deps_.lender, asked.order)})
      if (!warning.empty()) asked.remark = asked.remark.value_or("") + "gpl: " + warning + "\n";
    find_secrets(attempt, asked);
  };
  // Unlike the attempt, the activation does not get the whole cache.
  std::optional<Isolation> isolation = starting.isolation;
  if (*requirement.locked) let_read(isolation, root);
  deps_.pythons.activate(root,
                         !*requirement.tools ? attempt::early_activation(starting.order.description)
                         : requirement.python ? *requirement.python->activation
                                              : "",
                         isolation, starting.order.description.spec.calls.has_value(),
                         then(starting_, attempt, activated));
}

/// Here, or with the peer that took the submit, or its second holder: one of them may be without a
/// link for a moment.
void Preparation::find_secrets(const Fence& attempt, Starting& starting) {
  const AttemptOrder& order = starting.order;
  if (order.description.spec.secrets.empty() && !is_build(order.description))
    return start(attempt, {});
  const ClusterState* state = deps_.replicated.state();
  const JobRecord* job = state != nullptr ? state->find_job(order.job) : nullptr;
  if (job == nullptr) return retries_.add(attempt);
  job = &source_of_secrets(*state, *job);
  if (job->description->spec.secrets.empty()) return start(attempt, {});
  Result<std::vector<wire::Secret>> here = deps_.secrets.find(job->request);
  const bool is_home = job->submitter.peer == deps_.local.identity.peer;
  std::vector<PeerId> from = deps_.mesh.trusted(job->submitter.peer, *job->input_copies);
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
             now < *asked.secrets_due ? retries_.add(attempt) : give_up(found.error());
           }));
}

void Preparation::start(const Fence& attempt, std::vector<wire::Secret> secrets) {
  if (has_unprepared_predecessor(attempt)) {
    awaiting_turn_.insert(attempt);
    return;
  }
  const AttemptStarts::Readiness readiness =
      deps_.starts.prepare(starting_.at(attempt), std::move(secrets));
  std::visit(
      Overloaded{[&](const AttemptStarts::Later& delay) { retries_.add(attempt, delay.is_brief); },
                 [&](const FailedToStart& failed) { fail(attempt, failed); },
                 [&](const AttemptStarts::Ready& ready) {
                   deps_.starts.start(std::move(starting_.extract(attempt).mapped()), ready);
                   resume_awaiting();
                 }},
      readiness);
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

void Preparation::retry(const Fence& attempt) {
  if (const auto starting = starting_.find(attempt); starting != starting_.end())
    find_values(attempt, starting->second);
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
  const auto stopped = starting_.extract(starting);
  resume_awaiting();
  deps_.pulls.release(stopped.mapped().pin);
  const JobId job = stopped.mapped().order.job;
  if (std::none_of(starting_.begin(), starting_.end(),
                   [&](const auto& each) { return each.second.order.job == job; }))
    deps_.pythons.give_up(job);
  cancel_unwanted_inputs(job);
  return true;
}

}  // namespace gpl::peer
