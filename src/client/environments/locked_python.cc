#include "client/environments/locked_python.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <set>

#include "client/environments/project_python.h"
#include "client/environments/python_files.h"
#include "client/environments/uv_selection.h"
#include "gpl/artifact/chunk.h"
#include "gpl/artifact/path_patterns.h"
#include "gpl/attempt/environment_recipe.h"
#include "gpl/client/project_layout.h"
#include "gpl/config/job_environment.h"
#include "gpl/core/job_paths.h"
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

/// A build in a local run writes these.
bool is_build_product(const std::string& path) {
  return path.starts_with("build/") || path.find(".egg-info/") != std::string::npos ||
         path.ends_with(".pyc");
}

std::string file_stamp(const std::string& path, std::uint64_t size_bytes, std::int64_t mtime) {
  return path + " " + std::to_string(size_bytes) + " " + std::to_string(mtime) + "\n";
}

/// The entries of a package's tool.uv.cache-keys that have this field, and its plain strings.
std::vector<std::string> cache_keys(const std::filesystem::path& directory,
                                    std::string_view field) {
  const auto file = probe::TomlTable::parse(
      probe::read_toml_file(directory / "pyproject.toml").value_or(""), "pyproject.toml");
  const auto uv = file.ok() ? file.value().subtable({"tool", "uv"}) : std::nullopt;
  return uv ? uv->strings_or_fields("cache-keys", field) : std::vector<std::string>();
}

/// Replaces each glob with alternatives, as in "*.{c,h}", by one glob for each of them.
std::vector<std::string> expand_alternatives(std::vector<std::string> globs) {
  constexpr std::size_t max_globs = 1024;
  std::vector<std::string> expanded;
  while (!globs.empty() && expanded.size() < max_globs) {
    const std::string glob = std::move(globs.back());
    globs.pop_back();
    const std::size_t close = glob.find('}');
    const std::size_t open = close != glob.npos ? glob.rfind('{', close) : glob.npos;
    if (open == glob.npos)
      expanded.push_back(glob.starts_with("./") ? glob.substr(2) : glob);
    else
      for (const std::string_view each :
           split(std::string_view(glob).substr(open + 1, close - open - 1), ','))
        globs.push_back(glob.substr(0, open).append(each).append(glob, close + 1));
  }
  return expanded;
}

/// The files whose change makes uv build an editable package again, relative to it. They may be
/// outside it, or ignored by git. A wildcard does not enter hidden directories, such as .venv.
std::set<std::string> cache_key_files(const std::filesystem::path& directory) {
  namespace fs = std::filesystem;
  std::set<std::string> files;
  for (const std::string& glob : expand_alternatives(cache_keys(directory, "file"))) {
    std::error_code failure;
    const std::size_t wildcard = glob.find_first_of("*?[");
    if (wildcard == glob.npos) {
      if (fs::is_regular_file(directory / glob, failure)) files.insert(glob);
      continue;
    }
    const std::string prefix = glob.substr(0, glob.rfind('/', wildcard) + 1);
    const artifact::PathPatterns rest({glob.substr(prefix.size())});
    const fs::path root = directory / prefix;
    const bool is_recursive = glob.find("**") != glob.npos;
    const auto max_depth = std::ranges::count(glob.substr(prefix.size()), '/');
    for (fs::recursive_directory_iterator at(root, fs::directory_options::skip_permission_denied,
                                             failure);
         !failure && at != fs::end(at); at.increment(failure)) {
      if (at->path().filename().native().starts_with('.') ||
          (!is_recursive && at.depth() >= max_depth))
        at.disable_recursion_pending();
      const std::string path = at->path().native().substr(root.native().size());
      if (std::error_code vanished;
          rest.matches(path) && at->is_regular_file(vanished) && !is_build_product(prefix + path))
        files.insert(prefix + path);
    }
  }
  return files;
}

