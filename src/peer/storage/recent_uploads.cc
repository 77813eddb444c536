#include "peer/storage/recent_uploads.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "gpl/artifact/chunk.h"
#include "gpl/core/owner.h"
#include "gpl/core/text.h"
#include "gpl/posix/fd.h"

namespace gpl::peer {
namespace {

std::string entry_for(const Submitter& uploader, const ContentId& tree) {
  return std::string(artifact::digest_of(owner_of(uploader) + " " + tree).bytes());
}

/// The first two bytes select one of 65,536 slots.
off_t offset_of(const std::string& entry) {
  const off_t slot =
      off_t{static_cast<unsigned char>(entry[0])} * 256 + static_cast<unsigned char>(entry[1]);
  return slot * static_cast<off_t>(entry.size());
}

}  // namespace

void RecentUploads::add(const Submitter& uploader, const ContentId& tree) {
  strand_.submit(
      [path = path_, entry = entry_for(uploader, tree)] {
        const posix::Fd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
        if (!file.valid()) return;
        [[maybe_unused]] const ssize_t written =
            ::pwrite(file.get(), entry.data(), entry.size(), offset_of(entry));
      },
      {});
}

void RecentUploads::has_all(const Submitter& uploader, const std::vector<ContentId>& trees,
                            std::function<void(bool)> done) {
  strand_.ask(
      [path = path_, uploader, trees] {
        const posix::Fd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
        return file.valid() && std::ranges::all_of(trees, [&](const ContentId& tree) {
                 const std::string entry = entry_for(uploader, tree);
                 std::string stored(entry.size(), '\0');
                 return ::pread(file.get(), stored.data(), stored.size(), offset_of(entry)) > 0 &&
                        stored == entry;
               });
      },
      std::move(done));
}

}  // namespace gpl::peer
