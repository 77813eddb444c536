#include "gpl/probe/python_env.h"

#include <fcntl.h>
#include <sodium.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <iterator>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "gpl/core/requirement.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/posix/spawn.h"
#include "gpl/probe/lock_file.h"
#include "gpl/probe/machine.h"
#include "probe/devices/probe_process.h"
#include "probe/devices/system_root.h"
#include "probe/python/framework_builds.h"
#include "probe/python/package_contents.h"
#include "probe/python/python_installation.h"
#include "probe/python/site_packages.h"

namespace gpl::probe {
namespace {

// A machine has a handful; a folder with thousands is something else.
constexpr std::size_t max_environments = 128;
constexpr std::size_t max_list_bytes = std::size_t{256} << 10;

// What a root that was found, not asked for, must have to be an environment.
enum class Origin { asked, variable, found };

// What was put there by hand has no metadata: the names of what can be imported count too.
std::string packages_of(const SystemRoot& root, const PythonInstallation& installation,
                        const InstalledPackages& packages, const std::vector<CondaRecord>& conda) {
  std::set<std::string> all = {"python " + minor_of(installation.version)};
  for (const Distribution& each : packages.distributions)
    all.insert(joined({each.name, each.version, each.source}, " "));
  for (const CondaRecord& each : conda)
    all.insert(joined({each.name, each.version, each.build}, " "));
  for (const std::string& site : installation.sites)
    for (const std::string& name : root.names(site))
      if (!name.starts_with('_') && (name.find('.') == std::string::npos || name.ends_with(".py")))
        all.insert(name);
  const std::string text = joined({all.begin(), all.end()}, "\n");
  std::string digest(crypto_generichash_BYTES_MIN, '\0');
  crypto_generichash(reinterpret_cast<unsigned char*>(digest.data()), digest.size(),
                     reinterpret_cast<const unsigned char*>(text.data()), text.size(), nullptr, 0);
  return digest;
}

std::string list_package_versions(const InstalledPackages& packages,
                                  const std::vector<CondaRecord>& conda) {
  std::set<std::string> lines;
  for (const Distribution& each : packages.distributions)
    lines.insert(each.name + " " + each.version);
  for (const CondaRecord& each : conda) lines.insert(each.name + " " + each.version);
  return joined({lines.begin(), lines.end()}, "\n");
}

// Triton compiles against the headers of the real interpreter, not those of a venv.
bool has_headers(const SystemRoot& root, const PythonInstallation& installation) {
  const std::filesystem::path program = root.real_path(installation.python).value_or("");
  return root.is_file(program.parent_path().parent_path().string() + "/include/python" +
                      minor_of(installation.version) + "/Python.h");
}

// None lies in another.
std::vector<std::string> sources_of(const SystemRoot& root, const PythonInstallation& installation,
                                    const InstalledPackages& packages) {
  std::set<std::string> named(packages.added.begin(), packages.added.end());
  // Python follows editable installs only in a site directory. Elsewhere, such as in a source
  // directory, their metadata may be a repository's.
  for (const Distribution& each : packages.distributions)
    if (each.editable && std::ranges::count(installation.sites, each.site) > 0 &&
        root.is_folder(each.source))
      named.insert(each.source);
  std::vector<std::string> sources;
  for (const std::string& path : named) {
    const auto holds = [&](const std::string& folder) {
      return (path + "/").starts_with(folder + "/");
    };
    if (std::none_of(installation.sites.begin(), installation.sites.end(), holds) &&
        std::none_of(sources.begin(), sources.end(), holds))
      sources.push_back(path);
  }
  return sources;
}

// Of GNU's C library 2.N, which a platform tag asks for; 0: it does not say.
int libc_minor_of(std::string_view platform) {
  if (platform.starts_with("manylinux1_")) return 5;
  if (platform.starts_with("manylinux2010_")) return 12;
  if (platform.starts_with("manylinux2014_")) return 17;
  return platform.starts_with("manylinux_2_") ? number_in<int>(split(platform, '_')[2]).value_or(0)
                                              : 0;
}

// The least that one of a wheel's tags asks for; nothing of one that runs anywhere.
std::optional<int> libc_minor_of(const MetadataHeaders& wheel) {
  std::optional<int> least;
  for (const auto& [name, tag] : wheel.fields) {
    if (name != "tag" || tag.ends_with("-any")) continue;
    for (const std::string_view platform :
         split(std::string_view(tag).substr(tag.rfind('-') + 1), '.'))
      least = std::min(least.value_or(libc_minor_of(platform)), libc_minor_of(platform));
  }
  return least;
}

// Looks in one place after another; used once.
class EnvironmentFinder {
 public:
  explicit EnvironmentFinder(const EnvironmentSearch& search)
      : search_(search), root_(search.system_root) {}

