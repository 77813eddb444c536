#include "gpl/attempt/cached_environment.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <utility>

#include "attempt/package_tool.h"
#include "gpl/artifact/chunk.h"
#include "gpl/attempt/attempt_run.h"
#include "gpl/attempt/environment_recipe.h"
#include "gpl/attempt/job_cache.h"
#include "gpl/config/job_environment.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/job_files.h"
#include "gpl/posix/privileges.h"
#include "gpl/posix/write_errors.h"
#include "gpl/probe/editable_paths.h"
#include "gpl/probe/machine.h"
#include "gpl/probe/pixi_project.h"
#include "gpl/probe/toml_table.h"

namespace gpl::attempt {
namespace {

/// Written last. It holds the real path of the interpreter, if there is one.
constexpr const char* built_marker = "complete";
constexpr const char* build_error_file = "error";
constexpr const char* build_tree = "tree";

std::optional<std::string> read_build_file(const std::string& path) {
  constexpr std::size_t max_bytes = 4096;
  const posix::Fd file = posix::open_job_path(AT_FDCWD, path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
  return file.valid() ? posix::read_bytes(file.get(), max_bytes) : std::nullopt;
}

/// Never writes to an existing file, which may be a hard link into the tool's cache.
Status write_build_file(const std::filesystem::path& path, std::string_view content,
                        mode_t mode = 0644) {
  if (Status made = posix::make_folders(path.parent_path(), 0755); !made.ok()) return made;
  ::unlink(path.c_str());
  const posix::Fd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode));
  if (!file.valid()) return posix::io_error("cannot create " + path.string());
  return posix::write_all(file.get(), content);
}

std::vector<std::string> names_in_directory(const std::string& path) {
  const Result<posix::Fd> directory = posix::open_folder(path);
  return directory.ok() ? posix::names_in(directory.value().get()).value_or({})
                        : std::vector<std::string>();
}

/// pixi installs below its manifest. The links make the relative paths in the lock file work.
Status make_pixi_workspace(const std::string& project, const std::string& workspace) {
  std::string settings = probe::read_toml_file(project + ".pixi/config.toml").value_or("");
  if (const std::size_t own = settings.find("detached-environments"); own != std::string::npos)
    settings.insert(own, "# ");
  if (Status written = write_build_file(workspace + "/.pixi/config.toml",
                                        "detached-environments = false\n" + settings);
      !written.ok())
    return written;
  for (const std::string& name : names_in_directory(project)) {
    const std::filesystem::path target = std::filesystem::path(workspace) / name;
    std::error_code error;
    if (name == "pixi.toml" || name == "pyproject.toml" || name == "pixi.lock")
      std::filesystem::copy_file(project + name, target, error);
    else if (name != ".pixi")
      std::filesystem::create_symlink(project + name, target, error);
    if (error) return posix::io_error("cannot create " + target.string(), error.value());
  }
  return success();
}

std::vector<std::string> install_arguments(const LockedEnvironment& locked,
                                           const probe::LockFile& lock) {
  using Source = probe::LockedPackage::Source;
  std::vector<std::string> arguments = {"uv", "sync", "--frozen", "--compile-bytecode"};
  if (uses_pixi(locked)) arguments = {"pixi", "install", "--frozen"};
  arguments.insert(arguments.end(), locked.options.begin(), locked.options.end());
  for (const probe::LockedPackage& package : lock.packages) {
    if (package.source == Source::editable)
      arguments.push_back((uses_pixi(locked) ? "--skip=" : "--no-install-package=") + package.name);
    // uv's cache would miss an edit of the sources.
    if (package.source == Source::directory)
      arguments.push_back("--reinstall-package=" + package.name);
  }
  return arguments;
}

/// Returns "" for an environment without Python.
std::string site_packages_in(const std::string& root) {
  for (const std::string& name : names_in_directory(root + "/lib"))
    if (const auto site = std::filesystem::path(root) / "lib" / name / "site-packages";
        ::access(site.c_str(), F_OK) == 0)
      return site;
  return "";
}

/// Lets the tool install an editable package, and points it at the copy of whichever job runs. That
/// needs the package's build backend, which a worker without a network may lack. `tool` is the
/// command that has installed the other packages.
Status install_editable(posix::Command tool, const LockedEnvironment& locked,
                        const probe::LockedPackage& package, const std::filesystem::path& project,
                        const std::string& root) {
  std::error_code missing;
  const std::string real = std::filesystem::canonical(project / package.path, missing);
  if (missing) return Error{Code::not_found, "it is not among the job's files"};
  const std::string manifest = probe::read_toml_file(real + "/pyproject.toml").value_or("");
  if (manifest.find("mesonpy") != manifest.npos ||
      manifest.find("scikit_build_core") != manifest.npos)
    return Error{Code::unsupported, "its backend needs the build directory, which jobs do not get"};
  if (uses_pixi(locked))
    std::erase(tool.argv, "--skip=" + package.name);
  else
    tool.argv = {"uv",
                 "pip",
                 "install",
                 "--no-deps",
                 "--reinstall",
                 "--python",
                 root + "/bin/python",
                 "--editable",
                 real};
  if (Status installed = run_package_tool(tool, true);
      !installed.ok() || package.path.starts_with('/'))
    return installed;
  probe::MovedSources moved = {
      {real, probe::in_job_directory("/" + path_in_job(locked, package.path))}};
  // Some backends resolve the links of pixi's workspace, and others do not.
  if (uses_pixi(locked))
    moved[std::filesystem::canonical(tool.working_folder, missing)] =
        probe::in_job_directory("/" + path_in_job(locked, "."));
  const std::filesystem::path site = site_packages_in(root);
  for (const std::string& name : names_in_directory(site)) {
    constexpr std::size_t max_finder_bytes = std::size_t{1} << 20U;
    if (!probe::may_locate_sources(name)) continue;
    const Result<std::string> text = posix::read_file_at(AT_FDCWD, site / name, max_finder_bytes);
    if (!text.ok()) return text.error();
    // A conda package may name the environment, which is inside that workspace.
    if (text.value().find("/.pixi/envs/") != std::string::npos) continue;
    if (Status written =
            write_build_file(site / name, probe::with_moved_sources(text.value(), moved));
        !written.ok())
      return written;
  }
  return success();
}

/// pixi.lock does not say which local packages are editable. pixi would copy any other into the
/// environment, where it would hide the job's own copy.
bool is_editable(const probe::LockedPackage& package, const LockedEnvironment& locked,
                 const std::string& workspace) {
  if (package.source != probe::LockedPackage::Source::editable) return false;
  if (!uses_pixi(locked)) return true;
  const auto pixi = probe::read_pixi_environment(workspace, pixi_environment_name(locked));
  return pixi && pixi->editables.contains(normalised_package_name(package.name));
}

/// Returns the compiler settings among these "NAME=VALUE" entries, in a fixed order.
std::string build_settings_in(std::vector<std::string> variables) {
  std::erase_if(variables, [](std::string_view entry) {
    return !config::is_build_setting(entry.substr(0, entry.find('=')));
  });
  std::ranges::sort(variables);
  return joined(variables, "\n");
}

/// Returns a text that changes when a GPU compiler is installed or replaced.
std::string gpu_compiler_stamps(const std::vector<std::string>& variables) {
  std::string path(posix::value_in(variables, "PATH").value_or(""));
  for (const char* name : {"CUDA_HOME", "CUDA_PATH", "ROCM_HOME", "ROCM_PATH"})
    if (const auto root = posix::value_in(variables, name))
      path.insert(0, std::string(*root) + "/bin:");
  std::string stamps;
  for (const char* name : {"nvcc", "hipcc"}) {
    const posix::Program compiler =
        posix::find_program({{name}, {"PATH=" + path + ":/usr/local/cuda/bin:/opt/rocm/bin"}, "/"});
    if (struct stat file{};
        compiler.failure.errno_value == 0 && ::stat(compiler.path.c_str(), &file) == 0)
      stamps += name + std::to_string(file.st_size) + " " + std::to_string(posix::mtime_ns(file));
  }
  return stamps;
}

/// The tools reuse a wheel that they have compiled, whatever the settings and cards were. This
/// therefore runs them with a cache for those, and leaves in `tool` the command that worked.
Status install_packages(posix::Command& tool, const std::string& cache_directory,
                        const probe::LockFile& lock, bool is_quiet) {
  std::vector<std::string>& variables = tool.environment;
  const std::string name =
      tool.argv.front() == "uv" ? "UV_CACHE_DIR" : "PIXI_CACHE_PYPI_WHEELS_DIR";
  const bool holds_card = !posix::value_in(variables, "GPL_GPUS").value_or("").empty();
  const std::string settings = build_settings_in(variables) + gpu_compiler_stamps(variables) +
                               (holds_card ? "with a card" : "");
  if (settings.empty() || !lock.builds(probe::LockedPackage::Source::archive) ||
      posix::value_in(variables, name) || posix::value_in(variables, "UV_OFFLINE") ||
      std::ranges::count(tool.argv, "--no-cache") > 0)
    return run_package_tool(tool, is_quiet);
  variables.push_back(name + "=" + cache_directory + "/" + tool.argv.front() + "-" +
                      artifact::digest_of(settings).hex().substr(0, 16));
  Status ran = run_package_tool(tool, is_quiet);
  // A machine without a network may have all packages in the usual cache.
  const auto says = [&](const char* text) {
    return ran.error().message.find(text) != std::string::npos;
  };
  if (ran.ok() || (!says("Failed to fetch") && !says("error sending request") &&
                   !says("Network connectivity") && !says("Git operation failed")))
    return ran;
  variables.pop_back();
  (void)posix::write_all(STDERR_FILENO,
                         "gpl: warning: the packages cannot be downloaded. Trying the usual cache, "
                         "whose wheels may have been compiled with other settings\n");
  return run_package_tool(tool, is_quiet);
}

}  // namespace

