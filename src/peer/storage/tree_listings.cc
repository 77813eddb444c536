#include "peer/storage/tree_listings.h"

#include <utility>

#include "gpl/artifact/project_files.h"
#include "gpl/core/job_paths.h"

namespace gpl::peer {
namespace {

constexpr std::uint64_t max_shared_bytes = std::uint64_t{256} << 20U;
constexpr std::size_t max_shared_entries = 20'000;

/// Returns the number of entries and their bytes. The files that a job gets from the rest of its
/// project do not count, so that they never decide whether it has an overlay.
std::pair<std::uint64_t, std::uint64_t> weight_of(const artifact::Manifest& manifest) {
  std::uint64_t counts[2] = {};
  std::uint64_t bytes[2] = {};
  for (const artifact::TreeEntry& entry : manifest.entries) {
    const bool is_other = is_above(entry.path) || is_tree_note(entry.path);
    if (!is_other || entry.type != artifact::EntryType::directory) ++counts[is_other ? 1 : 0];
    bytes[is_other ? 1 : 0] += entry.size_bytes;
  }
  // The factor leaves room for git's files.
  return {counts[0] + (counts[1] > 2 * artifact::max_project_files ? counts[1] : 0),
          bytes[0] + (bytes[1] > 2 * artifact::max_project_bytes ? bytes[1] : 0)};
}

}  // namespace

bool can_be_shared(const artifact::Manifest& manifest) {
  const auto [count, bytes] = weight_of(manifest);
  return count <= max_shared_entries && bytes <= max_shared_bytes;
}

bool is_worth_unpacking(const artifact::Manifest& manifest) {
  constexpr std::size_t few_entries = 200;
  constexpr std::uint64_t few_bytes = std::uint64_t{8} << 20U;
  const auto [count, bytes] = weight_of(manifest);
  return count > few_entries || bytes > few_bytes;
}

std::vector<artifact::Entry> entries_of(const artifact::Manifest& manifest) {
  std::vector<artifact::Entry> entries;
  entries.reserve(manifest.entries.size());
  for (const artifact::TreeEntry& from : manifest.entries) {
    artifact::Entry entry;
    entry.path = from.path;
    entry.type = from.type;
    entry.mode = from.mode;
    entry.size_bytes = from.size_bytes;
    entry.mtime_ns = from.mtime_ns;
    entry.link_target = from.link_target;
    entries.push_back(std::move(entry));
  }
  return entries;
}

std::shared_ptr<const TreeListing> TreeListings::load(const artifact::Digest& tree) {
  constexpr std::size_t max_kept_entries = 100'000;
  if (const std::lock_guard lock(mutex_); kept_ && latest_ == tree) return kept_;
  Result<artifact::Manifest> manifest = store_.tree(tree);
  if (!manifest.ok()) return nullptr;
  auto listing = std::make_shared<TreeListing>();
  listing->manifest = std::move(manifest).value();
  listing->entries = entries_of(listing->manifest);
  listing->can_be_shared = can_be_shared(listing->manifest);
  const std::lock_guard lock(mutex_);
  kept_ = latest_ == tree && listing->entries.size() <= max_kept_entries ? listing : nullptr;
  latest_ = tree;
  return listing;
}

}  // namespace gpl::peer
