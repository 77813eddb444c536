#include "gpl/transfer/directory_target.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <optional>
#include <string_view>

#include "gpl/artifact/delivery.h"
#include "gpl/artifact/file_hashes.h"
#include "gpl/artifact/name_collisions.h"
#include "gpl/core/job.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file_system.h"

namespace gpl::transfer {
namespace {

constexpr int write_flags = O_NOFOLLOW | O_CLOEXEC;
/// Smaller files are written out together by the final sync.
constexpr std::size_t min_write_out_bytes = std::size_t{256} << 10U;

Error write_error() { return posix::io_error("cannot be written"); }

/// Such a file is created, written and finished by one call of `put`.
bool is_one_chunk(const wire::ResultFile& file) {
  return artifact::chunk_count(file.size_bytes) == 1;
}

Status write_at(int descriptor, std::string_view bytes, std::uint64_t offset) {
  for (std::size_t done = 0; done < bytes.size();) {
    const ssize_t put = ::pwrite(descriptor, bytes.data() + done, bytes.size() - done,
                                 static_cast<off_t>(offset + done));
    if (put < 0 && errno != EINTR) return write_error();
    if (put > 0) done += static_cast<std::size_t>(put);
  }
  if (bytes.size() >= min_write_out_bytes) posix::start_writeback(descriptor, offset, bytes.size());
  return success();
}

}  // namespace

Status DirectoryTarget::make_parents(const std::string& path) {
  for (std::size_t end = path.find('/'); end != std::string::npos; end = path.find('/', end + 1)) {
    std::string directory = path.substr(0, end);
    if (directories_.contains(directory)) continue;
    if (::mkdirat(root_.get(), directory.c_str(), 0777) != 0 && errno != EEXIST)
      return posix::io_error("needs a parent directory that cannot be created");
    directories_.insert(std::move(directory));
  }
  return success();
}

Status DirectoryTarget::prepare_file(const wire::ResultFile& file, std::size_t number,
                                     std::vector<FileChunk>& needed) const {
  const char* path = paths_[number].c_str();
  if (resumes_ && (file.is_link || is_one_chunk(file))) ::unlinkat(root_.get(), path, 0);
  if (file.is_link) return success();
  if (is_one_chunk(file)) {
    needed.push_back({number, 0});
    return success();
  }
  const bool exists = resumes_ && (::fchmodat(root_.get(), path, 0600, 0) == 0 || errno != ENOENT);
  const posix::Fd opened(::openat(root_.get(), path, O_RDWR | O_CREAT | write_flags, 0600));
  if (!opened.valid() || ::ftruncate(opened.get(), static_cast<off_t>(file.size_bytes)) != 0)
    return write_error();
  for (std::uint64_t index = 0; index < artifact::chunk_count(file.size_bytes); ++index) {
    const artifact::Digest id = *artifact::chunk_id_at(file.stored->value().content, index);
    const auto start = static_cast<off_t>(index * artifact::chunk_size_bytes);
    const off_t data = exists ? posix::seek_data(opened.get(), start) : -1;
    const bool is_hole =
        !exists || (data < 0 ? errno == ENXIO : data - start >= off_t{artifact::chunk_size_bytes});
    const std::optional<SharedBytes> bytes =
        is_hole ? std::nullopt : artifact::read_chunk_at(opened.get(), file.size_bytes, index);
    const bool is_there =
        is_hole ? id == artifact::zero_chunk_id() : bytes && artifact::digest_of(*bytes) == id;
    if (!is_there) needed.push_back({number, index});
  }
  return success();
}

std::vector<FileChunk> DirectoryTarget::prepare(const Files& files, Failures& failures) {
  const Status distinct =
      artifact::check_distinct_names(root_.get(), {paths_.begin(), paths_.end()});
  if (!distinct.ok()) {
    failures.assign(files.size(),
                    Error{Code::io, "cannot be written: " + distinct.error().message});
    return {};
  }
  std::vector<FileChunk> needed;
  for (std::size_t i = 0; i < files.size(); ++i) {
    if (failures[i]) continue;
    Status prepared =
        lies_in_a_folder(files[i].path)
            ? make_parents(paths_[i])
            : Error{Code::denied, "has a path that leads out of the target directory"};
    if (prepared.ok()) prepared = prepare_file(files[i], i, needed);
    if (prepared.ok()) continue;
    failures[i] = Error{Code::io, prepared.error().message};
  }
  return needed;
}

Status DirectoryTarget::put(const Files& files, FileChunk where, const artifact::Chunk& chunk) {
  const wire::ResultFile& file = files[where.file];
  const char* path = paths_[where.file].c_str();
  const int creates = is_one_chunk(file) ? O_CREAT | O_EXCL : 0;
  const posix::Fd opened(::openat(root_.get(), path, O_WRONLY | creates | write_flags, 0600));
  if (!opened.valid()) return Error{Code::io, write_error().message};
  Status written = write_at(opened.get(), chunk.bytes(), where.index * artifact::chunk_size_bytes);
  if (written.ok() && is_one_chunk(file))
    written = artifact::set_attributes(opened.get(), file.mode, file.mtime_ns);
  if (written.ok() && file.size_bytes > artifact::EarlySync::interval_bytes) {
    const std::lock_guard lock(mutex_);
    early_syncs_[where.file].wrote(opened.get(), chunk.bytes().size());
  }
  if (written.ok()) return written;
  // It may be what fills the disk. It keeps its name, so that its other chunks fail the same way.
  if (::ftruncate(opened.get(), 0) != 0 || is_one_chunk(file)) ::unlinkat(root_.get(), path, 0);
  return Error{Code::io, written.error().message};
}

void DirectoryTarget::finish(const Files& files, Failures& failures) {
  for (auto& [i, sync] : early_syncs_) {
    if (sync.wait()) continue;
    const Error error{Code::io, write_error().message};
    // A later download would take the content in the page cache for the one on the disk.
    ::unlinkat(root_.get(), paths_[i].c_str(), 0);
    if (!failures[i]) failures[i] = error;
  }
  for (std::size_t i = 0; i < files.size(); ++i) {
    const wire::ResultFile& file = files[i];
    if (failures[i] || (!file.is_link && is_one_chunk(file))) continue;
    const char* path = paths_[i].c_str();
    Status finished = success();
    if (file.is_link) {
      if (::symlinkat(file.stored->value().content.c_str(), root_.get(), path) != 0)
        finished = write_error();
    } else {
      const posix::Fd opened(::openat(root_.get(), path, O_WRONLY | write_flags));
      finished = opened.valid() ? artifact::set_attributes(opened.get(), file.mode, file.mtime_ns)
                                : write_error();
    }
    if (!finished.ok()) failures[i] = Error{Code::io, finished.error().message};
  }
}

}  // namespace gpl::transfer
