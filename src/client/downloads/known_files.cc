#include "client/downloads/known_files.h"

#include <algorithm>

#include "gpl/artifact/file_hashes.h"

namespace gpl::client {
namespace {

/// A download may go to any directory, so files are matched by their last name.
std::string source_key(const std::string& path, bool is_link, std::uint64_t size_bytes) {
  return path.substr(path.rfind('/') + 1) + "/" + (is_link ? "" : std::to_string(size_bytes));
}

}  // namespace

void KnownFiles::apply_to(artifact::Sparing& sparing) {
  sparing.is_known = [this](const std::string& directory, const artifact::Entry& local) {
    return contains(directory, local);
  };
}

bool KnownFiles::contains(const std::string& directory, const artifact::Entry& local) {
  if (delivered_.contains(local) && !delivered_.has_users_data(local)) return true;
  const bool was_received = is_in_source(directory, local);
  if (was_received) received_.push_back(directory + "/" + local.path);
  return was_received;
}

bool KnownFiles::is_in_source(const std::string& directory, const artifact::Entry& local) {
  if (!source_) list_source();
  const auto [first, last] = source_->equal_range(
      source_key(local.path, local.type == artifact::EntryType::symlink, local.size_bytes));
  if (first == last) return false;
  const auto hash = artifact::hash_files(directory, {local});
  return hash.ok() && std::any_of(first, last, [&](const auto& file) {
           return file.second == hash.value().front();
         });
}

void KnownFiles::list_source() {
  source_.emplace();
  if (files_->source() == nullptr) return;
  for (const wire::ResultFile& file : files_->source()->listed())
    if (const std::optional<wire::StoredFile>& stored = *file.stored)
      source_->emplace(source_key(file.path, file.is_link, file.size_bytes), stored->content);
}

}  // namespace gpl::client
