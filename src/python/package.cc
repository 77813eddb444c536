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

constexpr std::pair<const char*, std::string_view> package_files[] = {
#include "package_files.inc"
};

/// Replaces the files that differ. The link to this program comes last.
Status write_package(const std::string& site, posix::Durability durability, bool keeps_link) {
  const std::string path = site + "/gpulayer";
  if (Status made = posix::make_folders(path, 0755); !made.ok()) return made;
  const Result<posix::Fd> opened = posix::open_folder(path);
  if (!opened.ok()) return opened.error();
  const int folder = opened.value().get();
  ::flock(folder, LOCK_EX);
  for (const auto& [name, text] : package_files) {
    const Result<std::string> there = posix::read_file_at(folder, name, text.size());
    if (there.ok() && there.value() == text) continue;
    if (Status put = posix::replace_file_at(folder, name, text, durability); !put.ok()) return put;
    (void)!::fchmodat(folder, name, 0644, 0);
  }
  if (keeps_link && ::faccessat(folder, "gpl", X_OK, 0) == 0) return success();
  const std::string program = posix::installed_program();
  ::unlinkat(folder, "gpl", 0);
  if (!program.empty() && ::symlinkat(program.c_str(), folder, "gpl") != 0)
    return posix::io_error("cannot create " + path + "/gpl");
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
  for (const auto& [each, text] : package_files)
    if (each == name) return text;
  return {};
}

}  // namespace gpl::python
