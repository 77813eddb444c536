#include "attempt/isolation/isolated_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <map>

#include "attempt/attempt_launch.h"
#include "gpl/artifact/unpacked_trees.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"

namespace gpl::attempt {
namespace {

/// Each __pycache__ of a transferred environment links to a directory in `shared`. An account gets
/// its own set of these, because shared bytecode would run one owner's code in another's jobs.
Result<std::string> private_bytecode_cache(const std::string& shared, const JobAccount& account) {
  std::string path = shared + "/user-" + std::to_string(account.uid);
  if (::mkdir(path.c_str(), 0700) != 0) {
    if (errno == EEXIST) return path;
    return posix::io_error("cannot create " + path);
  }
  const Result<posix::Fd> from = posix::open_folder(shared);
  const Result<posix::Fd> to = posix::open_folder(path);
  // Python also runs without the directories.
  if (from.ok() && to.ok())
    for (const std::string& name : posix::names_in(from.value().get()).value_or({}))
      if (!name.starts_with("user-")) ::mkdirat(to.value().get(), name.c_str(), 0700);
  return path;
}

/// Empty directories are reused, and a process of another owner may still have this one open. It is
/// replaced unless this account was the last to get it, because that is slow.
Status claim_work(AttemptFolder& folder, const JobAccount& account, bool has_no_files,
                  bool is_overlay) {
  constexpr std::size_t max_remembered = 4096;
  static std::map<ino_t, std::uint32_t> last_accounts;  // the keeper has one thread
  const auto inode = [&] {
    struct stat work = {};
    return ::fstatat(folder.descriptor(), "work", &work, AT_SYMLINK_NOFOLLOW) == 0 ? work.st_ino
                                                                                   : 0;
  };
  const auto last = last_accounts.find(inode());
  const bool is_own =
      last != last_accounts.end() && last->first != 0 && last->second == account.uid;
  // An upper layer that the peer has filled is a new directory.
  if (((is_overlay && !posix::exists_at(folder.descriptor(), "staged").value_or(false)) ||
       (has_no_files && !is_own)) &&
      (!folder.make_directory("").ok() || !folder.remove_work().ok() ||
       ::mkdirat(folder.descriptor(), "work", 0700) != 0))
    return posix::io_error("cannot create directory " + folder.work_path());
  if (last_accounts.size() >= max_remembered) last_accounts.clear();
  last_accounts[inode()] = account.uid;
  return success();
}

}  // namespace

Result<std::vector<posix::JobMount>> prepare_isolated_files(const AttemptOrder& order,
                                                            AttemptSite& site,
                                                            AttemptFolder& folder,
                                                            const Isolation& isolation,
                                                            const std::string& lower) {
  if (Status claimed =
          claim_work(folder, isolation.account, order.description.tree.empty(), !lower.empty());
      !claimed.ok())
    return claimed.error();
  if (order.description.tree.empty())
    if (Status made = folder.make_directory(layout_of(order.description.spec).directory);
        !made.ok())
      return made.error();
  using Kind = posix::JobMount::Kind;
  static_assert(std::string_view(posix::JobMount::overlay_scratch) == AttemptFolder::overlay_name);
  const std::string work = folder.work_path();
  std::vector<posix::JobMount> mounts = {
      {lower.empty() ? Kind::writable : Kind::overlay, work, lower.empty() ? work : lower}};
  for (const std::string& path : isolation.readable)
    mounts.push_back({Kind::read_only, path, path});

  const Groundwork& python = groundwork_of(order, site);
  std::vector<std::string> helpers;  // command_of fills them
  const CallerState* caller = order.description.spec.caller->get();
  const bool has_stand_ins =
      caller != nullptr && !(caller->unsent_programs.empty() && caller->accelerate_config.empty());
  if (order.description.spec.calls || !python.uv_folder.empty() || has_stand_ins)
    helpers.push_back(site.options.state_folder + "/python");
  if (python.is_python3_alone) helpers.push_back(folder.path() + "/bin");
  for (const std::string& path : helpers) {
    if (Status made = posix::make_folders(path, 0700); !made.ok()) return made.error();
    mounts.push_back({Kind::read_only, path, path});
  }
  const std::string& environment = order.allocation.environment;
  if (python.has_travelled && std::ranges::count(isolation.readable, environment) > 0) {
    const std::string shared = environment + artifact::UnpackedTrees::beside;
    const Result<std::string> cache = private_bytecode_cache(shared, isolation.account);
    if (!cache.ok()) return cache.error();
    mounts.push_back({Kind::writable, shared, cache.value()});
  }
  return mounts;
}

}  // namespace gpl::attempt
