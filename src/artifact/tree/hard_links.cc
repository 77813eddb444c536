#include "gpl/artifact/hard_links.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <set>

#include "artifact/tree/chunk_index.h"
#include "gpl/artifact/file_hashes.h"
#include "gpl/artifact/materialise.h"
#include "gpl/artifact/sync_batch.h"
#include "gpl/posix/error.h"
#include "gpl/posix/job_files.h"

namespace gpl::artifact {
namespace {

Status copy_single_file(int from_directory, const std::string& from, int to_directory,
                        const std::string& to) {
  std::array<char, max_path_bytes + 1> target = {};
  if (::readlinkat(from_directory, from.c_str(), target.data(), max_path_bytes) >= 0)
    return ::symlinkat(target.data(), to_directory, to.c_str()) == 0
               ? success()
               : posix::io_error("cannot create " + to);
  const posix::Fd source = open_own_file(from_directory, from);
  struct stat status = {};
  if (!source.valid() || ::fstat(source.get(), &status) != 0)
    return errno == ENOENT ? success() : posix::io_error("cannot read " + from);
  const posix::Fd copy(::openat(to_directory, to.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                                status.st_mode & 0777U));
  if (!copy.valid()) return posix::io_error("cannot create " + to);
  return FileCopy([] { return false; }).copy(source.get(), copy.get(), status.st_size);
}

}  // namespace

Status link_or_copy(int from_directory, const std::string& from, int to_directory,
                    const std::string& to) {
  const std::size_t name_at = from.rfind('/') + 1;
  const std::string name = from.substr(name_at);
  const posix::Fd parent =
      posix::open_job_path(from_directory, name_at > 0 ? from.substr(0, name_at) : ".",
                           O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (!parent.valid()) return errno == ENOENT ? success() : posix::io_error("cannot read " + from);
  for (std::size_t end = to.find('/'); end != std::string::npos; end = to.find('/', end + 1))
    if (::mkdirat(to_directory, to.substr(0, end).c_str(), 0700) != 0 && errno != EEXIST)
      return posix::io_error("cannot create the directory of " + to);
  if (::linkat(parent.get(), name.c_str(), to_directory, to.c_str(), 0) == 0) return success();
  return copy_single_file(parent.get(), name, to_directory, to);
}

Status link_objects(const StoreFolders& source, const Manifest& tree, const StoreFolders& store,
                    SyncBatch& linked_files) {
  std::set<std::string> objects;
  for (const TreeEntry& entry : tree.entries)
    for (const Digest& chunk : entry.chunks) {
      const std::optional<ChunkIndex::Place> place = source.index->find(chunk);
      objects.insert(place ? *place->object : raw_chunk_name(chunk));
    }
  const int from = source.objects.get();
  const int to = store.objects.get();
  for (const std::string& name : objects) {
    if (::faccessat(to, name.c_str(), F_OK, 0) == 0) continue;
    const std::string data = is_file_object_name(name) ? FileObject::data_path(name) : name;
    Status linked = link_or_copy(from, data, to, data);
    // Unlike the data, the list can change while it has a second link.
    if (linked.ok() && is_file_object_name(name))
      linked = copy_single_file(from, name + "/list", to, name + "/list");
    if (!linked.ok()) return linked;
    linked_files.add_file(store.path + "/objects", data);
    if (is_file_object_name(name)) linked_files.add_file(store.path + "/objects", name + "/list");
  }
  return success();
}

Status link_chunks(const StoreFolders& source, const Manifest& tree, const std::string& path) {
  const auto store = StoreFolders::open(path);
  SyncBatch unused;
  return store.ok() ? link_objects(source, tree, *store.value(), unused) : store.error();
}

}  // namespace gpl::artifact
