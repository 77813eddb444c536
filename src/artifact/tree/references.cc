#include "artifact/tree/references.h"

#include <utility>

#include "artifact/tree/stored_objects.h"

namespace gpl::artifact {

Result<Listed> read_listing(const StoreFolders& folders, const Listing& listing,
                            const StoreLock* lock) {
  Listed listed;
  Result<Manifest> entries = Manifest();
  if (listing.is_page) {
    OpenObject pack;
    const Result<Chunk> page = load_page(folders, listing.id, pack, lock);
    entries = page.ok() ? decode_page(page.value().bytes()) : page.error();
  } else {
    const Result<std::string> root = load_root(folders, listing.id, lock);
    const Result<std::vector<PageRef>> pages = root.ok() ? pages_of(root.value()) : root.error();
    if (!pages.ok()) return pages.error();
    for (const PageRef& page : pages.value()) listed.pages.push_back({page.id, true});
    if (listed.pages.empty()) entries = decode_manifest(root.value());
  }
  if (!entries.ok()) return entries.error();
  for (const TreeEntry& entry : entries.value().entries) listed.chunks.append_range(entry.chunks);
  return listed;
}

Status References::update(const StoreLock* lock) {
  const Result<std::vector<Pin>> pins = list_pins(folders_);
  if (!pins.ok()) return pins.error();
  std::set<Digest> pinned;
  for (const Pin& pin : pins.value()) pinned.insert(pin.id);
  Status counted = success();
  // If an unpinned listing is gone, its references are unknown, so the count starts over.
  for (int tries = 0; tries < 2; ++tries) {
    counted = count(pinned, lock);
    if (counted.ok()) break;
    pinned_.clear();
    listings_.clear();
    unread_.clear();
    chunks_.clear();
  }
  return counted;
}

Status References::count(const std::set<Digest>& pinned, const StoreLock* lock) {
  const std::set<Digest> before = std::exchange(pinned_, pinned);
  for (const Digest& id : pinned)
    if (!before.contains(id)) acquire({id});
  std::set<Listing> absent;
  while (!unread_.empty()) {
    const Listing listing = unread_.extract(unread_.begin()).value();
    const Result<Listed> listed = read_listing(folders_, listing, lock);
    if (!listed.ok()) {
      if (listed.error().code != Code::not_found) return listed.error();
      absent.insert(listing);
      continue;
    }
    for (const Listing& page : listed.value().pages) acquire(page);
    for (const Digest& chunk : listed.value().chunks) ++chunks_[DigestHash()(chunk)];
  }
  unread_ = std::move(absent);
  for (const Digest& id : before)
    if (Status done = pinned.contains(id) ? success() : release({id}, lock); !done.ok())
      return done;
  return success();
}

void References::acquire(const Listing& listing) {
  if (listings_[listing]++ == 0) unread_.insert(listing);
}

Status References::release(const Listing& listing, const StoreLock* lock) {
  if (--listings_.at(listing) > 0) return success();
  listings_.erase(listing);
  if (unread_.erase(listing) > 0) return success();
  const Result<Listed> listed = read_listing(folders_, listing, lock);
  if (!listed.ok()) return listed.error();
  for (const Listing& page : listed.value().pages)
    if (Status done = release(page, lock); !done.ok()) return done;
  for (const Digest& chunk : listed.value().chunks)
    if (const std::size_t key = DigestHash()(chunk); --chunks_.at(key) == 0) chunks_.erase(key);
  return success();
}

bool References::has(const Digest& id) const {
  return chunks_.contains(DigestHash()(id)) || has_listing({id, false}) || has_listing({id, true});
}

}  // namespace gpl::artifact
