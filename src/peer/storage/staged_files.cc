#include "peer/storage/staged_files.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>

#include "gpl/core/job_paths.h"
#include "gpl/posix/file.h"
#include "gpl/posix/job_files.h"

namespace gpl::peer {
namespace {

constexpr const char* staged_manifest_name = "staged_tree";

bool has_content(const std::string& path, const artifact::TreeEntry& entry) {
  const posix::Fd file =
      posix::open_job_path(AT_FDCWD, path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  return std::all_of(entry.chunks.begin(), entry.chunks.end(), [&](const artifact::Digest& id) {
    return artifact::digest_of(
               posix::read_bytes(file.get(), artifact::chunk_size_bytes).value_or("")) == id;
  });
}

}  // namespace

StagedFiles::StagedFiles(TreeListings& listings, const attempt::AttemptFolder& folder,
                         attempt::StagedMark mark, std::string directory)
    : mark_(std::move(mark)),
      directory_(std::move(directory)),
      is_overlay_(::faccessat(folder.descriptor(), attempt::AttemptFolder::overlay_name, F_OK, 0) ==
                  0) {
  if (!mark_.tree) return;
  const auto id = artifact::Digest::from_bytes(*mark_.tree);
  tree_ = id ? listings.load(*id) : std::make_shared<TreeListing>();
  if (tree_) return;
  const std::string kept =
      posix::read_file_at(folder.descriptor(), staged_manifest_name, artifact::max_manifest_bytes)
          .value_or("");
  if (artifact::digest_of(kept) != id) return;
  if (const Result<artifact::Manifest> manifest = artifact::decode_manifest(kept); manifest.ok())
    tree_ = std::make_shared<TreeListing>(
        TreeListing{manifest.value(), entries_of(manifest.value()), false});
}

artifact::StartMark StagedFiles::start_mark(const std::string& work) const {
  if (!tree_) return {mark_.changed_ns};
  const auto was_rewritten = [this, work](const artifact::Entry& file) {
    return !has_content(work + "/" + placed_path(directory_, file.path).value_or(""),
                        *tree_->manifest.find(file.path));
  };
  // Only a cluster that gives jobs a layout can store removals.
  return {mark_.changed_ns, &tree_->entries, was_rewritten, is_overlay_ ? &mark_.upper : nullptr,
          !directory_.empty()};
}

Status StagedFiles::keep_manifest(const attempt::AttemptFolder& folder) const {
  if (!tree_ || ::faccessat(folder.descriptor(), staged_manifest_name, F_OK, 0) == 0)
    return success();
  const Result<std::string> encoded = artifact::encode_manifest(tree_->manifest);
  if (!encoded.ok()) return encoded.error();
  return posix::replace_file_at(folder.descriptor(), staged_manifest_name, encoded.value());
}

}  // namespace gpl::peer
