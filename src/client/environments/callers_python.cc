#include "gpl/client/callers_python.h"

#include <algorithm>
#include <cstdlib>

#include "client/environments/editable_sources.h"
#include "client/environments/locked_python.h"
#include "client/environments/project_python.h"
#include "client/environments/python_files.h"
#include "client/environments/python_path_scan.h"
#include "client/environments/tool_environment.h"
#include "client/functions/module_files.h"
#include "gpl/artifact/git_copy.h"
#include "gpl/attempt/cached_environment.h"
#include "gpl/client/project_layout.h"
#include "gpl/client/upload_check.h"
#include "gpl/core/build_support.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/locked_environment.h"
#include "gpl/core/text.h"
#include "gpl/probe/machine.h"

namespace gpl::client {
namespace {

Result<Explanation> ask_peers(Session& session, Requirement requirement) {
  // These scripts do not affect placement, and have not passed the upload gate yet.
  if (requirement.python) requirement.python->activation->clear();
  if (*requirement.locked) (*requirement.locked)->activation.clear();
  Result<wire::Explained> said =
      session.ask_for<wire::Explained>(wire::AskExplanation{std::nullopt, std::move(requirement)});
  if (!said.ok()) return std::move(said).error();
  return std::move(said.value().explanation);
}

/// Whether that is all that keeps the job from some peer for good, or may be: of peers that have
/// yet to report.
Result<bool> is_only_lack(const Result<Explanation>& said, ReasonCode code) {
  if (!said.ok()) return said.error();
  if (said.value().verdict == Verdict::waiting && soonest(said.value().peers) == nullptr)
    return true;
  return std::any_of(
      said.value().peers.begin(), said.value().peers.end(), [&](const PeerAnswer& peer) {
        const std::vector<Reason>& reasons = peer.fit.reasons;
        return !peer.fit.will_fit() &&
               std::all_of(reasons.begin(), reasons.end(), [&](const Reason& reason) {
                 return reason.passes || reason.code == code;
               });
      });
}

/// What a peer has found is known once it is in the log.
Status await_offer(Session& session, const Requirement& requirement) {
  constexpr int most_looks = 40;
  for (int look = 0; look < most_looks; ++look) {
    const Result<Explanation> said = ask_peers(session, requirement);
    if (!said.ok()) return said.error();
    if (said.value().verdict != Verdict::never) break;
    bool is_due = false;
    const posix::Timer pause = session.loop().after(milliseconds(25), [&] { is_due = true; });
    if (Status waited = session.run_until([&] { return is_due; }); !waited.ok()) return waited;
  }
  return success();
}

Status find_named(Session& session, Requirement& requirement) {
  const Result<bool> is_unknown =
      is_only_lack(ask_peers(session, requirement), ReasonCode::environment_missing);
  if (!is_unknown.ok()) return is_unknown.error();
  if (!is_unknown.value()) return success();
  std::vector<std::string> names = {requirement.environment};
  // The shell has made this machine's home of a ~.
  if (const auto below = path_inside(probe::own_environment_search().home, requirement.environment))
    names.push_back("~" + *below);
  for (const std::string& name : names) {
    const auto found = session.ask_for<wire::EnvironmentFound>(wire::FindEnvironment{name, ""});
    if (!found.ok()) return found.error();
    if (found.value().peer.empty()) continue;
    requirement.environment = name;
    return await_offer(session, requirement);
  }
  return success();
}

bool has_frameworks(const PythonEnvironment& environment, const Requirement& requirement) {
  return std::all_of(
      requirement.frameworks.begin(), requirement.frameworks.end(),
      [&](const FrameworkWish& wish) { return environment.frameworks.contains(wish.name); });
}

bool names_device_framework(const Requirement& requirement) {
  return std::ranges::any_of(requirement.frameworks, [](const FrameworkWish& wish) {
    return computes_on_devices(wish.name);
  });
}

/// With this variable, ROCm presents a card as another target.
bool overrides_gfx_target(const JobSpec& spec) {
  constexpr const char* name = "HSA_OVERRIDE_GFX_VERSION";
  return std::getenv(name) != nullptr ||
         std::ranges::count(spec.env, name, &EnvironmentVariable::name) > 0 ||
         joined(spec.command, " ").find(name) != std::string::npos;
}

bool has_build_for(const PythonEnvironment& environment, AcceleratorKind kind) {
  return std::ranges::any_of(environment.frameworks, [&](const auto& entry) {
    return std::ranges::count(entry.second.backends, kind) > 0;
  });
}

Result<artifact::Selection> select_project(const SubmissionRequest& request,
                                           artifact::GitCopy* git) {
  std::vector<std::string> never = request.unstaged;
  const auto exclude = [&](const std::string& path) {
    if (path.starts_with('/') && !path_inside(path, request.source))
      never.push_back(stored_path_at(request.source, path));
  };
  if (request.python) exclude(request.python->environment.root);
  if (const LockedEnvironment* locked = request.job.requirement.locked->get())
    never.push_back(project_prefix(*locked) + (uses_pixi(*locked) ? ".pixi/envs" : ".venv"));
  if (const ContainerImage* image = request.job.requirement.image->get()) exclude(image->reference);
  std::function<std::vector<std::string>()> changed;
  if (git != nullptr) changed = [git] { return git->changed_paths(); };
  Result<artifact::Selection> selection =
      select_files(request.job.spec, request.source, request.listing, never, changed);
  if (!selection.ok() || !request.python) return selection;
  JobSpec spec = request.job.spec;
  for (const std::string& path : built_in_place(selection.value()))
    for (const std::string& source : request.python->sources)
      if (!is_above(path) && path_inside(source, request.source + "/" + path))
        spec.stage.push_back(path);
  if (spec.stage == request.job.spec.stage) return selection;
  return select_files(spec, request.source, nullptr, never, changed);
}

Result<artifact::Selection> select_with_python(const SubmissionRequest& request,
                                               artifact::GitCopy* git, const Voice& voice) {
  Result<artifact::Selection> selection = select_project(request, git);
  if (!selection.ok()) return selection;
  add_project_packages(selection.value(), request, voice);
  add_output_directories(selection.value(), request.job, request.source);
  add_modules(selection.value(), request.modules, request.job.spec, voice);
  return selection;
}

}  // namespace

void choose_python(SubmissionRequest& request, bool runs_here, const Voice& voice) {
  Requirement& asked = request.job.requirement;
  const bool wants_check = *asked.checks_builds;
  if (overrides_gfx_target(request.job.spec)) asked.checks_builds = false;
  choose_tools(request, runs_here, voice);
  if (asked.environment == "none" || *asked.image) return asked.environment.clear();
  if (take_lock_option(request)) return;
  // The worker's pixi then installs the environment.
  if (asked.environment.empty() && would_pixi_update(request)) return;
  const probe::EnvironmentSearch search = probe::own_environment_search();
  if (!asked.environment.empty()) {
    // These are names, as gpl devices shows them.
    if (asked.environment == "system" || asked.environment.starts_with('~')) return;
    request.python = probe::read_python(asked.environment, search);
  } else if (auto of_project = take_project_python(request.job.spec.command, search)) {
    request.python = std::move(of_project);
  } else if (!runs_here || asked.gpus > 0 || !asked.frameworks.empty() ||
             !probe::project_venv(search).empty()) {
    request.python = probe::active_python(search);
    // pyenv's is there without anybody having activated it.
    if (request.python && request.python->kind == probe::LocalPython::Kind::installation &&
        !has_frameworks(request.python->environment, asked)) {
      voice.say("the active environment " + request.python->environment.name +
                " does not satisfy --framework. Looking for another environment");
      request.python.reset();
    }
  }
  if (!request.python) return;
  asked.environment.clear();
  JobPython& own = asked.python.emplace();
  own.environment = request.python->environment;
  own.environment.problems.clear();
  if (!has_build_for(own.environment, AcceleratorKind::rocm)) asked.checks_builds = wants_check;
  own.has_sources = !request.python->sources.empty();
  add_project_settings(own, search);
  if (const std::string warning = cpu_only_warning(own.environment);
      asked.gpus > 0 && !names_device_framework(asked) && !warning.empty())
    voice.complain(warning);
}

/// In place, only a hook on PYTHONPATH keeps later edits of editable installs from the job. Returns
/// true if the job would drop that hook, and now uses an uploaded environment, which needs none.
static bool copy_if_hook_is_bypassed(Session& session, SubmissionRequest& request,
                                     const Voice& voice) {
  const JobSpec& spec = request.job.spec;
  JobPython& own = *request.job.requirement.python;
  if (!own.has_sources || own.peer.empty() || spec.calls || spec.staging == StagingMode::none ||
      !drops_python_path(spec.command, request.source))
    return false;
  const std::string cause = "the command or a script of it drops the job's PYTHONPATH, so ";
  const std::string remedy =
      ". To avoid that, extend the variable, as in PYTHONPATH=src:$PYTHONPATH, and do not pass -I "
      "or -E to Python";
  Requirement copied = request.job.requirement;
  probe::read_needs(*request.python, *copied.python);
  copied.python->peer.clear();
  copied.python->travels = true;
  copied.python->os = probe::host_facts(probe::SystemRoot()).os;
  if (const Result<Explanation> said = ask_peers(session, copied);
      !said.ok() || said.value().verdict == Verdict::never ||
      !can_copy_editable_sources(*request.python)) {
    voice.complain("warning: " + cause +
                   "on this machine the job will see later edits to editable installs" + remedy);
    return false;
  }
  voice.say(cause + "the environment is copied to keep later edits from the job" + remedy);
  own = *copied.python;
  return true;
}

static Status settle_own_python(Session& session, SubmissionRequest& request, const Voice& voice) {
  Requirement& asked = request.job.requirement;
  if (!asked.environment.empty()) return find_named(session, asked);
  if (!asked.python) return success();
  JobPython& own = *asked.python;
  const auto found = session.ask_for<wire::EnvironmentFound>(wire::FindEnvironment{
      own.environment.root, own.environment.packages, own.environment.contents});
  if (!found.ok()) return found.error();
  // A peer takes every client on its Unix socket for a local one.
  if ((found.value().is_askers && !session.ssh()) || !own.has_sources)
    own.peer = found.value().peer;
  if (copy_if_hook_is_bypassed(session, request, voice)) return success();
  const Result<Explanation> said = ask_peers(session, asked);
  const Result<bool> is_lacked = is_only_lack(said, ReasonCode::environment_stayed);
  if (!is_lacked.ok()) return is_lacked.error();
  const bool travels = is_lacked.value() || request.job.allow_pending;
  if (!travels && said.value().verdict != Verdict::never) return success();
  // A refusal needs the platform too: a Mac's torch also lacks CUDA, but that is not the cause.
  probe::read_needs(*request.python, own);
  own.travels = travels;
  own.os = probe::host_facts(probe::SystemRoot()).os;
  return success();
}

static Status settle_environment(Session& session, SubmissionRequest& request, const Voice& voice) {
  const Requirement& asked = request.job.requirement;
  // The lock file in the current directory need not be the job's.
  if (request.skips_directory)
    return request.python_is_settled ? success() : settle_own_python(session, request, voice);
  if (request.python_is_settled) return settle_lock(request);
  if (*asked.locked) {
    const Status settled = settle_lock(request);
    return settled.ok() ? check_lock_is_current(request, voice) : settled;
  }
  if (Status settled = settle_own_python(session, request, voice); !settled.ok()) return settled;
  if (!asked.python || !request.python) return success();
  const auto accepts = [&](const Requirement& requirement) {
    const Result<Explanation> said = ask_peers(session, requirement);
    return said.ok() &&
           for_nodes(said.value(), least_peers(request.job.shape)).verdict != Verdict::never;
  };
  // Its system is set if some machine lacks it.
  if (!asked.python->os->empty() && !request.job.allow_pending && has_lock_file(request)) {
    const Result<Explanation> said = ask_peers(session, asked);
    if (!said.ok()) return said.error();
    if (for_nodes(said.value(), least_peers(request.job.shape)).verdict == Verdict::never &&
        std::ranges::any_of(said.value().peers, cannot_receive_python))
      if (Status switched = switch_to_lock(request, accepts, voice); !switched.ok())
        return switched;
  }
  return add_lock_if_incomplete(request, accepts, voice);
}

Status settle_python(Session& session, SubmissionRequest& request, const Voice& voice) {
  if (Status settled = settle_environment(session, request, voice); !settled.ok()) return settled;
  if (request.skips_directory && request.python_is_settled) return success();
  // A build in the private queue inherits the caller's compiler settings.
  if (Requirement& needs = request.job.requirement;
      *needs.shell && *needs.locked && !request.python_is_settled)
    **needs.locked = attempt::with_own_toolchain(**needs.locked);
  return check_activation_scripts(request, voice);
}

Result<artifact::Selection> select_for_job(SubmissionRequest& request, const Voice& voice) {
  if (request.skips_directory) {
    artifact::Selection links;
    if (Status added = add_worker_links(links, request.job.spec); !added.ok()) return added.error();
    return links;
  }
  const std::optional<std::string> top =
      request.git_folder.empty() ? std::nullopt : artifact::work_tree_above(request.source);
  // Without a layout, the job has no place for a `.git` above its directory.
  if (!top || is_home_or_root(request.source) ||
      (!*request.job.spec.layout && *top != request.source + "/"))
    return select_with_python(request, nullptr, voice);
  artifact::GitCopy git(request.source);
  Result<artifact::Selection> selection = select_with_python(request, &git, voice);
  if (!selection.ok()) return selection;
  const Result<artifact::GitCopy::Head> head = git.add_to(selection.value(), request.git_folder);
  if (!head.ok())
    voice.say("git commands will not work in the job: " + head.error().message +
              ". Pass --no-git to skip the git metadata");
  std::vector<EnvironmentVariable>& env = request.job.spec.env;
  if (head.ok() && !head.value().commit.empty())
    env.insert(env.begin(), {{"GPL_GIT_COMMIT", head.value().commit},
                             {"GPL_GIT_DIRTY", head.value().is_dirty ? "1" : "0"}});
  return selection;
}

}  // namespace gpl::client
