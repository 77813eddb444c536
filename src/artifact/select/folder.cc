#include "gpl/artifact/folder.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "gpl/artifact/withheld_list.h"
#include "gpl/posix/error.h"
#include "gpl/posix/job_files.h"

namespace gpl::artifact {
namespace {

Error folder_failure(int error) {
  if (error == ENOENT || error == ENOTDIR || error == ELOOP)
    return {Code::not_found, "no such directory"};
  if (error == EACCES || error == EPERM) return {Code::denied, posix::errno_text(error)};
  if (error == EMFILE || error == ENFILE)
    return {Code::io, posix::errno_text(error) + " (raise the limit with 'ulimit -n')"};
  return {Code::io, posix::errno_text(error)};
}

}  // namespace

Result<Folder> Folder::read(int at, const std::string& name) {
  Folder folder;
  folder.fd =
      posix::open_job_path(at, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC | O_NONBLOCK);
  if (!folder.fd.valid() || ::fstat(folder.fd.get(), &folder.status) != 0)
    return folder_failure(errno);
  announce_listing(folder.fd.get(), folder.status);
  Result<std::vector<posix::FolderName>> names = posix::list_folder(folder.fd.get());
  if (!names.ok()) return std::move(names).error();
  folder.names = std::move(names).value();
  return folder;
}

std::optional<std::string> read_link(int at, const char* name) {
  std::string target(256, '\0');
  for (;;) {
    const ssize_t size = readlinkat(at, name, target.data(), target.size());
    if (size < 0) return std::nullopt;
    if (static_cast<std::size_t>(size) < target.size())
      return target.substr(0, static_cast<std::size_t>(size));
    target.resize(target.size() * 2);
  }
}

}  // namespace gpl::artifact
