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

}  // namespace

/// The link comes last: where it is, all is, also after a power loss.
Status install_package(const std::string& site) {
  const std::string path = site + "/gpulayer";
  if (Status made = posix::make_folders(path, 0755); !made.ok()) return made;
  const Result<posix::Fd> opened = posix::open_folder(path);
  if (!opened.ok()) return opened.error();
  const int folder = opened.value().get();
  ::flock(folder, LOCK_EX);
  for (const auto& [name, text] : package_files) {
    const Result<std::string> there = posix::read_file_at(folder, name, text.size());
    if (there.ok() && there.value() == text) continue;
    if (Status put = posix::replace_file_at(folder, name, text, posix::Durability::synced);
        !put.ok())
      return put;
    (void)!::fchmodat(folder, name, 0644, 0);
  }
  const std::string program = posix::installed_program();
  ::unlinkat(folder, "gpl", 0);
  if (!program.empty() && ::symlinkat(program.c_str(), folder, "gpl") != 0)
    return posix::io_error("cannot create " + path + "/gpl");
  return success();
}

Result<std::string> package_site(const std::string& state_folder) {
  std::string site = state_folder + "/python/" GPL_PACKAGE_DIGEST;
  if (::access((site + "/gpulayer/gpl").c_str(), X_OK) == 0) return site;
  if (Status made = posix::make_folders(site, 0700); !made.ok()) return std::move(made).error();
  if (Status put = install_package(site); !put.ok()) return std::move(put).error();
  return site;
}

std::string_view package_file(std::string_view name) {
  for (const auto& [each, text] : package_files)
    if (each == name) return text;
  return {};
}

}  // namespace gpl::python