LockedEnvironment with_own_toolchain(LockedEnvironment locked) {
  constexpr std::size_t half = locked_key_digits / 2;
  const std::vector<std::string> variables = probe::own_environment();
  if (const std::string settings = build_settings_in(variables) +
                                   (*locked.compiles_for_gpu ? gpu_compiler_stamps(variables) : "");
      !settings.empty())
    locked.key = locked.key.substr(0, half) +
                 artifact::digest_of(locked.key + settings).hex().substr(0, half);
  return locked;
}

CachedEnvironment::CachedEnvironment(const std::string& cache_directory, LockedEnvironment locked)
    : locked_(std::move(locked)),
      directory_(cache_directory + "/" + cache_environments_directory + "/" + name_of(locked_)),
      root_(directory_ + "/" + build_tree +
            (uses_pixi(locked_) ? "/.pixi/envs/" + pixi_environment_name(locked_) : "")) {}

std::string CachedEnvironment::name_of(const LockedEnvironment& locked) {
  return locked.key + "-" + probe::architecture();
}

bool CachedEnvironment::is_complete() const {
  const std::optional<std::string> interpreter = read_build_file(directory_ + "/" + built_marker);
  if (!interpreter || ::access((root_ + travelled_mark).c_str(), F_OK) != 0) return false;
  // The system worker cannot see into its jobs' home directories.
  return interpreter->empty() || (posix::isolates_jobs() && !interpreter->starts_with("/usr/")) ||
         ::access(interpreter->c_str(), F_OK) == 0;
}

