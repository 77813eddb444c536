#include "client/environments/unsent_environments.h"

#include <unistd.h>

#include <atomic>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <set>

#include "client/environments/project_python.h"
#include "gpl/core/command_line.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/locked_environment.h"
#include "gpl/core/packed_environment.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"

namespace gpl::client {
namespace {

/// Returns "" for a path that does not exist.
std::string real_path_of(const std::string& path) {
  std::error_code missing;
  return std::filesystem::canonical(path, missing);
}

bool is_conda_root(const std::string& root) {
  return !root.empty() && ::access((root + "/conda-meta").c_str(), F_OK) == 0;
}

/// Returns the real path of the directory in whose bin `path` finds the program, or "".
std::string environment_of(const std::string& program, const std::string& path,
                           const probe::EnvironmentSearch& search) {
  const posix::Program found = posix::find_program({{program}, {"PATH=" + path}, search.folder});
  if (found.failure.errno_value != 0 || !found.path.starts_with('/')) return "";
  return real_path_of(std::string(ancestor_of(found.path, 2)));
}

/// Returns the bin directories of the active environments, except conda's base, in the order of
/// PATH. conda records every earlier activation, but only a stacked one stays on PATH.
std::vector<std::string> active_directories(const probe::EnvironmentSearch& search) {
  std::set<std::string> roots = {search.conda_prefix};
  for (int level = 1;
       const char* root = std::getenv(("CONDA_PREFIX_" + std::to_string(level)).c_str()); ++level)
    roots.insert(root);
  std::vector<std::string> directories;
  for (const std::string_view entry : split(search.path, ':'))
    if (const std::string root(ancestor_of(entry, 1));
        entry.ends_with("/bin") && roots.erase(root) > 0 && !conda_root_of(root).empty())
      directories.emplace_back(entry);
  return directories;
}

/// The command and --needs.
std::vector<std::string> named_programs(const JobSpec& spec) {
  std::vector<std::string> programs = *spec.needs;
  if (!spec.calls && !spec.command.empty()) {
    const std::optional<PixiRun> run = read_pixi_run(spec.command);
    programs.push_back(spec.command[run ? run->program : 0]);
  }
  return programs;
}

/// The job's PATH finds these without the environment that has them.
bool is_launcher_of_environments(std::string_view program) {
  return has_word("uv pixi gpl", base_name(program));
}

}  // namespace

std::string conda_root_of(const std::string& path) {
  const std::string root = real_path_of(path);
  return is_conda_root(root) && ::access((root + "/condabin").c_str(), F_OK) != 0 ? root : "";
}

bool needs_program_of(const std::string& root, const SubmissionRequest& request,
                      const probe::EnvironmentSearch& search) {
  const JobSpec& spec = request.job.spec;
  // A build may have a program of the command's name.
  const bool is_built = !request.python && *request.job.requirement.locked;
  const std::string path =
      (request.python ? request.python->environment.root + "/bin:" : "") + search.path;
  return std::ranges::any_of(is_built ? *spec.needs : named_programs(spec), [&](const auto& name) {
    return !is_launcher_of_environments(name) && environment_of(name, path, search) == root;
  });
}

bool can_add_conda(const SubmissionRequest& request) {
  const LockedEnvironment* locked = request.job.requirement.locked->get();
  return !request.tools && !read_pixi_run(request.job.spec.command) &&
         ((request.python && request.python->kind == probe::LocalPython::Kind::venv) ||
          (locked != nullptr && !uses_pixi(*locked)));
}

std::string pack_active_programs(const JobDescription& job) {
  const Requirement& asked = job.requirement;
  if (!asked.environment.empty() || *asked.image || *job.spec.is_session ||
      std::getenv("CONDA_PREFIX") == nullptr || read_pixi_run(job.spec.command))
    return "";
  const probe::EnvironmentSearch search = probe::own_environment_search();
  std::set<std::string> names;
  for (const std::string& directory : active_directories(search))
    if (const auto opened = posix::open_folder(directory); opened.ok())
      for (std::string& name : posix::names_in(opened.value().get()).value_or({}))
        names.insert(std::move(name));
  for (std::string& name : named_programs(job.spec)) names.insert(std::move(name));
  std::map<std::string, std::string> programs;  // by directory
  for (const std::string& name : names) {
    if (name.contains('/') || name.starts_with('.') || is_launcher_of_environments(name)) continue;
    const posix::Program found =
        posix::find_program({{name}, {"PATH=" + search.path}, search.folder});
    if (found.failure.errno_value != 0 || !found.path.starts_with('/')) continue;
    std::string& list = programs[std::string(ancestor_of(found.path, 1))];
    list += (list.empty() ? "" : "/") + name;
  }
  std::vector<std::string> entries;
  for (const auto& [directory, list] : programs)
    if (const std::string root = real_path_of(std::string(ancestor_of(directory, 1)));
        is_conda_root(root) && !root.contains('='))
      entries.push_back(joined({root + "/bin", list}, "="));
  return pack_environment(entries);
}

Status settle_unsent_programs(SubmissionRequest& request) {
  std::string& packed = (*request.job.spec.caller)->unsent_programs;
  if (packed.empty() || !request.python) return success();
  const std::string own = real_path_of(request.python->environment.root) + "/bin";
  const JobSpec& spec = request.job.spec;
  const std::string command = spec.calls || spec.command.empty() ? "" : spec.command.front();
  const char* venv = std::getenv("VIRTUAL_ENV");
  std::vector<std::string> entries;
  for (const auto& [directory, names] : unpack_environment(packed).value_or({})) {
    if (directory == own) continue;
    entries.push_back(joined({directory, names}, "="));
    // The job's PATH starts with the virtual environment, even if the caller's does not.
    if (venv != nullptr && real_path_of(venv) + "/bin" == own &&
        std::ranges::count(split(names, '/'), command) > 0 &&
        ::access(joined({own, command}, "/").c_str(), X_OK) == 0)
      return Error{Code::invalid, "your " + printable(command) + " is from " +
                                      printable(ancestor_of(directory, 1)) +
                                      ", but the job would get that of VIRTUAL_ENV. To choose, "
                                      "pass --environment"};
  }
  packed = pack_environment(entries);
  return success();
}

void warn_of_pathless_activation(const SubmissionRequest& request, const Voice& voice) {
  const JobSpec& spec = request.job.spec;
  const Requirement& asked = request.job.requirement;
  const std::string activation = request.tools  ? request.tools->activation
                                 : asked.python ? *asked.python->activation
                                                : "";
  // A process that submits function calls chooses their environment again and again.
  static std::atomic<bool> has_warned = false;
  if ((spec.calls || spec.staging == StagingMode::none) && activation.contains("BASH_SOURCE") &&
      !has_warned.exchange(true))
    voice.complain(
        "warning: a pixi activation script uses BASH_SOURCE, which is not set for functions or "
        "with --no-stage. Pass the variables that depend on it with --env");
}

}  // namespace gpl::client
