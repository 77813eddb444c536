#include "client/downloads/local_files.h"

#include <fcntl.h>
#include <unistd.h>

#include <set>
#include <utility>

#include "gpl/artifact/appended_text.h"
#include "gpl/artifact/file_hashes.h"
#include "gpl/posix/fd.h"

namespace gpl::client {
namespace {

bool follows_allowed_links(artifact::DestinationLinks& links, const std::string& root,
                           const artifact::LinkRules& rules, const std::string& path) {
  const auto& link = links.on_way_to(path);
  if (!link || !link->refusal.empty()) return !link;
  const std::string inner_root = root + "/" + link->path;
  const artifact::LinkRules inner_rules = rules.below(link->path);
  artifact::DestinationLinks inner(inner_root, inner_rules);
  return follows_allowed_links(inner, inner_root, inner_rules, path.substr(link->path.size() + 1));
}

/// Returns false if the file has to be replaced after all.
bool adopt_present_file(const std::string& target, const artifact::Entry& local,
                        const wire::ResultFile& listed, const artifact::Sparing& sparing) {
  // The query records whether this is the user's own file.
  if (sparing.is_known && !sparing.protects(local.path, local))
    (void)sparing.is_known(target, local);
  const std::int64_t mtime_ns =
      sparing.is_provisional ? sparing.provisional(listed.mtime_ns) : listed.mtime_ns;
  if (local.mode == (listed.mode & 0777U) && local.mtime_ns == mtime_ns) return true;
  const posix::Fd file(
      ::open((target + "/" + local.path).c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  // The other names of a hard link, such as those in a backup, must not change.
  struct stat status = {};
  return ::fstat(file.get(), &status) == 0 && status.st_nlink == 1 &&
         artifact::set_attributes(file.get(), listed.mode, mtime_ns).ok();
}

}  // namespace

bool LocalPaths::allows(const std::string& path) {
  if (!gate_) gate_.emplace(target_, sparing_.gate);
  return follows_allowed_links(links_, target_, sparing_.links, path) && gate_->allows(path);
}

std::vector<WantedFile> take_present_files(std::vector<WantedFile>& files,
                                           const std::string& target,
                                           const artifact::Sparing& sparing) {
  LocalPaths paths(target, sparing);
  std::vector<WantedFile> candidates;
  std::vector<artifact::Entry> local;
  for (const WantedFile& file : files) {
    const std::string path = target + "/" + file.path;
    struct stat status = {};
    if (!*file.listed->stored || file.listed->is_link || ::lstat(path.c_str(), &status) != 0 ||
        !S_ISREG(status.st_mode) || std::cmp_not_equal(status.st_size, file.listed->size_bytes) ||
        ::access(path.c_str(), R_OK) != 0 || artifact::appended_text_of(file.path) ||
        !paths.allows(file.path))
      continue;
    candidates.push_back(file);
    local.push_back(artifact::entry_of(file.path, status));
  }
  if (candidates.empty()) return {};
  const std::vector<std::string> hashes = artifact::hash_files(target, local).value_or({});
  std::vector<WantedFile> present;
  std::set<const wire::ResultFile*> taken;
  for (std::size_t i = 0; i < hashes.size(); ++i) {
    const wire::ResultFile& listed = *candidates[i].listed;
    if (hashes[i] != (*listed.stored)->content) continue;
    // The lookup records a file that the job received, which stays the user's after a chmod.
    if (local[i].mode != listed.mode && sparing.is_known) sparing.is_known(target, local[i]);
    if (!adopt_present_file(target, local[i], listed, sparing)) continue;
    present.push_back(candidates[i]);
    taken.insert(&listed);
  }
  std::erase_if(files, [&](const WantedFile& file) { return taken.contains(file.listed); });
  return present;
}

}  // namespace gpl::client