/// Returns a text that changes whenever uv would install an editable package again.
std::string editable_stamps(const std::filesystem::path& directory, const JobSpec& spec) {
  std::string stamps;
  for (const char* name : {"pyproject.toml", "setup.py", "setup.cfg"})
    stamps += probe::read_toml_file(directory / name).value_or("");
  for (const std::string& path : cache_key_files(directory)) {
    std::error_code vanished;
    const auto written_at = std::filesystem::last_write_time(directory / path, vanished);
    stamps += file_stamp(
        path, std::filesystem::file_size(directory / path, vanished),
        std::chrono::duration_cast<std::chrono::nanoseconds>(written_at.time_since_epoch())
            .count());
  }
  const std::vector<std::string> variables = cache_keys(directory, "env");
  for (const auto& [name, value] : spec.env)
    if (std::ranges::count(variables, name) > 0)
      stamps.append(name).append("=").append(value).append("\n");
  return stamps;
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
    if (package.source == probe::LockedPackage::Source::editable && !uses_pixi(locked))
      stamps += editable_stamps(directory, request.job.spec);
    if (package.source != probe::LockedPackage::Source::directory) continue;
    const Result<artifact::Selection> files = artifact::select(directory, {});
    if (!files.ok()) return files.error();
    for (const artifact::Entry& file : files.value().entries)
      if (file.type == artifact::EntryType::file && !is_build_product(file.path))
        stamps += file_stamp(file.path, file.size_bytes, file.mtime_ns);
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
  if (!compiles && (uses_pixi(locked) || !lock.builds(Source::editable))) return "";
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

/// Describes the first editable package that uv would build again, or returns "".
std::string find_outdated_build(const SubmissionRequest& request, const probe::LockFile& lock,
                                const std::filesystem::path& project) {
  for (const probe::LockedPackage& package : lock.packages) {
    if (package.source != probe::LockedPackage::Source::editable) continue;
    const std::filesystem::path directory = project / package.path;
    const std::set<std::string> files = cache_key_files(directory);
    const auto installed =
        files.empty() ? std::nullopt : probe::installed_at(*request.python, package.name);
    if (!installed) continue;
    for (const std::string& file : files)
      if (std::error_code vanished;
          std::filesystem::last_write_time(directory / file, vanished) > *installed)
        return package.name + " was built before " + file + " changed";
  }
  return "";
}

/// Requires the job's own environment. Returns nothing without a uv.lock.
std::optional<LockComparison> compare_own_python(const SubmissionRequest& request) {
  LockedEnvironment locked = unread_lock(find_uv_lock(request));
  const auto recipe = attempt::read_recipe(request.source, locked);
  if (!recipe.ok() || recipe.value().lock.packages.empty()) return std::nullopt;
  locked.options = read_uv_run(request.job.spec.command).selection;
  select_current_member(request, recipe.value().lock, locked);
  const probe::LockFile& lock = recipe.value().lock;
  const std::string project(ancestor_of(request.source, split_level(locked.file).level));
  LockComparison comparison = compare_with_lock(
      lock, project, locked.options, probe::installed_package_names(request.python->sites));
  const auto pending = probe::pending_uv_packages(project, locked.options, *request.python);
  for (const std::string& package :
       pending.ok() ? pending.value() : other_versions(lock, request.python->package_list)) {
    std::erase(comparison.missing, package.substr(0, package.find(' ')));
    comparison.missing.push_back(package);
  }
  if (!pending.ok() && pending.error().code == Code::invalid)
    comparison.complaint = pending.error().message;
  comparison.outdated_build = find_outdated_build(request, lock, project);
  return comparison;
}

std::string format_package_names(const std::vector<std::string>& names) {
  constexpr std::size_t max_named = 3;
  return names.size() <= max_named
             ? in_words(names)
             : names.front() + " and " + counted(names.size() - 1, "other package");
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

void warn_of_stale_project(const SubmissionRequest& request, const Voice& voice) {
  const std::vector<std::string>& command = request.job.spec.command;
  const auto has = [&](const char* option) { return std::ranges::count(command, option) > 0; };
  const auto warn = [&](const std::string& tool) {
    if (!has("--frozen"))
      voice.complain("warning: " + tool +
                     ".lock seems not to match the project's dependencies, so the job gets the old "
                     "versions. Run '" +
                     tool + " lock'");
  };
  const LockedEnvironment* named = request.job.requirement.locked->get();
  const std::optional<PixiRun> run = read_pixi_run(command);
  if (named != nullptr ? uses_pixi(*named) : run && !has("--as-is")) {
    const auto pixi =
        named != nullptr
            ? probe::read_pixi_environment(request.source + "/" + project_prefix(*named),
                                           pixi_environment_name(*named))
            : probe::read_pixi_environment(request.source, run->environment);
    if (!pixi || (named == nullptr && (std::ranges::count(pixi->tasks, command[run->program]) > 0 ||
                                       ::access((pixi->root + "/bin/python3").c_str(), F_OK) != 0)))
      return;
    const probe::PixiState state = probe::ask_pixi(pixi->root);
    if (state.is_lock_stale) warn("pixi");
    if (named == nullptr && !state.pending.empty())
      voice.complain("warning: the pixi environment lacks " +
                     printable(format_package_names(state.pending)) +
                     " from pixi.lock. Run 'pixi install', or pass --environment pixi.lock");
  } else if (named != nullptr || (request.python && read_uv_run(command).syncs_project)) {
    const LockedEnvironment locked = named != nullptr ? *named : unread_lock(find_uv_lock(request));
    if (const auto recipe = attempt::read_recipe(request.source, locked);
        recipe.ok() &&
        probe::is_uv_lock_stale(request.source + "/" + project_prefix(locked), recipe.value().lock))
      warn("uv");
  }
}

void add_lock_if_incomplete(SubmissionRequest& request, const AcceptsRequirement& accepts,
                            const Voice& voice) {
  const Requirement& requirement = request.job.requirement;
  if (!request.python || !requirement.python || !*requirement.python->serves_uv ||
      *requirement.locked || !read_uv_run(request.job.spec.command).syncs_project ||
      std::ranges::count(request.job.spec.env, "UV_NO_SYNC", &EnvironmentVariable::name) > 0)
    return;
  warn_of_stale_project(request, voice);
  const std::optional<LockComparison> comparison = compare_own_python(request);
  if (comparison && !comparison->complaint.empty())
    voice.complain("warning: the job may get other packages than it asks for. uv says: " +
                   printable(comparison->complaint));
  if (!comparison) return;
  const auto warn_of_outdated_build = [&] {
    if (!comparison->outdated_build.empty())
      voice.complain("warning: " + printable(comparison->outdated_build) +
                     ", and the job gets that build. Run 'uv sync'");
  };
  if (comparison->missing.empty()) return warn_of_outdated_build();
  const std::string cause =
      request.python->environment.name + " lacks " + format_package_names(comparison->missing);
  SubmissionRequest changed = request;
  *changed.job.requirement.locked = unread_lock(find_uv_lock(request));
  (*changed.job.requirement.locked)->options = comparison->options;
  // The job may need the packages that were installed by hand.
  if (!comparison->unlisted.empty() || !settle_lock(changed).ok() ||
      !accepts(changed.job.requirement)) {
    warn_of_outdated_build();
    return voice.say("warning: " + cause + " from uv.lock. Run 'uv sync' if the job needs that");
  }
  voice.say(cause + ", so the job's environment is built from uv.lock");
  request = std::move(changed);
}

void switch_to_lock(SubmissionRequest& request, const AcceptsRequirement& accepts,
                    const Voice& voice) {
  const std::filesystem::path root = request.python->environment.root;
  LockedEnvironment locked = unread_lock(find_uv_lock(request));
  std::vector<std::string> unlisted;
  if (const std::string pixi = find_pixi_lock(request); !pixi.empty()) {
    locked.file = pixi;
    locked.options = {"--environment=" + root.filename().string()};
  } else {
    const std::optional<LockComparison> comparison = compare_own_python(request);
    // Another environment with other packages has nothing to do with the lock file.
    if (!comparison ||
        (!*request.job.requirement.python->serves_uv && !comparison->unlisted.empty()))
      return;
    locked.options = comparison->options;
    unlisted = comparison->unlisted;
  }
  SubmissionRequest changed = request;
  changed.job.requirement.python = {};
  *changed.job.requirement.locked = locked;
  std::string& program = changed.job.spec.command.front();
  if (const auto path = (std::filesystem::path(request.source) / program).lexically_normal();
      path.parent_path() == root / "bin")
    program = path.filename();
  if (!settle_lock(changed).ok() || !accepts(changed.job.requirement)) return;
  voice.say("no machine can run " + request.python->environment.name +
            ", so the job's environment is built from " + relative_path(locked.file));
  if (!unlisted.empty())
    voice.say("warning: the job will lack " + format_package_names(unlisted) +
              ", which uv.lock does not list. See 'uv add'");
  request = std::move(changed);
}

}  // namespace gpl::client
