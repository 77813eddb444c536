#include "peer/storage/paged_tree.h"

#include <algorithm>
#include <ranges>

#include "gpl/core/job_paths.h"
#include "peer/storage/checkpoint_tree.h"

namespace gpl::peer {

std::optional<PagedTree> PagedTree::open(TreeListings& listings, const ContentId& tree) {
  const auto id = artifact::Digest::from_bytes(tree);
  std::vector<artifact::PageRef> refs = id ? listings.pages(*id) : std::vector<artifact::PageRef>();
  if (refs.empty()) return std::nullopt;
  return PagedTree(listings, std::move(refs));
}

const TreeListing* PagedTree::page(std::size_t index) const {
  if (index >= refs_.size()) return nullptr;
  const auto [loaded, is_new] = pages_.try_emplace(index);
  if (is_new) loaded->second = listings_.page(refs_[index].id);
  if (!loaded->second) status_ = Error{Code::not_found, "a part of the list of files is missing"};
  return loaded->second.get();
}

std::size_t PagedTree::index_of(const std::string& path) const {
  const auto indices = std::views::iota(std::size_t{0}, refs_.size());
  const auto found = std::ranges::partition_point(indices, [&](std::size_t index) {
    const TreeListing* listing = page(index);
    return listing != nullptr && listing->entries.back().path < path;
  });
  return static_cast<std::size_t>(found - indices.begin());
}

Result<artifact::Manifest> PagedTree::slice(const std::set<std::string>& paths,
                                            bool is_recursive) const {
  EntriesByPath found;
  const auto add_range = [&](const std::string& first, const std::string& end) {
    for (std::size_t index = index_of(first); page(index) != nullptr; ++index) {
      const std::vector<artifact::TreeEntry>& entries = page(index)->manifest.entries;
      for (auto at = std::ranges::lower_bound(entries, first, {}, &artifact::TreeEntry::path);
           at != entries.end(); ++at) {
        if (at->path >= end) return;
        found.emplace(at->path, *at);
      }
    }
  };
  for (const std::string& path : paths) {
    for (std::string own = path; !own.empty() && !found.contains(own);
         own = std::string(ancestor_of(own, 1)))
      add_range(own, own + '\0');
    if (is_recursive) add_range(path + '/', path + char{'/' + 1});
  }
  if (!status_.ok()) return status_.error();
  return manifest_of(std::move(found));
}

Result<artifact::EncodedTree> PagedTree::replace(const artifact::Manifest& before,
                                                 const artifact::Manifest& after) const {
  std::map<std::size_t, EntriesByPath> edited;
  const auto page_for = [&](const std::string& path) -> EntriesByPath& {
    const std::size_t index = std::min(index_of(path), refs_.size() - 1);
    const auto [entries, is_new] = edited.try_emplace(index);
    if (is_new && page(index) != nullptr) entries->second = entries_by_path(page(index)->manifest);
    return entries->second;
  };
  for (const artifact::TreeEntry& entry : before.entries)
    if (after.find(entry.path) == nullptr) page_for(entry.path).erase(entry.path);
  for (const artifact::TreeEntry& entry : after.entries)
    if (const artifact::TreeEntry* old = before.find(entry.path); old == nullptr || *old != entry)
      page_for(entry.path).insert_or_assign(entry.path, entry);
  if (!status_.ok()) return status_.error();
  std::map<std::size_t, artifact::Manifest> runs;
  for (auto& [index, entries] : edited) runs[index] = manifest_of(std::move(entries));
  return artifact::replace_pages(refs_, runs);
}

Result<std::set<std::string>> PagedTree::differences(const PagedTree& other) const {
  const auto unshared = [](const PagedTree& one, const PagedTree& rest) {
    std::vector<artifact::Digest> shared;
    shared.reserve(rest.refs_.size());
    for (const artifact::PageRef& ref : rest.refs_) shared.push_back(ref.id);
    std::ranges::sort(shared);
    artifact::Manifest runs;
    for (std::size_t index = 0; index < one.refs_.size(); ++index)
      if (!std::ranges::binary_search(shared, one.refs_[index].id) && one.page(index) != nullptr)
        runs.entries.append_range(one.page(index)->manifest.entries);
    return runs;
  };
  const artifact::Manifest own = unshared(*this, other);
  const artifact::Manifest theirs = unshared(other, *this);
  if (!status_.ok()) return status_.error();
  if (!other.status_.ok()) return other.status_.error();
  std::set<std::string> paths;
  for (const auto& [one, rest] : {std::pair(&own, &theirs), std::pair(&theirs, &own)})
    for (const artifact::TreeEntry& entry : one->entries)
      if (const artifact::TreeEntry* same = rest->find(entry.path);
          same == nullptr || *same != entry)
        paths.insert(entry.path);
  return paths;
}

}  // namespace gpl::peer
