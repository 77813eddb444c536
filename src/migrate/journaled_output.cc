#include "migrate/journaled_output.h"

#include <fcntl.h>
#include <unistd.h>

#include <map>
#include <utility>
#include <vector>

#include "gpl/attempt/attempt_folder.h"
#include "gpl/attempt/kept_output.h"
#include "gpl/core/bytes.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "migrate/attempts.h"
#include "migrate/old_processes.h"
#include "migrate/pending_files.h"

namespace gpl::migrate {
namespace {

/// `stdout`, `stderr` and `times`, each after its length (4 bytes, little endian).
using PackedFiles = std::string;

/// A copy is an 'O' frame just before an 'E' frame.
Result<std::map<Fence, PackedFiles>> read_output_copies(const std::string& state_directory) {
  constexpr std::size_t fence_end = 25;
  const Result<std::vector<std::string>> records = read_journal(state_directory);
  if (!records.ok()) return records.error();
  std::map<Fence, PackedFiles> copies;
  for (std::size_t i = 0; i < records.value().size(); ++i) {
    const std::string& record = records.value()[i];
    if (record.size() < fence_end) continue;
    const Fence fence{read_u64(record, 1), AttemptId{read_u64(record, 9)},
                      TaskId{read_u64(record, 17)}};
    const char next = i + 1 < records.value().size() ? records.value()[i + 1].front() : '\0';
    if (record.front() == 'O' && next == 'E') copies[fence] = record.substr(fence_end);
    if (record.front() == 'D') copies.erase(fence);
  }
  return copies;
}

Status unpack_output_files(const std::string& path, std::string_view packed) {
  constexpr std::size_t length_bytes = 4;
  // A power failure may have taken the directory.
  Result<attempt::AttemptFolder> folder = attempt::AttemptFolder::open(path);
  if (!folder.ok() && folder.error().code == Code::not_found)
    folder = attempt::AttemptFolder::make(path);
  if (!folder.ok()) return folder.error();
  const int directory = folder.value().descriptor();
  // Nothing was skipped, but a power failure can have left that file unreadable.
  if (!attempt::read_skipped(directory).ok()) ::unlinkat(directory, "skipped", 0);
  for (const char* name : {"stdout", "stderr", "times"}) {
    if (packed.size() < length_bytes) break;
    const std::string_view content = packed.substr(length_bytes, read_le(packed, 0, length_bytes));
    packed.remove_prefix(length_bytes + content.size());
    const Result<std::string> found = posix::read_file_at(directory, name, content.size());
    if (found.ok() && found.value() == content) continue;
    const posix::Fd file(
        ::openat(directory, name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600));
    if (!file.valid()) return posix::io_error("cannot create " + path + "/" + name);
    if (const Status written = posix::write_all(file.get(), content); !written.ok())
      return Error{written.error().code, path + "/" + name + ": " + written.error().message};
  }
  return success();
}

}  // namespace

Status restore_journaled_output(const std::string& state_directory) {
  Result<std::map<Fence, PackedFiles>> copies = read_output_copies(state_directory);
  // The keeper reports a journal that cannot be read, and does not write over it.
  if (!copies.ok() || copies.value().empty()) return success();
  const Result<posix::Fd> lock = lock_out_peer(state_directory);
  if (!lock.ok()) return lock.error().code == Code::busy ? success() : lock.error();
  // A peer may have discarded attempts meanwhile.
  copies = read_output_copies(state_directory);
  if (!copies.ok()) return copies.error();
  const std::string attempts = state_directory + "/attempts";
  for (const auto& [fence, packed] : copies.value())
    if (Status unpacked =
            unpack_output_files(attempt::AttemptFolder::path_of(attempts, fence), packed);
        !unpacked.ok())
      return unpacked;
  return sync_file_systems({attempts});
}

}  // namespace gpl::migrate
