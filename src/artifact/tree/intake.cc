#include "gpl/artifact/intake.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <set>
#include <utility>

#include "artifact/tree/chunk_index.h"
#include "gpl/artifact/chunk_store.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"

namespace gpl::artifact {
namespace {

// So many chunks of a commit have a file each however small they are: what a person has just edited
// can be collected by itself.
constexpr std::size_t unpacked_chunks = 3;
constexpr std::size_t small_bytes = std::size_t{1} << 20U;
constexpr std::uint64_t full_pack_bytes = std::uint64_t{16} << 20U;
constexpr std::uint64_t commit_after_bytes = std::uint64_t{64} << 20U;
constexpr const char* open_pack = "pack";
constexpr unsigned max_intakes = 10'000;

ChunkRow row_of(const Chunk& chunk) {
  return {chunk.id(), static_cast<std::uint32_t>(chunk.bytes().size()), quick_sum(chunk.bytes())};
}

/// The disk works while more comes in, and the sync has little to wait for.
void begin_writing_out(const posix::Fd& file) {
  (void)::sync_file_range(file.get(), 0, 0, SYNC_FILE_RANGE_WRITE);
}

std::string joined_ids(const std::set<Digest>& ids) {
  std::string bytes;
  bytes.reserve(ids.size() * Digest::size_bytes);
  for (const Digest& id : ids) bytes += id.bytes();
  return bytes;
}

}  // namespace

Result<std::vector<Digest>> missing(const Manifest& manifest, ChunkSink& sink) {
  // So many in one question: a collection of the store has to wait for the answer.
  constexpr std::size_t at_once = 16'384;
  std::vector<Digest> absent;
  std::vector<Digest> asked;
  const auto ask = [&]() -> Status {
    Result<std::vector<Digest>> found = sink.missing(asked);
    if (!found.ok()) return std::move(found).error();
    absent.insert(absent.end(), found.value().begin(), found.value().end());
    asked.clear();
    return success();
  };
  for (const TreeEntry& entry : manifest.entries) {
    for (const Digest& id : entry.chunks) {
      asked.push_back(id);
      if (asked.size() < at_once) continue;
      if (Status answered = ask(); !answered.ok()) return std::move(answered).error();
    }
  }
  if (Status answered = ask(); !answered.ok()) return std::move(answered).error();
  return absent;
}

Result<Intake> Intake::begin(StoreFolders& folders) {
  // Nobody may take the folder for that of a dead process before it is locked.
  const Result<StoreLock> lock = StoreLock::shared(folders);
  if (!lock.ok()) return lock.error();
  std::string name;
  for (unsigned number = 1;; ++number) {
    name = std::to_string(number);
    if (::mkdirat(folders.intakes.get(), name.c_str(), 0700) == 0) break;
    if (errno != EEXIST || number == max_intakes)
      return store_error(folders, "cannot take anything in", errno);
  }
  posix::Fd folder(::openat(folders.intakes.get(), name.c_str(),
                            O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  posix::Fd keep;
  if (folder.valid())
    keep.reset(::openat(folder.get(), "keep", O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  if (!keep.valid() || ::flock(keep.get(), LOCK_EX | LOCK_NB) != 0) {
    Error error = store_error(folders, "cannot take anything in", errno);
    (void)posix::remove_tree_at(folders.intakes.get(), name);
    return error;
  }
  return Intake(folders, std::move(name), std::move(folder), std::move(keep));
}

Intake::~Intake() {
  if (folder_.valid()) (void)posix::remove_tree_at(folders_->intakes.get(), name_);
}

Result<std::vector<Digest>> Intake::missing(const std::vector<Digest>& ids) {
  const Result<StoreLock> lock = StoreLock::shared(*folders_);
  if (!lock.ok()) return lock.error();
  std::set<Digest> seen;
  std::vector<Digest> absent;
  for (const Digest& id : ids) {
    if (!seen.insert(id).second || staged_chunks_.contains(id)) continue;
    if (!has_chunk(*folders_, id)) absent.push_back(id);
  }
  // Before the lock is gone: a collection that comes next knows them all.
  if (Status kept = keep(joined_ids(seen)); !kept.ok()) return std::move(kept).error();
  return absent;
}

Status Intake::put(const Chunk& chunk) {
  if (staged_chunks_.contains(chunk.id())) return success();
  const bool is_packed =
      chunk.bytes().size() < small_bytes && staged_chunks_.size() >= unpacked_chunks;
  Status put = is_packed ? put_into_pack(chunk)
                         : stage(raw_chunk_name(chunk.id()), chunk.bytes(), {row_of(chunk)});
  if (put.ok()) staged_chunks_.insert(chunk.id());
  if (!put.ok() || staged_bytes_ < commit_after_bytes) return put;
  Result<Committed> committed = commit();
  return committed.ok() ? success() : Status(std::move(committed).error());
}

Result<Digest> Intake::put_tree(const Manifest& manifest) {
  Result<std::string> encoded = encode_manifest(manifest);
  if (!encoded.ok()) return std::move(encoded).error();
  const Digest id = digest_of(encoded.value());
  std::string name = tree_name(id);
  if (staged_.count(name) != 0) return id;
  {
    const Result<StoreLock> lock = StoreLock::shared(*folders_);
    if (!lock.ok()) return lock.error();
    if (Status kept = keep(id.bytes()); !kept.ok()) return std::move(kept).error();
    if (has_tree(*folders_, id)) return id;
  }
  Status put = stage(std::move(name), compress(encoded.value()), {});
  if (!put.ok()) return std::move(put).error();
  return id;
}

/// A pack that was written in part is of no use: after an error all that was put is dropped.
Status Intake::put_into_pack(const Chunk& chunk) {
  if (!pack_.file.valid()) {
    Result<posix::Fd> made = write_staged(open_pack, "");
    if (!made.ok()) return std::move(made).error();
    pack_.file = std::move(made).value();
  }
  pack_.rows.push_back(row_of(chunk));
  pack_bytes_ += chunk.bytes().size();
  staged_bytes_ += chunk.bytes().size();
  Status put = posix::write_all(pack_.file.get(), chunk.bytes());
  if (!put.ok()) put = store_error(*folders_, "cannot take a file's content in", errno);
  if (put.ok() && pack_bytes_ >= full_pack_bytes) put = close_pack();
  if (!put.ok()) drop_staged();
  return put;
}

Status Intake::close_pack() {
  if (!pack_.file.valid()) return success();
  const std::string list = encode_pack_list(pack_.rows);
  std::string name = pack_name(digest_of(list));
  if (!posix::write_all(pack_.file.get(), list).ok() ||
      ::renameat(folder_.get(), open_pack, folder_.get(), name.c_str()) != 0)
    return store_error(*folders_, "cannot take a file's content in", errno);
  begin_writing_out(pack_.file);
  staged_.emplace(std::move(name), std::exchange(pack_, {}));
  pack_bytes_ = 0;
  return success();
}

Status Intake::stage(std::string name, std::string_view bytes, std::vector<ChunkRow> rows) {
  Result<posix::Fd> file = write_staged(name, bytes);
  if (!file.ok()) {
    ::unlinkat(folder_.get(), name.c_str(), 0);
    return std::move(file).error();
  }
  begin_writing_out(file.value());
  staged_.emplace(std::move(name), Object{std::move(file).value(), std::move(rows)});
  staged_bytes_ += bytes.size();
  return success();
}

Result<posix::Fd> Intake::write_staged(const std::string& name, std::string_view bytes) const {
  posix::Fd fd(::openat(folder_.get(), name.c_str(),
                        O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (!fd.valid() || !posix::write_all(fd.get(), bytes).ok())
    return store_error(*folders_, "cannot take a file's content in", errno);
  return fd;
}

Status Intake::keep(std::string_view ids) const {
  if (posix::write_all(keep_.get(), ids).ok()) return success();
  return store_error(*folders_, "cannot take anything in", errno);
}

Result<Committed> Intake::commit() {
  Committed committed;
  const Status closed = close_pack();
  committed.objects = staged_.size();
  const Result<unsigned> synced = closed.ok() ? sync_staged() : closed.error();
  Status named = synced.ok() ? name_staged() : Status(synced.error());
  if (!named.ok()) {
    drop_staged();
    return std::move(named).error();
  }
  // Also with nothing put: the names that were found may be another process's, made just now.
  const Result<unsigned> safe = folders_->sync_names();
  if (!safe.ok()) return safe.error();
  committed.syncs = synced.value() + safe.value();
  return committed;
}

Result<unsigned> Intake::sync_staged() const {
  constexpr const char* what = "cannot bring what it took in to its disk";
  const auto count = static_cast<unsigned>(staged_.size());
  for (const auto& [name, object] : staged_) {
    if (::fdatasync(object.file.get()) != 0) return store_error(*folders_, what, errno);
  }
  return count;
}

Status Intake::name_staged() {
  const Result<StoreLock> lock = StoreLock::shared(*folders_);
  if (!lock.ok()) return lock.error();
  std::set<Digest> ids = std::exchange(staged_chunks_, {});
  for (const auto& [name, file] : staged_) ids.insert(*object_id(name));
  if (Status kept = keep(joined_ids(ids)); !kept.ok()) return kept;
  while (!staged_.empty()) {
    const std::string& name = staged_.begin()->first;
    if (::renameat(folder_.get(), name.c_str(), folders_->objects.get(), name.c_str()) != 0)
      return store_error(*folders_, "cannot take anything in", errno);
    folders_->index->add(name, staged_.begin()->second.rows);
    staged_.erase(staged_.begin());
  }
  staged_bytes_ = 0;
  return success();
}

void Intake::drop_staged() {
  for (const auto& [name, file] : staged_) ::unlinkat(folder_.get(), name.c_str(), 0);
  ::unlinkat(folder_.get(), open_pack, 0);
  pack_ = {};
  pack_bytes_ = 0;
  staged_chunks_.clear();
  staged_.clear();
  staged_bytes_ = 0;
}

}  // namespace gpl::artifact