  FoundEnvironments find() {
    for (const std::string& path : search_.asked) add(path, "--environment", Origin::asked);
    for (const std::string& path : search_.configured) add(path, "gpl.toml", Origin::asked);
    add_variable("VIRTUAL_ENV", search_.virtual_env);
    add_variable("CONDA_PREFIX", search_.conda_prefix);
    add_from_path();
    if (root_.exists("/usr/bin/python3"))
      add("/usr/bin/python3", "/usr/bin/python3", Origin::found);
    add_conda();
    add_pyenv();
    return std::move(found_);
  }

  std::optional<LocalPython> read_one(const std::string& path) const {
    Result<PythonInstallation> read = read_python_installation(root_, absolute(path), search_);
    if (!read.ok() || read.value().python.empty()) return std::nullopt;
    return describe(std::move(read).value(), Origin::found);
  }

 private:
  void complain(const std::string& source, const std::string& message) {
    found_.problems.push_back({source, std::nullopt, message});
  }

  std::string absolute(const std::string& path) const {
    if (path.starts_with('/')) return path;
    if (path.starts_with("~/")) return search_.home + path.substr(1);
    return (std::filesystem::path(search_.folder) / path).lexically_normal().string();
  }

  void add(const std::string& path, const std::string& source, Origin origin) {
    if (found_.environments.size() >= max_environments) return;
    Result<PythonInstallation> read = read_python_installation(root_, absolute(path), search_);
    if (!read.ok()) {
      if (origin != Origin::found) complain(source, path + " " + read.error().message);
      return;
    }
    add_installation(std::move(read).value(), origin);
  }

  void add_installation(PythonInstallation installation, Origin origin) {
    if (origin == Origin::found && installation.python.empty()) return;
    if (!roots_.insert(installation.root).second) return;
    found_.environments.push_back(describe(std::move(installation), origin).environment);
  }

  LocalPython describe(PythonInstallation installation, Origin origin) const {
    InstalledPackages packages = read_installed_packages(root_, installation.sites);
    const std::vector<CondaRecord> conda = installation.is_conda
                                               ? conda_records(root_, installation.root)
                                               : std::vector<CondaRecord>{};
    LocalPython local;
    PythonEnvironment& environment = local.environment;
    environment.name = name_of_root(installation.root);
    environment.root = installation.root;
    environment.python = installation.python;
    environment.python_version = installation.version;
    environment.frameworks =
        framework_builds(root_, packages.distributions, conda, installation.sites);
    environment.problems = std::move(installation.problems);
    if (installation.sites.empty() && origin != Origin::found) {
      environment.problems.push_back(installation.root + " has no Python package directory");
    }
    std::move(packages.problems.begin(), packages.problems.end(),
              std::back_inserter(environment.problems));
    environment.packages = packages_of(root_, installation, packages, conda);
    environment.contents = digest_contents(root_, packages.distributions);
    environment.lacks_headers = !has_headers(root_, installation);
    if (!root_.is_file(installation.root + "/pyvenv.cfg"))
      local.kind =
          installation.is_conda ? LocalPython::Kind::conda : LocalPython::Kind::installation;
    local.package_list = list_package_versions(packages, conda);
    local.sources = sources_of(root_, installation, packages);
    local.sites = std::move(installation.sites);
    // cpython-3.12.4-linux-x86_64-gnu: python-build-standalone, as uv names it.
    const std::string base = std::filesystem::path(installation.base).filename();
    if (base.starts_with("cpython-") &&
        (base.find("-linux-") != base.npos || base.find("-macos-") != base.npos))
      local.interpreter = installation.base;
    return local;
  }

