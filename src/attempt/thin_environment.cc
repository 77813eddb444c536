#include "attempt/thin_environment.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "gpl/attempt/attachments.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/python/package.h"

namespace gpl::attempt {
namespace {

/// Writes one thin environment. Paths are relative to both environments. It keeps the first error.
class ThinEnvironmentWriter {
 public:
  ThinEnvironmentWriter(std::filesystem::path original, std::filesystem::path thin)
      : original_(std::move(original)), thin_(std::move(thin)) {}

  /// Returns false if the original has no site-packages in the standard place.
  Result<bool> write(const std::string& hook_directory) {
    const std::vector<std::string> sites = find_sites();
    if (sites.empty()) return false;
    note(posix::make_folders(thin_ / "bin", 0700));
    link(original_, "original");
    link(hook_directory, "hook");
    for (const std::string& site : sites) {
      note(posix::make_folders(thin_ / site, 0700));
      put(site + "_gpl_environment.py", python::package_file("_thin_environment.py"));
      put(site + "gpl.pth", "import _gpl_environment\n");
      link_others(site);
    }
    if (::access((original_ / "pyvenv.cfg").c_str(), F_OK) != 0)
      put("pyvenv.cfg",
          "home = " + original_.string() + "/bin\ninclude-system-site-packages = true\n");
    for (const std::string& name : names("bin/")) add_program(name);
    link_others("lib/");
    link_others("");
    return status_.ok() ? Result<bool>(true) : status_.error();
  }

 private:
  void note(Status status) {
    if (status_.ok()) status_ = std::move(status);
  }

  std::vector<std::string> names(const std::string& directory) const {
    const Result<posix::Fd> opened = posix::open_folder(original_ / directory);
    return opened.ok() ? posix::names_in(opened.value().get()).value_or({})
                       : std::vector<std::string>();
  }

  std::vector<std::string> find_sites() const {
    std::vector<std::string> sites;
    for (const std::string& name : names("lib/"))
      if (std::error_code missing; name.starts_with("py") &&
                                   !is_symlink(original_ / "lib" / name, missing) &&
                                   exists(original_ / "lib" / name / "site-packages", missing))
        sites.push_back("lib/" + name + "/site-packages/");
    return sites;
  }

  void link(const std::string& target, const std::string& path) {
    if (::symlink(target.c_str(), (thin_ / path).c_str()) != 0 && errno != EEXIST)
      note(posix::io_error("cannot create " + (thin_ / path).string()));
  }

  void put(const std::string& path, std::string_view text) {
    const posix::Fd file(
        ::open((thin_ / path).c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0700));
    note(file.valid() ? posix::write_all(file.get(), text)
                      : posix::io_error("cannot create " + (thin_ / path).string()));
  }

  /// Scripts derive such paths from `which python`. Python must not find packages through them.
  void link_others(const std::string& directory) {
    // A short target fits into the inode.
    std::string target = "original/" + directory;
    for (auto depth = std::ranges::count(directory, '/'); depth > 0; --depth)
      target.insert(0, "../");
    for (const std::string& name : names(directory))
      if (!has_word("lib64 local __pycache__", name) && !name.ends_with(".pth") &&
          !name.ends_with(".dist-info"))
        link(target + name, directory + name);
  }

  /// Installers write the second form if the interpreter's path does not fit a #! line.
  bool starts_own_python(const std::string& script) const {
    const posix::Fd file(::open(script.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
    const std::string head = posix::read_bytes(file.get(), 1024).value_or("");
    const std::vector<std::string_view> lines = split(head, '\n');
    if (!head.starts_with("#!") || lines.size() < 2) return false;
    if (lines[1].starts_with("'''exec'")) return lines[1].find("python") != std::string::npos;
    const std::filesystem::path interpreter = lines[0].substr(2);
    std::error_code missing;
    return is_python_name(interpreter.filename()) &&
           equivalent(interpreter.parent_path(), original_ / "bin", missing);
  }

  static bool is_python_name(const std::string& name) {
    return name.starts_with("python") && name.find_first_not_of("0123456789.t", 6) == name.npos;
  }

  /// Other programs stay where they are, because many locate their files by their own path.
  void add_program(const std::string& name) {
    const std::string real = original_ / "bin" / name;
    if (is_python_name(name) || ::access(real.c_str(), X_OK) != 0) return link(real, "bin/" + name);
    if (real.find_first_of("'\\\n") != real.npos || !starts_own_python(real)) return;
    // This is also valid Python, for commands such as `python -m cProfile $(which NAME)`.
    put("bin/" + name, "#!/bin/sh\n'''exec' \"${0%/*}/python3\" '" + real +
                           "' \"$@\"\n' '''\nimport runpy; runpy.run_path('" + real +
                           "', run_name='__main__')\n");
  }

  std::filesystem::path original_;
  std::filesystem::path thin_;
  Status status_ = success();
};

}  // namespace

std::vector<std::string> plan_thin_environment(const JobDescription& job,
                                               const std::string& temp_directory,
                                               const std::string& program) {
  const JobPython* python = job.requirement.python.get();
  // gpl itself starts the interpreter of a call, and a session has a layer of its own.
  if (python == nullptr || !*python->has_import_hook || job.spec.calls || *job.spec.is_session ||
      temp_directory.empty())
    return {};
  return {python->environment.root, temp_directory + "/.gpl-python", program};
}

Status enter_thin_environment(posix::Command& command, const std::vector<std::string>& plan) {
  if (plan.size() != 3) return success();
  const std::string_view imports = posix::value_in(command.environment, "PYTHONPATH").value_or("");
  const std::string hook(imports.substr(0, imports.find(':')));
  if (!hook.ends_with(import_hook_directory)) return success();
  const Result<bool> written = ThinEnvironmentWriter(plan[0], plan[1]).write(hook);
  if (!written.ok()) return written.error();
  if (!written.value()) return success();

  const std::string real_bin = plan[0] + "/bin";
  const std::string thin_bin = plan[1] + "/bin";
  for (std::string& variable : command.environment) {
    constexpr std::string_view name = "PATH=";
    if (!variable.starts_with(name)) continue;
    const std::string path = ":" + variable.substr(name.size()) + ":";
    if (const std::size_t at = path.find(":" + real_bin + ":"); at != path.npos)
      variable.insert(name.size() + at, thin_bin + ":");
  }
  if (const auto program = std::ranges::find(command.argv, plan[2]);
      program != command.argv.end() && program->starts_with(real_bin + "/"))
    if (std::string thin = thin_bin + program->substr(real_bin.size());
        ::access(thin.c_str(), X_OK) == 0)
      *program = std::move(thin);
  return success();
}

}  // namespace gpl::attempt
