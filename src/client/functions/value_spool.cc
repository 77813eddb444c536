#include "gpl/client/value_spool.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cstdio>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/random.h"

namespace gpl::client {
namespace {

/// Python copies a smaller segment instead of mapping it.
constexpr std::size_t min_spooled_bytes = std::size_t{8} << 20U;

/// Follows _segments.py: it reuses the spare's memory, and leaves half of the free space.
posix::Fd open_value_segment(const std::string& directory, const std::string& path,
                             std::size_t size) {
  struct statvfs space {};
  if (::statvfs(directory.c_str(), &space) != 0 || size > space.f_bavail * space.f_frsize / 2)
    return {};
  constexpr int flags = O_RDWR | O_NOFOLLOW | O_CLOEXEC;
  if (::rename((directory + "/spare").c_str(), path.c_str()) == 0) {
    posix::Fd spare(::open(path.c_str(), flags));
    if (::flock(spare.get(), LOCK_EX | LOCK_NB) == 0 && ::flock(spare.get(), LOCK_UN) == 0 &&
        ::ftruncate(spare.get(), static_cast<off_t>(size)) == 0)
      return spare;
    ::unlink(path.c_str());  // A reader still maps it.
  }
  return posix::Fd(::open(path.c_str(), flags | O_CREAT | O_EXCL, 0666));
}

}  // namespace

void ValueSpool::start(std::string& pending, const std::string& directory) {
  constexpr std::size_t max_line_bytes = 64;
  const std::string_view answer = pending;
  const std::size_t end = answer.substr(0, max_line_bytes).find('\n');
  if (end == answer.npos) return;
  const std::vector<std::string_view> fields = split(answer.substr(0, end), ' ');
  if (fields.size() != 3 || fields[1] != "0") return;
  size_bytes_ = number_in<std::size_t>(fields[2]).value_or(0);
  written_bytes_ = answer.size() - end - 1;
  if (size_bytes_ < min_spooled_bytes || written_bytes_ >= size_bytes_) return;
  call_ = fields[0];
  path_ = directory + "/r" + std::to_string(posix::some_number());
  file_ = open_value_segment(directory, path_, size_bytes_);
  if (!file_.valid() || !posix::write_all(file_.get(), answer.substr(end + 1)).ok())
    return discard();
  pending.clear();
}

Status ValueSpool::append(std::string& pending, std::string_view data,
                          const std::string& directory) {
  if (!file_.valid() && !has_failed_ && !directory.empty()) start(pending, directory);
  if (file_.valid()) {
    const std::string_view part = data.substr(0, size_bytes_ - written_bytes_);
    const bool is_last = written_bytes_ + part.size() == size_bytes_;
    const timespec epoch[2] = {};  // Equal values make equal trees.
    // Setting the time also fails if a logout has emptied /dev/shm.
    if (!posix::write_all(file_.get(), part).ok() ||
        (is_last && ::utimensat(AT_FDCWD, path_.c_str(), epoch, 0) != 0)) {
      if (Status restored = restore(pending); !restored.ok()) return restored;
    } else {
      written_bytes_ += part.size();
      if (!is_last) return success();
      data.remove_prefix(part.size());
      file_ = {};
      const std::string answer = "S" + path_.substr(path_.rfind('/') + 1);
      pending = call_ + " 0 " + std::to_string(answer.size()) + "\n" + answer;
    }
  }
  pending += data;
  return success();
}

Status ValueSpool::restore(std::string& pending) {
  ::lseek(file_.get(), 0, SEEK_SET);
  const std::string bytes = posix::read_bytes(file_.get(), written_bytes_).value_or("");
  if (bytes.size() != written_bytes_)
    return posix::io_error("cannot read the return value in " + path_);
  discard();
  pending = call_ + " 0 " + std::to_string(size_bytes_) + "\n" + bytes;
  return success();
}

void ValueSpool::discard() {
  if (file_.valid()) ::unlink(path_.c_str());
  file_ = {};
  has_failed_ = true;
}

}  // namespace gpl::client