  std::string name_of_root(const std::string& prefix) const {
    if (prefix == "/usr") return "system";
    const std::string home = root_.real_path(search_.home).value_or(search_.home);
    if (home.size() > 1 && prefix.starts_with(home + "/")) return "~" + prefix.substr(home.size());
    return prefix;
  }

  void add_variable(const std::string& name, const std::string& path) {
    if (!path.empty()) add(path, name, Origin::variable);
  }

  // The first python3 on PATH that leads to an interpreter; one that does not is said.
  void add_from_path() {
    for (const std::string_view folder : split(search_.path, ':')) {
      if (folder.empty()) continue;
      const std::string program = absolute(std::string(folder)) + "/python3";
      if (!root_.is_executable(program)) continue;
      Result<PythonInstallation> read = read_python_installation(root_, program, search_);
      if (read.ok()) return add_installation(std::move(read).value(), Origin::found);
      if (read.error().code != Code::not_found) {
        complain("python3 on PATH", program + " " + read.error().message);
      }
    }
  }

  void add_each_in(const std::string& folder) {
    for (const std::string& name : root_.names(folder)) {
      if (!name.starts_with('.')) add_folder(folder, name);
    }
  }

  void add_folder(const std::string& folder, const std::string& name) {
    const std::string prefix = folder + "/" + name;
    if (root_.is_folder(prefix)) add(prefix, prefix, Origin::found);
  }

  void add_conda() {
    std::vector<std::string> bases{"/opt/conda", "/opt/miniconda3", "/opt/anaconda3",
                                   "/opt/miniforge3"};
    if (!search_.home.empty()) {
      for (const std::string_view name :
           {"miniconda3", "anaconda3", "miniforge3", "mambaforge", "micromamba"}) {
        bases.push_back(search_.home + "/" + std::string(name));
      }
    }
    for (const std::string& base : bases) {
      if (root_.is_folder(base + "/conda-meta")) add(base, base, Origin::found);
      add_each_in(base + "/envs");
    }
    if (search_.home.empty()) return;
    add_each_in(search_.home + "/.conda/envs");
    const auto list = root_.read(search_.home + "/.conda/environments.txt", max_list_bytes);
    for (const std::string_view line : lines_with_text(list ? *list : std::string_view())) {
      const std::string prefix(line);
      const bool is_path = prefix.starts_with('/') && prefix.find('\0') == std::string::npos;
      if (is_path && root_.is_folder(prefix + "/conda-meta")) add(prefix, prefix, Origin::found);
    }
  }

  void add_pyenv() {
    if (!search_.pyenv_root.empty()) add_each_in(search_.pyenv_root + "/versions");
    if (!search_.home.empty()) add_each_in(search_.home + "/.pyenv/versions");
  }

