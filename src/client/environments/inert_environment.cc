#include "client/environments/inert_environment.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <filesystem>

#include "client/environments/python_files.h"
#include "gpl/artifact/chunk.h"
#include "gpl/client/taken_files.h"
#include "gpl/config/folders.h"
#include "gpl/core/job_paths.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"

namespace gpl::client {
namespace {

/// uv skips a link to a directory, so this links the files in each.
void link_package_metadata(const std::filesystem::path& site, const std::filesystem::path& copy,
                           std::error_code& error) {
  namespace fs = std::filesystem;
  fs::create_directories(copy, error);
  if (error) return;
  for (fs::directory_iterator package(site, error); !error && package != fs::end(package);
       package.increment(error)) {
    const fs::path name = package->path().filename();
    if (name.extension() == ".egg-info" || name.extension() == ".egg-link")
      fs::create_symlink(*package, copy / name, error);
    else if (name.extension() == ".dist-info" && fs::create_directory(copy / name, error))
      for (fs::directory_iterator file(*package, error); file != fs::end(file);
           file.increment(error)) {
        fs::create_symlink(*file, copy / name / file->path().filename(), error);
        if (error) return;
      }
    if (error) return;
  }
}

/// pyvenv.cfg is written last, and so marks a whole environment.
Status write_inert_environment(const probe::LocalPython& python, const std::string& interpreter,
                               const std::string& settings, const std::string& root) {
  if (Status made = posix::make_folders(root, 0700); !made.ok()) return made;
  const Result<posix::Fd> directory = posix::open_folder(root);
  if (!directory.ok()) return directory.error();
  for (const char* name : {"pyvenv.cfg", "bin", "lib", "lib64"})
    if (Status removed = posix::remove_tree_at(directory.value().get(), name); !removed.ok())
      return removed;
  std::error_code error;
  if (std::filesystem::create_directory(root + "/bin", error))
    std::filesystem::create_symlink(interpreter, root + "/bin/python", error);
  for (const std::string& site : python.sites)
    if (const auto below = path_inside(python.environment.root, site);
        !error && below && below->starts_with("/lib"))
      link_package_metadata(site, root + *below, error);
  if (error) return posix::io_error("cannot create " + root, error.value());
  return posix::replace_file_at(directory.value().get(), "pyvenv.cfg", settings);
}

}  // namespace

Result<InertEnvironment> InertEnvironment::open(const probe::LocalPython& python,
                                                const std::string& project) {
  std::error_code missing;
  const std::filesystem::path interpreter =
      std::filesystem::canonical(python.environment.root + "/bin/python", missing);
  const std::string name = interpreter.filename();
  if ((!name.starts_with("python") && !name.starts_with("pypy")) ||
      path_inside(python.environment.root, interpreter) ||
      (path_inside(project, interpreter) && !is_home_or_root(project)))
    return Error{Code::denied, "its interpreter is not installed outside the project"};
  std::string settings =
      "home = " + interpreter.parent_path().string() + "\ninclude-system-site-packages = false\n";
  std::string origin = interpreter.string() + python.package_list;
  for (const std::string& site : python.sites)
    if (struct stat status{}; ::stat(site.c_str(), &status) == 0)
      origin += site + std::to_string(posix::mtime_ns(status));
  settings += "gpl-origin = " + artifact::digest_of(origin).hex() + "\n";

  InertEnvironment inert;
  if (const Result<config::Folders> directories = config::user_folders(); directories.ok()) {
    inert.root_ = directories.value().state + "/projects/inert";
    if (posix::make_folders(inert.root_, 0700).ok())
      inert.lock_ =
          posix::Fd(::open((inert.root_ + "/lock").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
    const auto try_lock = [&](int kind) { return ::flock(inert.lock_.get(), kind | LOCK_NB) == 0; };
    const auto take_if_current = [&] {
      return try_lock(LOCK_SH) &&
             posix::read_file_at(AT_FDCWD, inert.root_ + "/pyvenv.cfg", settings.size())
                     .value_or("") == settings;
    };
    if (take_if_current() ||
        (try_lock(LOCK_EX) &&
         write_inert_environment(python, interpreter, settings, inert.root_).ok() &&
         take_if_current()))
      return inert;
    inert.lock_.reset();
  }
  Result<attempt::TempFolder> temp = attempt::TempFolder::make_at(attempt::TempFolder::plan());
  if (!temp.ok()) return temp.error();
  inert.root_ = inert.temp_.emplace(std::move(temp).value()).path();
  if (Status written = write_inert_environment(python, interpreter, settings, inert.root_);
      !written.ok())
    return written.error();
  return inert;
}

}  // namespace gpl::client
