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
    : listings_(listings),
      folder_(folder.descriptor()),
      mark_(std::move(mark)),
      directory_(std::move(directory)),
      is_overlay_(::faccessat(folder_, attempt::AttemptFolder::overlay_name, F_OK, 0) == 0) {}

const TreeListing* StagedFiles::tree() const {
  return (tree_ ? *tree_ : tree_.emplace(load_tree())).get();
}

std::shared_ptr<const TreeListing> StagedFiles::load_tree() const {
  if (!mark_.tree) return nullptr;
  const auto id = artifact::Digest::from_bytes(*mark_.tree);
  if (!id) return std::make_shared<TreeListing>();
  if (auto stored = listings_.load(*id)) return stored;
  const std::string kept =
      posix::read_file_at(folder_, staged_manifest_name, artifact::max_manifest_bytes).value_or("");
  const Result<artifact::Manifest> manifest = artifact::decode_manifest(kept);
  const auto encoded = manifest.ok() ? artifact::encode_tree(manifest.value()) : manifest.error();
  if (!encoded.ok() || (encoded.value().id() != id && artifact::digest_of(kept) != id))
    return nullptr;
  return std::make_shared<TreeListing>(manifest.value(), entries_of(manifest.value()), false);
}

artifact::StartMark StagedFiles::start_mark(const std::string& work) const {
  const bool may_have_left = ::faccessat(folder_, staged_manifest_name, F_OK, 0) == 0;
  std::shared_ptr<const PagedTree> paged;
  if (is_overlay_ && !tree_ && !may_have_left)
    if (auto opened = PagedTree::open(listings_, mark_.tree.value_or("")))
      paged = std::make_shared<const PagedTree>(*std::move(opened));
  if (!paged && tree() == nullptr) return {mark_.changed_ns};
  const auto listing_at = [this, paged](const std::string& path) {
    return paged ? paged->page_at(path) : tree();
  };
  const auto was_rewritten = [this, work, listing_at](const artifact::Entry& file) {
    return !has_content(work + "/" + placed_path(directory_, file.path).value_or(""),
                        *listing_at(file.path)->manifest.find(file.path));
  };
  static const std::vector<artifact::Entry> none;
  // Only a cluster that gives jobs a layout can store removals.
  artifact::StartMark start{mark_.changed_ns, paged ? &none : &tree()->entries, was_rewritten,
                            is_overlay_ ? &mark_.upper : nullptr, !directory_.empty()};
  if (paged)
    start.page_at = [listing_at](const std::string& path) {
      const TreeListing* page = listing_at(path);
      return page != nullptr ? &page->entries : &none;
    };
  return start;
}

Status StagedFiles::keep_manifest(const attempt::AttemptFolder& folder) const {
  if (::faccessat(folder.descriptor(), staged_manifest_name, F_OK, 0) == 0 || tree() == nullptr)
    return success();
  const Result<std::string> encoded = artifact::encode_manifest(tree()->manifest);
  if (!encoded.ok()) return encoded.error();
  return posix::replace_file_at(folder.descriptor(), staged_manifest_name, encoded.value());
}

}  // namespace gpl::peer
