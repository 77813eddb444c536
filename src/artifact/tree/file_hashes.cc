#include "gpl/artifact/file_hashes.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstddef>
#include <future>
#include <mutex>
#include <thread>
#include <utility>

#include "artifact/tree/positional_io.h"
#include "gpl/artifact/folder.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/job_files.h"

namespace gpl::artifact {
namespace {

constexpr unsigned max_hash_threads = 8;
/// The cost of opening a file, in bytes that could be hashed in the same time.
constexpr std::uint64_t open_cost_bytes = 8192;
/// A smaller file is written out by the sync of its batch, together with its neighbours.
constexpr std::uint64_t min_early_sync_bytes = std::uint64_t{256} << 10U;

struct ChunkOfEntry {
  std::size_t entry = 0;
  std::uint64_t index = 0;
};

bool is_full_hole(int file, const Entry& entry, std::uint64_t index) {
  if (entry.disk_bytes >= entry.size_bytes ||
      chunk_size_at(entry.size_bytes, index) != chunk_size_bytes)
    return false;
  const off_t data = posix::seek_data(file, static_cast<off_t>(index * chunk_size_bytes));
  if (data >= 0) return static_cast<std::uint64_t>(data) >= (index + 1) * chunk_size_bytes;
  struct stat status = {};
  return errno == ENXIO && ::fstat(file, &status) == 0 &&
         static_cast<std::uint64_t>(status.st_size) >= (index + 1) * chunk_size_bytes;
}

Result<Digest> hash_chunk(int file, const Entry& entry, std::uint64_t index, bool start_sync) {
  if (is_full_hole(file, entry, index)) return zero_chunk_id();
  if (start_sync && entry.size_bytes >= min_early_sync_bytes)
    posix::start_writeback(file, index * chunk_size_bytes, chunk_size_bytes);
  const std::optional<SharedBytes> bytes = read_chunk_at(file, entry.size_bytes, index);
  if (!bytes) return Error{Code::io, "cannot read all of output file " + entry.path};
  return digest_of(*bytes);
}

}  // namespace

std::optional<Digest> chunk_id_at(std::string_view hash, std::uint64_t index) {
  if (index >= hash.size() / Digest::size_bytes) return std::nullopt;
  return Digest::from_bytes(hash.substr(index * Digest::size_bytes, Digest::size_bytes));
}

std::uint64_t chunk_size_at(std::uint64_t file_bytes, std::uint64_t index) {
  return std::min(chunk_size_bytes, file_bytes - index * chunk_size_bytes);
}

posix::Fd open_own_file(int directory, const std::string& path) {
  constexpr int flags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
  posix::Fd file = posix::open_job_path(directory, path, flags);
  if (file.valid() || errno != EACCES) return file;
  // Another thread must not take the temporary mode for the file's own.
  static std::mutex changing_mode;
  const std::lock_guard lock(changing_mode);
  struct stat status = {};
  if (::fstatat(directory, path.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0 ||
      !posix::chmod_job_path(directory, path, (status.st_mode & 0777U) | 0400U))
    return file;
  file = posix::open_job_path(directory, path, flags);
  posix::chmod_job_path(directory, path, status.st_mode & 0777U);
  return file;
}

std::optional<SharedBytes> read_chunk_at(int file, std::uint64_t file_bytes, std::uint64_t index) {
  const std::uint64_t size = chunk_size_at(file_bytes, index);
  std::optional<SharedBytes> bytes = read_at(file, index * chunk_size_bytes, size);
  if (bytes && bytes->size() != size) bytes.reset();
  return bytes;
}

Result<std::vector<std::string>> hash_files(const std::string& root,
                                            const std::vector<Entry>& entries, bool start_sync,
                                            const std::function<bool()>& interrupted) {
  std::vector<std::string> hashes(entries.size());
  if (entries.empty()) return hashes;
  const Result<posix::Fd> directory = posix::open_folder(root);
  if (!directory.ok()) return directory.error();

  std::vector<ChunkOfEntry> chunks;
  std::uint64_t work_bytes = 0;
  for (std::size_t i = 0; i < entries.size(); ++i) {
    const Entry& entry = entries[i];
    if (entry.type == EntryType::symlink) {
      std::optional<std::string> target = read_link(directory.value().get(), entry.path.c_str());
      if (!target) return Error{Code::io, "cannot read link " + entry.path};
      hashes[i] = *std::move(target);
    } else if (entry.type == EntryType::file) {
      const std::uint64_t count = chunk_count(entry.size_bytes);
      hashes[i].resize(count * Digest::size_bytes);
      for (std::uint64_t index = 0; index < count; ++index) chunks.push_back({i, index});
      work_bytes += entry.size_bytes + open_cost_bytes;
    }
  }

  std::atomic<std::size_t> next = 0;
  const auto hash_some = [&]() -> Status {
    posix::Fd file;
    std::size_t open_entry = entries.size();
    for (std::size_t at = next++; at < chunks.size(); at = next++) {
      if (interrupted && interrupted()) return Error{Code::busy, "hashing was interrupted"};
      const auto [entry, index] = chunks[at];
      if (std::exchange(open_entry, entry) != entry)
        file = open_own_file(directory.value().get(), entries[entry].path);
      const Result<Digest> id =
          file.valid() ? hash_chunk(file.get(), entries[entry], index, start_sync)
                       : posix::io_error("cannot open output file " + entries[entry].path);
      if (!id.ok()) {
        next = chunks.size();
        return id.error();
      }
      std::ranges::copy(id.value().bytes(), hashes[entry].data() + index * Digest::size_bytes);
    }
    return success();
  };
  const auto threads = std::min<std::uint64_t>(
      {std::thread::hardware_concurrency(), max_hash_threads, work_bytes / chunk_size_bytes});
  std::vector<std::future<Status>> others;
  for (std::uint64_t i = 1; i < threads; ++i) others.push_back(std::async(hash_some));
  Status status = hash_some();
  for (std::future<Status>& other : others)
    if (Status done = other.get(); !done.ok()) status = std::move(done);
  if (!status.ok()) return std::move(status).error();
  return hashes;
}

}  // namespace gpl::artifact
