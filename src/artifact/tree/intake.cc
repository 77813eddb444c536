#include "gpl/artifact/intake.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <set>
#include <utility>

#include "artifact/tree/chunk_index.h"
#include "artifact/tree/file_object.h"
#include "artifact/tree/stored_objects.h"
#include "gpl/artifact/chunk_store.h"
#include "gpl/artifact/file_hashes.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"

namespace gpl::artifact {
namespace {

// So many chunks of a commit have a file each however small they are: what a person has just edited
// can be collected by itself.
constexpr std::size_t unpacked_chunks = 3;
constexpr std::size_t small_bytes = std::size_t{1} << 20U;
constexpr std::uint64_t full_pack_bytes = std::uint64_t{16} << 20U;
constexpr std::uint64_t commit_after_bytes = std::uint64_t{64} << 20U;
// File objects are committed this many times less often, because each sync stalls the transfer.
constexpr std::uint64_t file_commit_factor = 8;
constexpr std::size_t pack_buffer_bytes = std::size_t{256} << 10U;
constexpr std::size_t max_open_files = 16;
constexpr const char* open_pack = "pack";
constexpr unsigned max_intakes = 10'000;

std::string object_name_of(const OutputFile& file) {
  return file_object_name(digest_of(file.hash + file.path));
}

ChunkRow row_of(const Chunk& chunk) {
  return {chunk.id(), static_cast<std::uint32_t>(chunk.bytes().size()), chunk.sum()};
}

/// The disk works while more comes in, and the sync has little to wait for.
void begin_writing_out(const posix::Fd& file) { posix::start_writeback(file.get()); }

template <class Ids>
std::string joined_ids(const Ids& ids) {
  std::string bytes;
  bytes.reserve(ids.size() * Digest::size_bytes);
  for (const Digest& id : ids) bytes += id.bytes();
  return bytes;
}

/// Asks a sink in batches, because a collection of the store has to wait for each response.
class MissingChunks {
 public:
  explicit MissingChunks(ChunkSink& sink) : sink_(sink) {}

  Status add(const TreeEntry& entry) {
    constexpr std::size_t batch_ids = 16'384;
    for (const Digest& id : entry.chunks) {
      batch_.push_back(id);
      if (batch_.size() < batch_ids) continue;
      if (Status asked = ask(); !asked.ok()) return asked;
    }
    return success();
  }

  Result<std::vector<Digest>> finish() {
    if (Status asked = ask(); !asked.ok()) return std::move(asked).error();
    return std::move(absent_);
  }

 private:
  Status ask() {
    const Result<std::vector<Digest>> found = sink_.missing(std::exchange(batch_, {}));
    if (!found.ok()) return found.error();
    absent_.append_range(found.value());
    return success();
  }

