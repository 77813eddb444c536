#include "attempt/keeper/journaled_output.h"

#include <fcntl.h>
#include <unistd.h>

#include <utility>

#include "gpl/attempt/attempt_folder.h"
#include "gpl/core/bytes.h"
#include "gpl/posix/file.h"

namespace gpl::attempt {
namespace {

constexpr std::size_t max_packed_bytes = std::size_t{16} << 10U;
constexpr std::size_t sync_at_bytes = std::size_t{2} << 20U;
constexpr std::size_t sync_at_attempts = 4096;
/// Only a sync that fails or takes very long lets the journal get this far.
constexpr std::size_t max_journaled_bytes = std::size_t{16} << 20U;
constexpr std::size_t packed_length_bytes = 4;
constexpr std::size_t output_frame_overhead = 64;
constexpr std::array<const char*, 3> packed_files{"stdout", "stderr", "times"};

bool restore_file(int directory, const char* name, std::string_view content) {
  const Result<std::string> found = posix::read_file_at(directory, name, max_packed_bytes);
  if (found.ok() && found.value() == content) return true;
  const posix::Fd file(
      ::openat(directory, name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600));
  return file.valid() && posix::write_all(file.get(), content).ok();
}

}  // namespace

JournaledOutput::JournaledOutput(AttemptSite& site, int attempts, KeeperJournal& journal)
    : journal_(journal),
      directory_(::openat(attempts, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC)),
      process_(site, directory_.get()) {}

std::string JournaledOutput::pack(const KeptOutput& output, std::size_t batch_bytes) {
  if (journal_.output_bytes() + batch_bytes >= max_journaled_bytes) return "";
  const auto contents = output.read_files(max_packed_bytes);
  if (!contents) return "";
  std::string packed;
  for (const std::string& content : *contents) {
    append_le(packed, content.size(), packed_length_bytes);
    packed += content;
  }
  return journal_.make_room_for_output(batch_bytes + packed.size() + output_frame_overhead) ? packed
                                                                                            : "";
}

std::array<std::uint64_t, 2> JournaledOutput::restore(const Fence& attempt, int directory,
                                                      std::string_view packed) {
  std::array<std::uint64_t, 2> sizes{};
  // Nothing was skipped, but a power failure can have left that file unreadable.
  if (directory >= 0 && !read_skipped(directory).ok()) ::unlinkat(directory, "skipped", 0);
  for (std::size_t i = 0; i < packed_files.size() && packed.size() >= packed_length_bytes; ++i) {
    const std::string_view content =
        packed.substr(packed_length_bytes, read_le(packed, 0, packed_length_bytes));
    packed.remove_prefix(packed_length_bytes + content.size());
    if (i < sizes.size()) sizes[i] = content.size();
    if (directory < 0 || !restore_file(directory, packed_files[i], content))
      unrestored_.insert(attempt);
  }
  return sizes;
}

void JournaledOutput::step() {
  if (const std::optional<SyncResult> result = process_.take_result()) {
    has_failed_ = !result->status.ok();
    for (const Fence& attempt : std::exchange(syncing_, {}))
      if (!has_failed_) journal_.drop_output(attempt);
  }
  if (has_failed_ || process_.is_busy() ||
      (journal_.output_bytes() < sync_at_bytes + unrestored_.size() * max_packed_bytes &&
       journal_.outputs().size() < sync_at_attempts + unrestored_.size()))
    return;
  for (const auto& [attempt, packed] : journal_.outputs())
    if (!unrestored_.contains(attempt)) syncing_.push_back(attempt);
  SyncRequest request{SyncRequest::Kind::file_system, {}};
  for (const Fence& attempt : syncing_)
    for (const char* name : packed_files)
      request.paths.push_back(AttemptFolder::name_of(attempt) + "/" + name);
  if (!syncing_.empty()) process_.request(request);
}

}  // namespace gpl::attempt