std::string CachedEnvironment::last_error() const {
  return read_build_file(directory_ + "/" + build_error_file).value_or("");
}

Status CachedEnvironment::build(const std::string& job_directory,
                                std::vector<std::string> variables, bool is_quiet) const {
  if (Status made = posix::make_folders(directory_, 0700); !made.ok()) return made;
  const Result<posix::Fd> opened = posix::open_folder(directory_);
  if (!opened.ok()) return opened.error();
  const int directory = opened.value().get();
  if (::flock(directory, LOCK_EX) != 0) return posix::io_error("cannot lock " + directory_);
  if (is_complete()) return success();
  // Scripts contain the environment's path, so it cannot be built elsewhere and renamed.
  for (const char* name : {built_marker, build_error_file, build_tree})
    if (Status removed = posix::remove_tree_at(directory, name); !removed.ok()) return removed;
  Status built = install(job_directory, std::move(variables), is_quiet);
  if (built.ok()) built = seal(directory);
  if (built.ok()) return built;
  (void)posix::remove_tree_at(directory, build_tree);  // or the next build does
  (void)posix::replace_file_at(directory, build_error_file, built.error().message);
  return built;
}

Status CachedEnvironment::install(const std::string& job_directory,
                                  std::vector<std::string> variables, bool is_quiet) const {
  const Error changed{
      Code::invalid,
      "the lock file or its project changed after the job was submitted. Submit the job again"};
  const Result<EnvironmentRecipe> recipe = read_recipe(job_directory, locked_);
  if (!recipe.ok()) return recipe.error();
  if (!locked_.key.starts_with(recipe.value().key_prefix(locked_))) return changed;

  std::erase_if(variables, [](std::string_view entry) {
    const std::string_view name = entry.substr(0, entry.find('='));
    return name == "VIRTUAL_ENV" || name == "UV_PROJECT_ENVIRONMENT" || name == "UV_LOCKED" ||
           name == "PIXI_LOCKED" || name.starts_with("PIXI_PROJECT_") ||
           name == "PIXI_ENVIRONMENT_NAME";
  });
  variables.push_back("UV_PROJECT_ENVIRONMENT=" + root_);
  const std::string project = job_directory + "/" + project_prefix(locked_);
  posix::Command command{install_arguments(locked_, recipe.value().lock), std::move(variables),
                         uses_pixi(locked_) ? directory_ + "/" + build_tree : project};
  if (uses_pixi(locked_))
    if (Status made = make_pixi_workspace(project, command.working_folder); !made.ok()) return made;
  if (Status ran = install_packages(command, std::string(ancestor_of(directory_, 2)),
                                    recipe.value().lock, is_quiet);
      !ran.ok())
    return ran;
  if (::access(root_.c_str(), F_OK) != 0)
    return Error{Code::not_found, command.argv.front() + " did not create " + root_};

  const std::filesystem::path site = site_packages_in(root_);
  if (site.empty()) return success();
  for (const probe::LockedPackage& package : recipe.value().lock.packages)
    if (is_editable(package, locked_, command.working_folder))
      if (const Status done = install_editable(command, locked_, package, project, root_);
          !done.ok() && !is_quiet)
        (void)posix::write_all(STDERR_FILENO, "gpl: warning: " + package.name +
                                                  " is imported without being installed: " +
                                                  done.error().message + "\n");
  // The search path is always written, so that a module which is added later needs no build.
  const std::vector<std::string> installed = probe::installed_package_names({site.string()});
  for (const auto& [name, content] : recipe.value().site_files)
    if (name.ends_with(".pth") ||
        std::ranges::count(installed, normalised_package_name(name.substr(0, name.find('-')))) == 0)
      if (Status written = write_build_file(site / name, content); !written.ok()) return written;
  for (const auto& [name, content] : recipe.value().scripts)
    if (Status written = write_build_file(root_ + "/bin/" + name, content, 0755); !written.ok())
      return written;
  // Jobs cannot write bytecode there. Many packages have files that do not compile.
  command.argv = {root_ + "/bin/python", "-m", "compileall", "-q", site};
  if (uses_pixi(locked_)) (void)run_package_tool(command, true);
  return success();
}

