#include "client/environments/locked_python.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <future>

#include "client/environments/package_stamps.h"
#include "client/environments/project_python.h"
#include "client/environments/python_files.h"
#include "client/environments/uv_comparison.h"
#include "client/environments/uv_selection.h"
#include "gpl/artifact/chunk.h"
#include "gpl/attempt/environment_recipe.h"
#include "gpl/client/project_layout.h"
#include "gpl/client/upload_check.h"
#include "gpl/config/job_environment.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/short_list.h"
#include "gpl/core/text.h"
#include "gpl/probe/package_queries.h"
#include "gpl/probe/pixi_project.h"
#include "gpl/probe/toml_table.h"

namespace gpl::client {
namespace {

LockedEnvironment unread_lock(const std::string& file) {
  return {stored_path(file), std::string(locked_key_digits, '0')};
}

bool has_project_file(const SubmissionRequest& request, const std::string& path) {
  return ::access((request.source + "/" + path).c_str(), F_OK) == 0;
}

/// Returns the relative path of the nearest uv.lock in the project, or "".
std::string find_uv_lock(const SubmissionRequest& request) {
  std::string path = "uv.lock";
  for (std::size_t level = 0; level <= project_levels(request.job.spec);
       ++level, path.insert(0, "../"))
    if (has_project_file(request, path)) {
      // Another project in between has nothing to do with it, unless they share the environment.
      const bool is_shared =
          level == 0 ||
          (request.python && path_inside(std::string(ancestor_of(request.source, level)) + "/.venv",
                                         request.python->environment.root));
      return is_shared ? path : "";
    }
  return "";
}

/// Returns the stored path of the lock file in the project that the job's environment is from, or
/// "".
std::string find_pixi_lock(const SubmissionRequest& request) {
  for (std::size_t level = 0; request.python && level <= project_levels(request.job.spec); ++level)
    if (std::error_code ignored; std::filesystem::equivalent(
            ancestor_of(request.python->environment.root, 1),
            std::string(ancestor_of(request.source, level)) + "/.pixi/envs", ignored))
      return stored_path(level, "pixi.lock");
  return "";
}

/// Like uv, installs the member of a workspace that contains the current directory. Returns it, or
/// null.
const probe::LockedPackage* select_current_member(const SubmissionRequest& request,
                                                  const probe::LockFile& lock,
                                                  LockedEnvironment& locked) {
  const auto selects = [](const std::string& option) {
    return option.starts_with("--package") || option == "--all-packages";
  };
  const std::size_t lock_level = split_level(locked.file).level;
  for (std::size_t level = 0; level < lock_level; ++level)
    for (const probe::LockedPackage& package : lock.packages)
      if (!package.path.empty() && std::ranges::none_of(locked.options, selects) &&
          staged_path_of(request.source, attempt::path_in_job(locked, package.path)) ==
              stored_path(level, "")) {
        locked.options.push_back("--package=" + package.name);
        return &package;
      }
  return nullptr;
}

/// In a member of a workspace, "uv.lock" means the file at the workspace's root, as it does for uv.
void find_workspace_lock(const SubmissionRequest& request, LockedEnvironment& locked) {
  std::string path = "uv.lock";
  if (relative_path(locked.file) != path) return;
  for (std::size_t level = 0; level < project_levels(request.job.spec); ++level)
    if (!has_project_file(request, path)) path.insert(0, "../");
  LockedEnvironment above = unread_lock(path);
  if (above.file == locked.file) return;
  if (const auto recipe = attempt::read_recipe(request.source, above);
      recipe.ok() && select_current_member(request, recipe.value().lock, above) != nullptr)
    locked.file = above.file;
}

/// The build needs these files even if git ignores them.
void stage_project_file(SubmissionRequest& request, const std::string& path) {
  JobSpec& spec = request.job.spec;
  if (spec.staging == StagingMode::copy && has_project_file(request, path) &&
      std::ranges::count(spec.stage, path) == 0)
    spec.stage.push_back(path);
}

/// The version in .python-version; "" if it is not a plain number or the job overrides it.
std::string pinned_python(const SubmissionRequest& request, const LockedEnvironment& locked) {
  constexpr std::size_t max_version_bytes = 16;
  for (const auto& [name, value] : request.job.spec.env)
    if (name == "UV_PYTHON" || name == "UV_NO_CONFIG") return "";
  for (const std::string& option : locked.options)
    if (option.starts_with("--python=")) return "";
  const std::string text =
      probe::read_toml_file(request.source + "/" + project_prefix(locked) + ".python-version")
          .value_or("");
  const std::string version(trimmed(text));
  return version.size() <= max_version_bytes &&
                 version.find_first_not_of("0123456789.") == std::string::npos
             ? version
             : "";
}

Status settle_uv_options(const SubmissionRequest& request, const probe::LockFile& lock,
                         LockedEnvironment& locked) {
  constexpr std::string_view extra = "--extra=";
  std::vector<std::string>& options = locked.options;
  if (!has_project_file(request, project_prefix(locked) + "pyproject.toml"))
    return Error{Code::not_found, "there is no pyproject.toml beside the lock file"};
  const std::size_t named = options.size();
  std::ranges::copy(read_uv_run(request.job.spec.command).selection, std::back_inserter(options));
  const probe::LockedPackage* member = select_current_member(request, lock, locked);
  if (const probe::LockedPackage* root = member != nullptr ? member : root_project_of(lock))
    for (std::string& option : std::span(options).first(named))
      if (const std::string name = option.starts_with(extra) ? option.substr(extra.size()) : "";
          root->groups.contains(name) && !root->extras.contains(name))
        option = "--group=" + name;

  // Commands name the version too, so that they share an environment with functions.
  std::string python = pinned_python(request, locked);
  // A function may be sent as bytecode, which only the caller's version of Python can load.
  if (request.job.spec.calls && !request.python_is_settled)
    if (const auto caller = probe::active_python(probe::own_environment_search());
        caller && !caller->environment.python_version.empty() &&
        minor_of(caller->environment.python_version) != minor_of(python))
      python = minor_of(caller->environment.python_version);
  if (!python.empty()) options.push_back("--python=" + python);
  std::ranges::sort(options);
  options.erase(std::unique(options.begin(), options.end()), options.end());
  return success();
}

Status settle_pixi_options(SubmissionRequest& request, LockedEnvironment& locked) {
  std::vector<std::string>& command = request.job.spec.command;
  const std::optional<PixiRun> run = read_pixi_run(command);
  if (run && run->environment != "default") locked.options = {"--environment=" + run->environment};
  std::erase(locked.options, "--environment=default");
  if (locked.options.size() > 1) return Error{Code::invalid, "a job has only one pixi environment"};
  const std::string prefix = project_prefix(locked);
  const auto pixi =
      probe::read_pixi_environment(request.source + "/" + prefix, pixi_environment_name(locked));
  if (!pixi || (!has_project_file(request, prefix + "pixi.toml") &&
                !has_project_file(request, prefix + "pyproject.toml")))
    return Error{Code::not_found, "there is no valid pixi manifest of yours beside the lock file"};
  locked.activation = pixi->activation;
  // The first line sets that variable to ".".
  if (!prefix.empty() && !locked.activation.empty())
    locked.activation.insert(locked.activation.find('\n') + 1,
                             "PIXI_PROJECT_ROOT=" + shell_words({prefix + "."}) + "\n");
  if (!run) return success();
  if (std::ranges::count(pixi->tasks, command[run->program]) > 0)
    return Error{Code::unsupported,
                 "gpl does not interpret pixi tasks. Run the command of the task " +
                     in_quotes(command[run->program]) + " instead"};
  command.erase(command.begin(), command.begin() + static_cast<std::ptrdiff_t>(run->program));
  return success();
}

Status check_locked_frameworks(const Requirement& requirement, const probe::LockFile& lock) {
  for (const FrameworkWish& wish : requirement.frameworks) {
    const auto satisfies = [&](const probe::LockedPackage& package) {
      const FrameworkVariant* variant = framework_variant(package.name);
      if (package.name != wish.name && framework_of_conda_package(package.name) != wish.name &&
          (variant == nullptr || variant->framework != wish.name))
        return false;
      const Result<Version> version = Version::parse(package.version);
      return wish.specifiers.empty() || (version.ok() && wish.specifiers.contains(version.value()));
    };
    if (std::ranges::none_of(lock.packages, satisfies))
      return Error{Code::unsupported, "the lock file has no " + wish.name +
                                          wish.specifiers.to_string() + ", which the job requires"};
  }
  return success();
}

/// Checks that the job has the lock file's local packages. Returns a text that changes with the
/// sources of those that are built.
Result<std::string> take_local_packages(SubmissionRequest& request, const probe::LockFile& lock,
                                        const LockedEnvironment& locked) {
  std::string stamps;
  for (const probe::LockedPackage& package : lock.packages) {
    if (const std::string archive = attempt::path_in_job(locked, package.archive);
        package.has_wheels && archive.ends_with(".whl") && !archive.starts_with('/') &&
        split_level(archive).level <= project_levels(request.job.spec))
      stage_project_file(request, archive);
    if (package.path.empty()) continue;
    const std::string path = attempt::path_in_job(locked, package.path);
    if ((path.starts_with('/') || split_level(path).level > project_levels(request.job.spec)) &&
        request.job.spec.staging == StagingMode::copy)
      return Error{Code::unsupported,
                   "the package " + package.name + " is in " + path +
                       ", which the job would not have. Give it a relative path, and run gpl from "
                       "a directory that contains both projects"};
    if (package.source != probe::LockedPackage::Source::none)
      request.locked_packages.push_back(path);
    stage_project_file(request, attempt::path_in_job(locked, package.path + "/pyproject.toml"));
    const std::filesystem::path directory = std::filesystem::path(request.source) / path;
    if (package.source == probe::LockedPackage::Source::editable)
      stamps += editable_stamps(directory, request.job.spec);
    if (package.source != probe::LockedPackage::Source::directory) continue;
    Result<std::string> sources = source_stamps(directory);
    if (!sources.ok()) return sources;
    stamps += sources.value();
  }
  return stamps;
}

/// Returns a text that changes with the job's settings for the packages that are compiled.
std::string take_build_settings(const JobDescription& job, const probe::LockFile& lock,
                                LockedEnvironment& locked) {
  using Source = probe::LockedPackage::Source;
  const JobSpec& spec = job.spec;
  const bool compiles = lock.builds(Source::archive) || lock.builds(Source::directory);
  locked.compiles_for_gpu = compiles && job.requirement.gpus > 0;
  if (!compiles && !lock.builds(Source::editable)) return "";
  std::string settings;
  for (const auto& [name, value] : spec.env)
    if (config::is_build_setting(name))
      settings.append(name).append("=").append(value).append("\n");
  // uv would reuse the wheel that it compiled with other settings.
  std::erase(locked.options, "--no-cache");
  if (!settings.empty() && !uses_pixi(locked) && lock.builds(Source::archive) &&
      std::ranges::count(spec.env, "UV_OFFLINE", &EnvironmentVariable::name) == 0)
    locked.options.emplace_back("--no-cache");
  // Any other build may have seen no GPU.
  return settings + (*locked.compiles_for_gpu ? "with GPUs" : "");
}

Status read_locked_project(SubmissionRequest& request, LockedEnvironment& locked) {
  const Result<attempt::EnvironmentRecipe> recipe = attempt::read_recipe(request.source, locked);
  if (!recipe.ok()) return recipe.error();
  const probe::LockFile& lock = recipe.value().lock;
  Status valid = uses_pixi(locked) ? settle_pixi_options(request, locked)
                                   : settle_uv_options(request, lock, locked);
  if (valid.ok()) valid = check_locked_frameworks(request.job.requirement, lock);
  if (!valid.ok()) return valid;
  stage_project_file(request, relative_path(locked.file));
  for (const char* name : {"pyproject.toml", uses_pixi(locked) ? "pixi.toml" : ".python-version"})
    stage_project_file(request, project_prefix(locked) + name);
  Result<std::string> rest = take_local_packages(request, lock, locked);
  if (!rest.ok()) return rest.error();
  for (const auto& [name, value] : request.job.spec.env)
    if (name == "UV_PYTHON" || name.starts_with("UV_NO_"))
      rest.value().append(name).append("=").append(value).append("\n");
  rest.value() += take_build_settings(request.job, lock, locked);
  locked.key = recipe.value().key_prefix(locked) +
               artifact::digest_of(rest.value()).hex().substr(0, locked_key_digits / 2);
  return success();
}

/// Requires the job's own environment. Returns nothing without a uv.lock.
std::optional<UvProject> read_uv_project(const SubmissionRequest& request) {
  LockedEnvironment locked = unread_lock(find_uv_lock(request));
  auto recipe = attempt::read_recipe(request.source, locked);
  if (!recipe.ok() || recipe.value().lock.packages.empty()) return std::nullopt;
  locked.options = read_uv_run(request.job.spec.command).selection;
  select_current_member(request, recipe.value().lock, locked);
  return UvProject{std::string(ancestor_of(request.source, split_level(locked.file).level)),
                   std::move(recipe.value().lock), locked.options, pinned_python(request, locked)};
}

Status check_lock_state(const SubmissionRequest& request, const std::string& tool,
                        probe::LockState state, const Voice& voice) {
  if (std::ranges::count(request.job.spec.command, "--frozen") > 0) return success();
  if (state == probe::LockState::needs_build)
    voice.complain(
        "warning: cannot check uv.lock without running the project's build backend, so the job may "
        "get old versions. Run 'uv lock', or use 'uv run --frozen'");
  if (state != probe::LockState::stale) return success();
  return Error{Code::invalid,
               tool + ".lock does not match the project's dependencies. Run '" + tool + " lock'"};
}

std::string format_package_names(const std::vector<std::string>& names) {
  constexpr std::size_t max_named = 3;
  return printable(names.size() <= max_named
                       ? in_words(names)
                       : names.front() + " and " + counted(names.size() - 1, "other package"));
}

}  // namespace

bool cannot_receive_python(const PeerAnswer& peer) {
  return std::ranges::any_of(peer.fit.reasons, [](const Reason& reason) {
    return reason.code == ReasonCode::environment_architecture ||
           reason.code == ReasonCode::environment_libc ||
           reason.code == ReasonCode::environment_interpreter;
  });
}

bool has_lock_file(const SubmissionRequest& request) {
  return !find_uv_lock(request).empty() || !find_pixi_lock(request).empty();
}

bool take_lock_option(SubmissionRequest& request) {
  Requirement& requirement = request.job.requirement;
  const std::string text = requirement.environment;
  const std::size_t colon = text.find(':', text.rfind('/') + 1);
  std::filesystem::path file = text.substr(0, colon);
  if (!is_lock_file(file.native())) return false;
  if (std::error_code ignored; file.is_absolute())
    file = std::filesystem::relative(file.parent_path(), request.source, ignored) / file.filename();
  LockedEnvironment locked = unread_lock(file.lexically_normal());
  if (colon != std::string::npos)
    for (const std::string_view name : split(std::string_view(text).substr(colon + 1), ','))
      locked.options.push_back(uses_pixi(locked) ? "--environment=" + std::string(name)
                                                 : "--extra=" + normalised_package_name(name));
  *requirement.locked = std::move(locked);
  requirement.environment.clear();
  return true;
}

Status settle_lock(SubmissionRequest& request) {
  Requirement& requirement = request.job.requirement;
  if (!*requirement.locked) return success();
  if (Status valid = validate_locked(requirement); !valid.ok()) return valid;
  LockedEnvironment& locked = **requirement.locked;
  find_workspace_lock(request, locked);
  if (request.job.spec.staging == StagingMode::copy &&
      split_level(locked.file).level > project_levels(request.job.spec))
    return Error{
        Code::invalid,
        "--environment " + in_quotes(relative_path(locked.file)) +
            ": the lock file is outside the current directory and its git work tree, so the job "
            "would not have its project. Run gpl from the directory of the lock file"};
  if (const Status read = read_locked_project(request, locked); !read.ok())
    return Error{read.error().code, "--environment " + in_quotes(relative_path(locked.file)) +
                                        ": " + read.error().message};
  return validate_locked(requirement);
}

Status check_lock_is_current(const SubmissionRequest& request, const Voice& voice) {
  const LockedEnvironment& locked = **request.job.requirement.locked;
  const std::string project = request.source + "/" + project_prefix(locked);
  if (uses_pixi(locked)) {
    const auto pixi = probe::read_pixi_environment(project, pixi_environment_name(locked));
    if (!pixi || !probe::ask_pixi(pixi->root).is_lock_stale) return success();
    return check_lock_state(request, "pixi", probe::LockState::stale, voice);
  }
  const auto recipe = attempt::read_recipe(request.source, locked);
  if (!recipe.ok()) return success();  // settle_lock reports that
  return check_lock_state(request, "uv", probe::check_uv_lock(project, recipe.value().lock), voice);
}

bool would_pixi_update(const SubmissionRequest& request) {
  const std::vector<std::string>& command = request.job.spec.command;
  const std::optional<PixiRun> run = read_pixi_run(command);
  if (!run || std::ranges::count(command, "--as-is") > 0) return false;
  const auto pixi = probe::read_pixi_environment(request.source, run->environment);
  if (!pixi || std::ranges::count(pixi->tasks, command[run->program]) > 0 ||
      ::access((pixi->root + "/bin/python3").c_str(), F_OK) != 0)
    return false;
  const probe::PixiState state = probe::ask_pixi(pixi->root);
  return !state.pending.empty() ||
         (state.is_lock_stale && std::ranges::count(command, "--frozen") == 0);
}

Status add_lock_if_incomplete(SubmissionRequest& request, const AcceptsRequirement& accepts,
                              const Voice& voice) {
  const Requirement& requirement = request.job.requirement;
  if (!request.python || !requirement.python || !*requirement.python->serves_uv ||
      *requirement.locked || !read_uv_run(request.job.spec.command).syncs_project ||
      std::ranges::count(request.job.spec.env, "UV_NO_SYNC", &EnvironmentVariable::name) > 0)
    return success();
  const std::optional<UvProject> project = read_uv_project(request);
  if (!project) return success();
  // Both queries spend most of their time reading the lock file.
  auto lock_state =
      std::async([&] { return probe::check_uv_lock(project->directory, project->lock); });
  const LockComparison comparison =
      compare_as_uv_run(*project, *request.python, project_top(request.source),
                        read_uv_run(request.job.spec.command));
  if (Status current = check_lock_state(request, "uv", lock_state.get(), voice); !current.ok())
    return current;
  const std::string own = request.python->environment.name;
  if (!comparison.complaint.empty())
    voice.complain("warning: the job may get other packages than it requests. " +
                   printable(comparison.complaint));
  const std::string remedy = ". Run 'uv sync --inexact', or use 'uv run --no-sync'";
  if (!comparison.missing.empty()) {
    const std::string cause = own + " lacks " + format_package_names(comparison.missing);
    SubmissionRequest changed = request;
    *changed.job.requirement.locked = unread_lock(find_uv_lock(request));
    (*changed.job.requirement.locked)->options = comparison.options;
    // The job may need the packages that were installed by hand.
    if (comparison.unlisted.empty() && settle_lock(changed).ok() &&
        accepts(changed.job.requirement)) {
      voice.say(cause + ", so the job's environment is built from uv.lock");
      if (!comparison.not_kept.empty())
        voice.complain("warning: that environment differs from " + own + " in " +
                       format_package_names(comparison.not_kept) +
                       ", which 'uv run' would leave unchanged. Run 'uv sync --inexact' to use " +
                       own);
      request = std::move(changed);
      return success();
    }
    return Error{Code::invalid, cause + " from uv.lock" + remedy};
  }
  if (comparison.outdated_builds.empty()) return success();
  return Error{Code::invalid, "'uv run' would first build " +
                                  format_package_names(comparison.outdated_builds) +
                                  ", but the job would get " + own + " as it is" + remedy};
}

Status switch_to_lock(SubmissionRequest& request, const AcceptsRequirement& accepts,
                      const Voice& voice) {
  const std::filesystem::path root = request.python->environment.root;
  LockedEnvironment locked = unread_lock(find_uv_lock(request));
  LockComparison comparison;
  if (const std::string pixi = find_pixi_lock(request); !pixi.empty()) {
    locked.file = pixi;
    locked.options = {"--environment=" + root.filename().string()};
  } else {
    const std::optional<UvProject> project = read_uv_project(request);
    if (!project) return success();
    comparison = compare_with_lock(*project, *request.python);
    // Another environment with other packages has nothing to do with the lock file.
    if (!*request.job.requirement.python->serves_uv && !comparison.unlisted.empty())
      return success();
    locked.options = comparison.options;
  }
  SubmissionRequest changed = request;
  changed.job.requirement.python = {};
  *changed.job.requirement.locked = locked;
  std::string& program = changed.job.spec.command.front();
  if (const auto path = (std::filesystem::path(request.source) / program).lexically_normal();
      path.parent_path() == root / "bin")
    program = path.filename();
  if (!settle_lock(changed).ok() || !accepts(changed.job.requirement)) return success();
  if (Status current = check_lock_is_current(changed, voice); !current.ok()) return current;
  voice.say("no machine can run " + request.python->environment.name +
            ", so the job's environment is built from " + relative_path(locked.file));
  std::vector<std::string> lacking = comparison.unlisted;
  for (const std::string& name : comparison.undecided_extras)
    lacking.push_back("the extra " + name);
  for (const std::string& name : comparison.not_kept)
    lacking.push_back("the dependencies of " + name);
  if (!lacking.empty())
    voice.complain("warning: the job will lack " + printable(short_list(lacking)) +
                   ". See 'uv add', 'uv run --all-packages' and --environment " +
                   relative_path(locked.file) + ":EXTRA");
  request = std::move(changed);
  return success();
}

}  // namespace gpl::client
