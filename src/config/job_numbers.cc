#include "gpl/config/job_numbers.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"

namespace gpl::config {

Result<JobId> JobNumbers::take(JobId at_least, bool waits) const {
  const std::string path = directory_ + "/last";
  constexpr int flags = O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW;
  posix::Fd file(::open(path.c_str(), flags, 0600));
  if (!file.valid() && errno == ENOENT && posix::make_folders(directory_, 0700).ok())
    file.reset(::open(path.c_str(), flags, 0600));
  if (!file.valid()) return posix::io_error("cannot open " + path);
  while (::flock(file.get(), waits ? LOCK_EX : LOCK_EX | LOCK_NB) != 0) {
    if (errno == EWOULDBLOCK) return Error{Code::busy, path + " is locked"};
    if (errno != EINTR) return posix::io_error("cannot lock " + path);
  }
  char text[24];
  const ssize_t got = ::pread(file.get(), text, sizeof text, 0);
  if (got < 0) return posix::io_error("cannot read " + path);
  const auto last = number_in<std::uint64_t>({text, static_cast<std::size_t>(got)}).value_or(0);
  const JobId next = std::max({at_least, JobId{last + 1}, JobId{1}});
  const std::string bytes = std::to_string(next.value);
  if (Status written = posix::write_all(file.get(), bytes); !written.ok())
    return Error{Code::io, "cannot write " + path + ": " + written.error().message};
  // The earlier content is longer only if it was damaged.
  if (got > std::ssize(bytes) && ::ftruncate(file.get(), std::ssize(bytes)) != 0)
    return posix::io_error("cannot write " + path);
  return next;
}

Result<JobId> JobNumbers::reserve_for_queue(JobId next) {
  const Result<JobId> number = take(next, false);
  if (!number.ok()) return number.error();
  if (number.value().value != last_reserved_.value + 1) above_others_ = number.value();
  last_reserved_ = number.value();
  return above_others_;
}

std::vector<std::string> list_jobs_to_import(const std::string& state_directory) {
  std::vector<std::string> paths;
  for (const bool is_scratch : {false, true}) {
    const std::string parent = state_directory + (is_scratch ? "/scratch/" : "/jobs/");
    if (const Result<posix::Fd> directory = posix::open_folder(parent); directory.ok())
      for (const std::string& name : posix::names_in(directory.value().get()).value_or({}))
        if (is_scratch ? !name.starts_with('.') : number_in<std::uint64_t>(name).value_or(0) > 0)
          paths.push_back(parent + name);
  }
  std::ranges::sort(paths, {},
                    [](const std::string& path) { return std::pair(path.size(), path); });
  return paths;
}

}  // namespace gpl::config