/// Files keep their modes, because they are hard links into the tool's cache.
Status CachedEnvironment::seal(int directory) const {
  for (const std::string& marker : {root_ + travelled_mark, directory_ + "/" + pinned_marker})
    if (Status marked = write_build_file(marker, ""); !marked.ok()) return marked;
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator at(root_, error), end; at != end;
       at.increment(error))
    if (!at->is_symlink(error) && at->is_directory(error)) ::chmod(at->path().c_str(), 0555);
  ::chmod(root_.c_str(), 0555);
  if (!posix::sync_file_system(directory)) return posix::io_error("cannot sync " + directory_);
  if (Status written = posix::check_written(directory, ".", posix::SyncDepth::tree); !written.ok())
    return written;
  return posix::replace_file_at(directory, built_marker,
                                std::filesystem::canonical(root_ + "/bin/python", error).string(),
                                posix::Durability::synced);
}

void CachedEnvironment::apply_to(AttemptOrder& order) const {
  JobPython python;
  // With the path that it has at home, `.venv/bin/python` works as the command.
  python.environment.root =
      (std::filesystem::path(order.description.spec.folder) / project_prefix(locked_))
          .lexically_normal() /
      (uses_pixi(locked_) ? ".pixi/envs/" + pixi_environment_name(locked_) : ".venv");
  python.environment.name = relative_path(locked_.file);
  python.environment.python = root_ + "/bin/python3";
  python.serves_uv = !uses_pixi(locked_);
  python.activation = locked_.activation;
  order.description.requirement.python = std::move(python);
  order.allocation.environment = root_;
}

}  // namespace gpl::attempt
