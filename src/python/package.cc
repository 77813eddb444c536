#include "gpl/python/package.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <string_view>
#include <utility>

#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/this_process.h"

namespace gpl::python {
namespace {

struct PackageFile {
  std::string_view package;
  const char* name;
  std::string_view text;
};

// These literals have a known length. Counting the bytes would exceed the step limit of clang.
using namespace std::string_view_literals;
constexpr PackageFile package_files[] = {
#include "package_files.inc"
};

/// Replaces the files of one top-level package that differ. Returns its directory, locked.
Result<posix::Fd> write_files(const std::string& site, const std::string& package,
                              posix::Durability durability) {
  const std::string path = site + "/" + package;
  if (Status made = posix::make_folders(path, 0755); !made.ok()) return made.error();
  Result<posix::Fd> opened = posix::open_folder(path);
  if (!opened.ok()) return opened.error();
  const int folder = opened.value().get();
  ::flock(folder, LOCK_EX);
  for (const auto& [owner, name, text] : package_files) {
    if (owner != package) continue;
    const Result<std::string> there = posix::read_file_at(folder, name, text.size());
    if (there.ok() && there.value() == text) continue;
    if (Status put = posix::replace_file_at(folder, name, text, durability); !put.ok())
      return put.error();
    (void)!::fchmodat(folder, name, 0644, 0);
  }
  return opened;
}

/// The link to this program comes last.
Status write_package(const std::string& site, posix::Durability durability, bool keeps_link) {
  // Hydra finds plugins only in this namespace package.
  if (const auto plugin = write_files(site, "hydra_plugins", durability); !plugin.ok())
    return plugin.error();
  const Result<posix::Fd> opened = write_files(site, "gpulayer", durability);
  if (!opened.ok()) return opened.error();
  const int folder = opened.value().get();
  if (keeps_link && ::faccessat(folder, "gpl", X_OK, 0) == 0) return success();
  const std::string program = posix::installed_program();
  ::unlinkat(folder, "gpl", 0);
  if (!program.empty() && ::symlinkat(program.c_str(), folder, "gpl") != 0)
    return posix::io_error("cannot create " + site + "/gpulayer/gpl");
  return success();
}

}  // namespace

Status install_package(const std::string& site) {
  return write_package(site, posix::Durability::synced, false);
}

/// The keeper calls this and must not sync. Instead, each process compares the files once, which
/// repairs them after a power loss.
Result<std::string> package_site(const std::string& state_folder) {
  static thread_local std::string compared;
  std::string site = state_folder + "/python/" GPL_PACKAGE_DIGEST;
  if (compared == site && ::access((site + "/gpulayer/gpl").c_str(), X_OK) == 0) return site;
  if (Status made = posix::make_folders(site, 0700); !made.ok()) return std::move(made).error();
  if (Status put = write_package(site, posix::Durability::none, true); !put.ok())
    return std::move(put).error();
  compared = site;
  return site;
}

std::string_view package_file(std::string_view name) {
  for (const PackageFile& file : package_files)
    if (file.name == name) return file.text;
  return {};
}

}  // namespace gpl::python
