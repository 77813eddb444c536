#include "peer/storage/disk_usage.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <cstdint>
#include <set>
#include <utility>
#include <vector>

#include "gpl/artifact/folder.h"
#include "gpl/attempt/job_cache.h"

namespace gpl::peer {
namespace {

std::uint64_t& category_of(const std::string& name, wire::DiskUsage& usage) {
  if (name == "store" || name == "unpacked") return usage.inputs_bytes;
  if (name == "attempts" || name == "jobs") return usage.jobs_bytes;
  if (name == attempt::caches_directory) return usage.caches_bytes;
  return name == "copies" || name == "mirrors" ? usage.copies_bytes : usage.other_bytes;
}

}  // namespace

wire::DiskUsage measure_disk_usage(const std::string& state_directory,
                                   const std::function<bool()>& should_stop) {
  wire::DiskUsage usage;
  if (struct statvfs disk = {}; ::statvfs(state_directory.c_str(), &disk) == 0)
    usage.free_bytes = disk.f_bavail * disk.f_frsize;
  const Result<artifact::Folder> state = artifact::Folder::read(AT_FDCWD, state_directory + "/.");
  usage.is_complete = state.ok();
  std::set<std::pair<dev_t, ino_t>> linked;
  for (std::vector<std::string> pending = {"."}; usage.is_complete && !pending.empty();) {
    const std::string path = std::move(pending.back());
    pending.pop_back();
    usage.is_complete = !should_stop();
    const Result<artifact::Folder> directory = artifact::Folder::read(state.value().fd.get(), path);
    if (!directory.ok()) continue;
    for (const posix::FolderName& child : directory.value().names) {
      struct stat status = {};
      if (::fstatat(directory.value().fd.get(), child.name.c_str(), &status, AT_SYMLINK_NOFOLLOW) !=
          0)
        continue;
      const std::string own = path == "." ? child.name : path + "/" + child.name;
      if (S_ISDIR(status.st_mode))
        pending.push_back(own);
      else if (status.st_nlink > 1 && !linked.emplace(status.st_dev, status.st_ino).second)
        continue;
      category_of(own.substr(0, own.find('/')), usage) +=
          static_cast<std::uint64_t>(status.st_blocks) * 512;
    }
  }
  return usage;
}

}  // namespace gpl::peer
