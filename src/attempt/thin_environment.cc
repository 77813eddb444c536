#include "attempt/thin_environment.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "gpl/attempt/attachments.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/python/package.h"

namespace gpl::attempt {
namespace {

/// An isolated job's guard has the job's account only as its effective one.
bool job_can_access(const std::string& path, int mode) {
  return ::faccessat(AT_FDCWD, path.c_str(), mode, AT_EACCESS) == 0;
}

/// Whether a file of an editable package differs from the job's copy. `job` is the job's directory.
bool has_edited_sources(const std::filesystem::path& job) {
  namespace fs = std::filesystem;
  constexpr std::size_t max_list_bytes = std::size_t{1} << 20U;
  const std::string list =
      posix::read_file_at(AT_FDCWD, job / import_hook_directory / "sources", max_list_bytes)
          .value_or("");
  const std::vector<std::string_view> paths = split(list, '\0');
  if (paths.size() < 2) return true;
  for (std::size_t i = 0; i + 1 < paths.size(); i += 2) {
    if (i > 0 && paths[i + 1] == paths[i - 1]) continue;
    const fs::path copy = job / paths[i + 1];
    std::error_code error;
    for (fs::recursive_directory_iterator at(copy, error); at != fs::end(at); at.increment(error)) {
      const fs::path name = at->path().filename();
      if (name == ".git" || name == ".gpl") at.disable_recursion_pending();
      const fs::path original = paths[i] / at->path().lexically_relative(copy);
      if (std::error_code gone; at->is_regular_file(gone) &&
                                (at->last_write_time(gone) != last_write_time(original, gone) ||
                                 at->file_size(gone) != file_size(original, gone)))
        return true;
    }
    if (error) return true;
  }
  return false;
}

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
    if (!is_venv_)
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

  void add_program(const std::string& name) {
    const std::string real = original_ / "bin" / name;
    if (is_python_name(name) || !job_can_access(real, X_OK)) return link(real, "bin/" + name);
    if (starts_own_python(real)) return put("bin/" + name, stand_in_for(real));
    // Builds record the paths of conda's compilers, so those must stay the real ones.
    if (is_venv_) link(real, "bin/" + name);
  }

  /// A shell in between would drop the variables whose names it does not accept.
  std::string stand_in_for(const std::string& script) const {
    constexpr std::size_t max_interpreter_bytes = 120;
    std::string python = thin_ / "bin/python3";
    if (python.size() > max_interpreter_bytes || python.find_first_of(" \t\n") != python.npos)
      python = "/usr/bin/env python3";
    return "#!" + python +
           "\nimport os, sys\n__file__ = sys.argv[0] = os.fsdecode(bytes.fromhex('" +
           hex_of_bytes(script) +
           "'))\n"
           "if sys.path[0].endswith('/.gpl-python/bin'): sys.path[0] = os.path.dirname(__file__)\n"
           "with open(__file__, 'rb') as _script: _script = compile(_script.read(), __file__, "
           "'exec')\n"
           "exec(_script)\n";
  }

  std::filesystem::path original_;
  std::filesystem::path thin_;
  bool is_venv_ = job_can_access(original_ / "pyvenv.cfg", F_OK);
  Status status_ = success();
};

}  // namespace

std::vector<std::string> plan_thin_environment(const JobDescription& job,
                                               const std::string& temp_directory,
                                               const std::string& program) {
  const JobPython* python = job.requirement.python.get();
  // gpl itself starts the interpreter of a call, and a session has a layer of its own.
  // Launchers pass the path of Python to other nodes, where this one does not exist.
  if (python == nullptr || !*python->has_import_hook || job.spec.calls || *job.spec.is_session ||
      is_gang(job) || temp_directory.empty())
    return {};
  return {python->environment.root, temp_directory, program};
}

Status enter_thin_environment(posix::Command& command, const std::vector<std::string>& plan) {
  if (plan.size() != 3) return success();
  const std::string_view imports = posix::value_in(command.environment, "PYTHONPATH").value_or("");
  const std::string hook(imports.substr(0, imports.find(':')));
  if (!hook.ends_with(import_hook_directory) ||
      !has_edited_sources(posix::seen_in(command.view, std::string(ancestor_of(hook, 2)))))
    return success();
  const std::string root = plan[1] + "/.gpl-python";
  // The job's TMPDIR must be empty.
  const std::string scratch = plan[1] + "/t";
  if (Status made = posix::make_folders(scratch, 0700); !made.ok()) return made;
  const Result<bool> written = ThinEnvironmentWriter(plan[0], root).write(hook);
  if (!written.ok()) return written.error();
  if (!written.value()) return success();

  const std::string real_bin = plan[0] + "/bin";
  const std::string thin_bin = root + "/bin";
  for (const char* name : {"TMPDIR=", "SLURM_TMPDIR="})
    std::ranges::replace(command.environment, name + plan[1], name + scratch);
  for (std::string& variable : command.environment) {
    constexpr std::string_view name = "PATH=";
    if (!variable.starts_with(name)) continue;
    const std::string path = ":" + variable.substr(name.size()) + ":";
    if (const std::size_t at = path.find(":" + real_bin + ":"); at != path.npos)
      variable.insert(name.size() + at, thin_bin + ":");
  }
  if (const auto program = std::ranges::find(command.argv, plan[2]);
      program != command.argv.end() && program->starts_with(real_bin + "/"))
    if (std::string thin = thin_bin + program->substr(real_bin.size()); job_can_access(thin, X_OK))
      *program = std::move(thin);
  return success();
}

}  // namespace gpl::attempt