  const EnvironmentSearch& search_;
  SystemRoot root_;
  FoundEnvironments found_;
  std::set<std::string> roots_;
};

}  // namespace

EnvironmentSearch environment_search(const std::vector<std::string>& environment, std::string home,
                                     std::string folder) {
  EnvironmentSearch search;
  search.home = std::move(home);
  search.folder = std::move(folder);
  const auto value_of = [&](std::string_view name) {
    return std::string(posix::value_in(environment, name).value_or(""));
  };
  search.path = value_of("PATH");
  search.virtual_env = value_of("VIRTUAL_ENV");
  search.conda_prefix = value_of("CONDA_PREFIX");
  search.pyenv_root = value_of("PYENV_ROOT");
  search.pyenv_version = value_of("PYENV_VERSION");
  return search;
}

EnvironmentSearch own_environment_search() {
  return environment_search(own_environment(), current_user().home, working_folder());
}

FoundEnvironments find_environments(const EnvironmentSearch& search) {
  return EnvironmentFinder(search).find();
}

std::optional<LocalPython> read_python(const std::string& path, const EnvironmentSearch& search) {
  return path.empty() ? std::nullopt : EnvironmentFinder(search).read_one(path);
}

/// Somebody else's, in a folder above that all may write to, is not for this user to run.
/// The members of a uv workspace share the environment beside its lock file, which lists them.
static bool is_workspace_member(const SystemRoot& root, const std::string& directory) {
  for (std::string top = directory; top.starts_with('/'); top.resize(top.rfind('/'))) {
    const auto text = posix::read_file_at(AT_FDCWD, root.on_disk(top + "/uv.lock"),
                                          top == directory ? 0 : max_lock_file_bytes);
    if (!text.ok() && text.error().code == Code::not_found) continue;
    return text.ok() && top != directory &&
           std::ranges::count(parse_uv_lock(text.value()).packages,
                              directory.substr(top.size() + 1), &LockedPackage::path) > 0;
  }
  return false;
}

std::string project_venv(const EnvironmentSearch& search) {
  const SystemRoot root(search.system_root);
  for (std::string folder = search.folder; folder.starts_with('/');
       folder.resize(folder.rfind('/'))) {
    const bool is_project = root.is_file(folder + "/pyproject.toml");
    struct stat status;
    if ((is_project || folder == search.folder) &&
        ::stat(root.on_disk(folder + "/.venv/pyvenv.cfg").c_str(), &status) == 0 &&
        (status.st_uid == ::geteuid() || status.st_uid == 0))
      return folder + "/.venv";
    if (is_project && !is_workspace_member(root, folder)) break;
  }
  return "";
}

std::optional<LocalPython> active_python(const EnvironmentSearch& search) {
  const SystemRoot root(search.system_root);
  const bool is_base =
      !search.conda_prefix.empty() && root.is_folder(search.conda_prefix + "/condabin");
  for (const std::string& path : {search.virtual_env, is_base ? std::string() : search.conda_prefix,
                                  project_venv(search), search.conda_prefix})
    if (auto found = read_python(path, search)) return found;
  for (const std::string_view each : split(search.path, ':')) {
    const std::string folder(each);
    if (!root.is_executable(folder + "/python3")) continue;
    if (!folder.ends_with("/shims") && !root.is_folder(folder + "/../../../shims") &&
        !root.is_file(folder + "/../pyvenv.cfg"))
      break;
    if (auto found = read_python(folder + "/python3", search)) return found;
  }
  return std::nullopt;
}

void read_needs(const LocalPython& local, JobPython& python) {
  const SystemRoot root;
  python.travels = true;
  python.has_interpreter = local.kind == LocalPython::Kind::conda || !local.interpreter.empty();
  bool is_native = python.has_interpreter;
  int newest = 0;
  for (const std::string& site : local.sites) {
    for (const std::string& name : root.names(site)) {
      if (!name.ends_with(".dist-info")) continue;
      const Result<MetadataHeaders> wheel =
          read_metadata_headers(AT_FDCWD, joined({site, name, "WHEEL"}, "/"));
      const std::optional<int> needed = wheel.ok() ? libc_minor_of(wheel.value()) : std::nullopt;
      is_native = is_native || needed;
      if (needed.value_or(0) <= newest) continue;
      newest = *needed;
      python.libc = "2." + std::to_string(newest);
      python.libc_for = name.substr(0, name.find('-'));
    }
  }
  if (is_native) python.arch = architecture();
}

std::int64_t stamp_of(const std::vector<PythonEnvironment>& environments) {
  std::int64_t stamp = 0;
  for (const PythonEnvironment& each : environments) {
    const std::string site =
        each.root + "/lib/python" + minor_of(each.python_version) + "/site-packages";
    struct stat status;
    if (::stat(site.c_str(), &status) == 0) stamp += posix::ctime_ns(status) / 1000;
  }
  return stamp;
}

std::string libc_version() {
  const std::vector<ProbeAnswer> said =
      run_probes({{{{"getconf", "GNU_LIBC_VERSION"}, own_environment(), "/"}, 2000}});
  TextCursor text(said.front().out);
  return text.take("glibc ") ? python_version_numbers(text.rest()) : "";
}

}  // namespace gpl::probe