  ChunkSink& sink_;
  std::vector<Digest> batch_;
  std::vector<Digest> absent_;
};

}  // namespace

Result<std::vector<Digest>> missing(const Manifest& manifest, ChunkSink& sink) {
  MissingChunks chunks(sink);
  for (const TreeEntry& entry : manifest.entries)
    if (Status added = chunks.add(entry); !added.ok()) return std::move(added).error();
  return chunks.finish();
}

Digest file_id(const TreeEntry& entry) { return digest_of(joined_ids(entry.chunks)); }

Intake::Intake(StoreFolders& folders, std::string name, posix::Fd folder, posix::Fd keep)
    : folders_(&folders),
      name_(std::move(name)),
      folder_(std::move(folder)),
      keep_(std::move(keep)) {}

Intake::Intake(Intake&&) noexcept = default;

Result<Intake> Intake::begin(StoreFolders& folders) {
  // Nobody may take the folder for that of a dead process before it is locked.
  const Result<StoreLock> lock = StoreLock::shared(folders);
  if (!lock.ok()) return lock.error();
  std::string name;
  for (unsigned number = 1;; ++number) {
    name = std::to_string(number);
    if (::mkdirat(folders.intakes.get(), name.c_str(), 0700) == 0) break;
    if (errno != EEXIST || number == max_intakes)
      return store_error(folders, "cannot start an upload", errno);
  }
  posix::Fd folder(::openat(folders.intakes.get(), name.c_str(),
                            O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  posix::Fd keep;
  if (folder.valid())
    keep.reset(::openat(folder.get(), "keep", O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  if (!keep.valid() || ::flock(keep.get(), LOCK_EX | LOCK_NB) != 0) {
    Error error = store_error(folders, "cannot start an upload", errno);
    (void)posix::remove_tree_at(folders.intakes.get(), name);
    return error;
  }
  return Intake(folders, std::move(name), std::move(folder), std::move(keep));
}

Intake::~Intake() {
  if (!folder_.valid()) return;
  if (!files_.empty()) drop_staged();
  (void)posix::remove_tree_at(folders_->intakes.get(), name_);
}

bool Intake::link_output(const OutputFile& file) {
  if (!folders_->writes_file_objects || !file.may_link ||
      file.size_bytes < OutputFile::min_linked_bytes)
    return false;
  const std::string name = object_name_of(file);
  const std::optional<FileObject::Rows> rows =
      FileObject::create_from(*folders_, name, folder_.get(), file);
  if (rows) folders_->index->add(name, *rows);
  return rows.has_value();
}

Status Intake::deduplicate(const OutputFile& file) {
  std::set<Digest> ids;
  std::set<std::string> objects;
  for (std::uint64_t index = 0; const auto id = chunk_id_at(file.hash, index); ++index) {
    if (*id == zero_chunk_id()) continue;
    ids.insert(*id);
    if (const auto place = folders_->index->find(*id); place && is_file_object_name(*place->object))
      objects.insert(*place->object);
  }
  const auto is_linked = [&](const std::string& name) {
    const Result<FileObject> object = FileObject::open(*folders_, name);
    return object.ok() && object.value().is_linked();
  };
  const Result<std::vector<Digest>> absent = find_absent({ids.begin(), ids.end()});
  if (!absent.ok()) return absent.error();
  if (ids.empty() || !absent.value().empty() || std::ranges::any_of(objects, is_linked) ||
      !link_output(file))
    return success();
  if (const Result<unsigned> durable = folders_->sync_names(); !durable.ok())
    return durable.error();
  const Result<StoreLock> lock = StoreLock::exclusive(*folders_);
  if (!lock.ok()) return lock.error();
  for (const Digest& id : ids) ::unlinkat(folders_->objects.get(), raw_chunk_name(id).c_str(), 0);
  Status trimmed = success();
  for (const std::string& name : objects)
    if (Result<FileObject> object = FileObject::open(*folders_, name); object.ok() && trimmed.ok())
      trimmed = object.value().trim([&](const Digest& id) { return !ids.contains(id); });
  // A reload of the index may have preferred the old places meanwhile.
  const std::string own = object_name_of(file);
  if (std::ranges::any_of(ids, [&](const Digest& id) {
        const auto place = folders_->index->find(id);
        return !place || *place->object != own;
      }))
    folders_->index->forget();
  return trimmed;
}

Result<std::vector<Digest>> Intake::missing(const std::vector<Digest>& ids) {
  Result<std::vector<Digest>> absent = find_absent(ids);
  if (!absent.ok()) return absent;
  std::map<std::shared_ptr<const OutputFile>, bool> is_linked;
  std::vector<Digest> rest;
  for (const Digest& id : absent.value()) {
    const std::optional<OutputIndex::Place> output = folders_->outputs.find(id);
    if (output && id != zero_chunk_id()) {
      const auto [file, is_new] = is_linked.try_emplace(output->file);
      if (is_new) file->second = link_output(*output->file);
      if (file->second) continue;
    }
    if (const std::optional<Chunk> chunk = output ? output->read() : std::nullopt; !chunk)
      rest.push_back(id);
    else if (Status copied = put(*chunk); !copied.ok())
      return copied.error();
  }
  return rest;
}

Result<std::vector<Digest>> Intake::find_absent(const std::vector<Digest>& ids) {
  const Result<StoreLock> lock = StoreLock::shared(*folders_);
  if (!lock.ok()) return lock.error();
  ChunkLookup stored(*folders_);
  std::unordered_set<Digest, DigestHash> seen;
  std::vector<Digest> absent;
  for (const Digest& id : ids) {
    if (!staged_chunks_.contains(id) && !stored.has(id) && seen.insert(id).second)
      absent.push_back(id);
  }
  // Before the lock is gone: a collection that comes next knows them all.
  if (Status kept = keep(joined_ids(ids)); !kept.ok()) return std::move(kept).error();
  return absent;
}

Status Intake::put(const Chunk& chunk) {
  if (staged_chunks_.contains(chunk.id())) return success();
  const bool is_packed =
      chunk.bytes().size() < small_bytes && staged_chunks_.size() >= unpacked_chunks;
  Status put = is_packed ? put_into_pack(chunk)
                         : stage(raw_chunk_name(chunk.id()), chunk.bytes(), {row_of(chunk)});
  if (!put.ok()) return put;
  staged_chunks_.insert(chunk.id());
  return commit_if_due();
}

Status Intake::put_at(const Chunk& chunk, const FilePosition& position) {
  // Zeros stay a hole in the file, and are stored once for all files.
  if (!folders_->writes_file_objects || position.index >= FilePosition::max_chunks ||
      staged_chunks_.contains(chunk.id()) || chunk.id() == zero_chunk_id())
    return put(chunk);
  if (Status written = put_into_file(chunk, position); !written.ok())
    return written.error().code == Code::busy ? put(chunk) : written;
  staged_chunks_.insert(chunk.id());
  staged_bytes_ += chunk.bytes().size() / file_commit_factor;
  return commit_if_due();
}

Status Intake::put_into_file(const Chunk& chunk, const FilePosition& position) {
  const std::string name = file_object_name(position.file);
  if (!files_.contains(name)) {
    Result<FileObject> opened = FileObject::open_for_writing(*folders_, name, folder_.get());
    if (!opened.ok()) return std::move(opened).error();
    files_.emplace(name, std::make_unique<FileObject>(std::move(opened).value()));
  }
  return files_.at(name)->write(position.index, chunk);
}

Status Intake::commit_if_due() {
  if (staged_bytes_ < commit_after_bytes && files_.size() < max_open_files) return success();
  Result<Committed> committed = commit();
  return committed.ok() ? success() : Status(std::move(committed).error());
}

Result<Digest> Intake::put_tree(const Manifest& manifest) {
  const Result<EncodedTree> tree = encode_tree(manifest);
  if (!tree.ok()) return tree.error();
  return put_encoded_tree(tree.value().root, tree.value().pages);
}

Result<std::vector<Digest>> Intake::find_absent_pages(std::string_view root) {
  const Result<std::vector<PageRef>> pages = pages_of(root);
  if (!pages.ok()) return pages.error();
  std::vector<Digest> ids;
  for (const PageRef& page : pages.value()) ids.push_back(page.id);
  Result<std::vector<Digest>> absent = ids.empty() ? ids : find_absent(ids);
  if (!absent.ok() || absent.value().empty()) return absent;
  // Pages start a new pack, because one damaged file takes its whole pack with it.
  const Status closed = close_pack();
  if (closed.ok()) return absent;
  drop_staged();
  return closed.error();
}

Result<std::vector<Digest>> Intake::missing_of(std::string_view root) {
  Result<std::vector<Digest>> pages = find_absent_pages(root);
  if (!pages.ok() || !pages.value().empty()) return pages;
  OpenObject pack;
  const auto load = [&](const Digest& id) -> Result<Chunk> {
    if (staged_chunks_.contains(id))
      if (const Result<Committed> committed = commit(); !committed.ok()) return committed.error();
    return load_page(*folders_, id, pack);
  };
  MissingChunks chunks(*this);
  const Status read =
      visit_entries(root, load, [&](TreeEntry&& entry) { return chunks.add(entry); });
  if (read.ok()) return chunks.finish();
  // A page that turned out to be damaged is absent now.
  pages = find_absent_pages(root);
  return pages.ok() && !pages.value().empty() ? std::move(pages) : read.error();
}

Result<Digest> Intake::put_encoded_tree(std::string_view root, const std::vector<Chunk>& pages) {
  const Result<std::vector<Digest>> absent = find_absent_pages(root);
  if (!absent.ok()) return absent.error();
  std::set<Digest> wanted(absent.value().begin(), absent.value().end());
  for (const Chunk& page : pages)
    if (Status stored = wanted.erase(page.id()) > 0 ? put(page) : success(); !stored.ok())
      return std::move(stored).error();
  if (!wanted.empty()) return Error{Code::not_found, "a part of the list of files is missing"};
  const Digest id = digest_of(root);
  std::string name = tree_name(id);
  if (staged_.count(name) != 0) return id;
  {
    const Result<StoreLock> lock = StoreLock::shared(*folders_);
    if (!lock.ok()) return lock.error();
    if (Status kept = keep(id.bytes()); !kept.ok()) return std::move(kept).error();
    if (has_tree(*folders_, id)) return id;
  }
  Status put = stage(std::move(name), compress(root), {});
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
  pack_buffer_ += chunk.bytes();
  Status put = pack_buffer_.size() < pack_buffer_bytes ? success() : write_pack_buffer();
  if (put.ok() && pack_bytes_ >= full_pack_bytes) put = close_pack();
  if (!put.ok()) drop_staged();
  return put;
}

Status Intake::write_pack_buffer() {
  if (!posix::write_all(pack_.file.get(), pack_buffer_).ok())
    return store_error(*folders_, "cannot write file content", errno);
  pack_buffer_.clear();
  return success();
}

Status Intake::close_pack() {
  if (!pack_.file.valid()) return success();
  const std::string list = encode_pack_list(pack_.rows);
  std::string name = pack_name(digest_of(list));
  pack_buffer_ += list;
  if (Status written = write_pack_buffer(); !written.ok()) return written;
  if (::renameat(folder_.get(), open_pack, folder_.get(), name.c_str()) != 0)
    return store_error(*folders_, "cannot write file content", errno);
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
    return store_error(*folders_, "cannot write file content", errno);
  return fd;
}

Status Intake::keep(std::string_view ids) const {
  if (posix::write_all(keep_.get(), ids).ok()) return success();
  return store_error(*folders_, "cannot record an upload", errno);
}

Result<Committed> Intake::commit() {
  Committed committed;
  const Status closed = close_pack();
  committed.objects = staged_.size() + files_.size();
  const Result<unsigned> files_synced = closed.ok() ? commit_files() : closed.error();
  const Result<unsigned> synced = files_synced.ok() ? sync_staged() : files_synced.error();
  Status named = synced.ok() ? name_staged() : Status(synced.error());
  if (!named.ok()) {
    drop_staged();
    return std::move(named).error();
  }
  // Also with nothing put: the names that were found may be another process's, made just now.
  const Result<unsigned> safe = folders_->sync_names();
  if (!safe.ok()) return safe.error();
  committed.syncs = files_synced.value() + synced.value() + safe.value();
  return committed;
}

/// The objects stay locked, and so safe from collection, until their chunks are recorded in `keep`.
Result<unsigned> Intake::commit_files() {
  for (const auto& [name, file] : files_) {
    const Result<FileObject::Rows> rows = file->commit();
    if (!rows.ok()) return rows.error();
    folders_->index->add(name, rows.value());
  }
  return static_cast<unsigned>(files_.size()) * FileObject::syncs_per_commit;
}

Result<unsigned> Intake::sync_staged() const {
  constexpr const char* what = "cannot sync uploaded data";
  const auto count = static_cast<unsigned>(staged_.size());
  for (const auto& [name, object] : staged_) {
    if (!posix::sync_data(object.file.get())) return store_error(*folders_, what, errno);
  }
  return count;
}

Status Intake::name_staged() {
  const Result<StoreLock> lock = StoreLock::shared(*folders_);
  if (!lock.ok()) return lock.error();
  auto ids = std::exchange(staged_chunks_, {});
  for (const auto& [name, file] : staged_) ids.insert(*object_id(name));
  if (Status kept = keep(joined_ids(ids)); !kept.ok()) return kept;
  files_.clear();
  while (!staged_.empty()) {
    const std::string& name = staged_.begin()->first;
    if (::renameat(folder_.get(), name.c_str(), folders_->objects.get(), name.c_str()) != 0)
      return store_error(*folders_, "cannot commit an upload", errno);
    folders_->index->add(name, staged_.begin()->second.rows);
    staged_.erase(staged_.begin());
  }
  staged_bytes_ = 0;
  return success();
}

void Intake::drop_staged() {
  for (const auto& [name, file] : staged_) ::unlinkat(folder_.get(), name.c_str(), 0);
  ::unlinkat(folder_.get(), open_pack, 0);
  for (const auto& [name, file] : files_) (void)file->trim([](const Digest&) { return true; });
  files_.clear();
  pack_ = {};
  pack_buffer_.clear();
  pack_bytes_ = 0;
  staged_chunks_.clear();
  staged_.clear();
  staged_bytes_ = 0;
}

}  // namespace gpl::artifact
