#include "peer/storage/tree_listings.h"

#include <utility>

#include "gpl/artifact/project_files.h"
#include "gpl/core/job_paths.h"

namespace gpl::peer {
namespace {

constexpr std::uint64_t max_shared_bytes = std::uint64_t{256} << 20U;
constexpr std::size_t max_shared_entries = 20'000;

/// The number of entries and their bytes. The files that a job gets from the rest of its project do
/// not count, so that they never decide whether it has an overlay.
class TreeWeight {
 public:
  TreeWeight() = default;
  explicit TreeWeight(const artifact::Manifest& manifest) {
    for (const artifact::TreeEntry& entry : manifest.entries) add(entry);
  }
  void add(const artifact::TreeEntry& entry) {
    const bool is_other = is_above(entry.path) || is_tree_note(entry.path);
    if (!is_other || entry.type != artifact::EntryType::directory) ++counts_[is_other ? 1 : 0];
    bytes_[is_other ? 1 : 0] += entry.size_bytes;
  }
  /// The factor leaves room for git's files.
  bool exceeds(std::uint64_t count, std::uint64_t bytes) const {
    return counts_[0] + (counts_[1] > 2 * artifact::max_project_files ? counts_[1] : 0) > count ||
           bytes_[0] + (bytes_[1] > 2 * artifact::max_project_bytes ? bytes_[1] : 0) > bytes;
  }
  bool can_be_shared() const { return !exceeds(max_shared_entries, max_shared_bytes); }

 private:
  std::uint64_t counts_[2] = {};
  std::uint64_t bytes_[2] = {};
};

/// `make` runs outside the lock. A full cache starts over.
template <class T, class Make>
std::shared_ptr<const T> find_or_make(std::mutex& mutex,
                                      std::map<artifact::Digest, std::shared_ptr<const T>>& cache,
                                      const artifact::Digest& id, const Make& make) {
  constexpr std::size_t max_cached = 64;
  std::unique_lock lock(mutex);
  if (const auto found = cache.find(id); found != cache.end()) return found->second;
  lock.unlock();
  std::optional<T> made = make();
  if (!made) return nullptr;
  lock.lock();
  if (cache.size() >= max_cached) cache.clear();
  return cache[id] = std::make_shared<const T>(*std::move(made));
}

}  // namespace

bool can_be_shared(const artifact::Manifest& manifest) {
  return TreeWeight(manifest).can_be_shared();
}

bool is_worth_unpacking(const artifact::Manifest& manifest) {
  constexpr std::size_t few_entries = 200;
  constexpr std::uint64_t few_bytes = std::uint64_t{8} << 20U;
  return TreeWeight(manifest).exceeds(few_entries, few_bytes);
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

std::vector<artifact::PageRef> TreeListings::pages(const artifact::Digest& tree) const {
  const Result<std::string> root = store_.encoded_tree(tree);
  return artifact::pages_of(root.ok() ? root.value() : "").value_or({});
}

std::shared_ptr<const bool> TreeListings::is_shareable(const artifact::Digest& tree) {
  return find_or_make(mutex_, shareable_, tree, [&]() -> std::optional<bool> {
    TreeWeight weight;
    const Status read = store_.visit_tree(tree, [&](artifact::TreeEntry&& entry) -> Status {
      weight.add(entry);
      return weight.can_be_shared() ? success() : Error{Code::too_large, "the rest cannot matter"};
    });
    if (!read.ok() && weight.can_be_shared()) return std::nullopt;
    return read.ok();
  });
}

std::shared_ptr<const TreeListing> TreeListings::page(const artifact::Digest& id) {
  return find_or_make(mutex_, pages_, id, [&]() -> std::optional<TreeListing> {
    const Result<artifact::StoredChunk> stored = store_.chunk(id);
    const auto part =
        stored.ok() ? artifact::decode_page(stored.value().chunk.bytes()) : stored.error();
    if (!part.ok()) return std::nullopt;
    return TreeListing{part.value(), entries_of(part.value())};
  });
}

}  // namespace gpl::peer
