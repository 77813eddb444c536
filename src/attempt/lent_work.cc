#include "gpl/attempt/lent_work.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "gpl/artifact/folder.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"

namespace gpl::attempt {

Status make_call_path(const std::string& interpreter, const std::string& directory) {
  const std::string relative = call_path(interpreter.substr(interpreter.rfind('/') + 1));
  // The link lies one level deeper here than in an attempt. Its target is then this empty directory
  // instead of the link itself, which would fail the imports of threads that outlive a call.
  const std::string target =
      interpreter + "/" + relative + (directory.empty() ? "" : "/" + directory);
  for (const std::string& path : {target, interpreter + "/call"})
    if (Status made = posix::make_folders(path, 0700); !made.ok()) return made;
  const std::string link = call_path(interpreter);
  if (::symlink(("../" + relative).c_str(), link.c_str()) == 0) return success();
  return posix::io_error("cannot create " + link);
}

Status lend_work(const std::string& attempt, const std::string& interpreter) {
  const std::string work = attempt + "/work";
  if (posix::exchange_paths(AT_FDCWD, work.c_str(), AT_FDCWD, call_path(interpreter).c_str()))
    return success();
  return posix::io_error("cannot hand over " + work + " to a Python interpreter");
}

bool lend_work_to_name(const std::string& attempt, const std::string& name) {
  const std::string path = attempt.substr(0, attempt.rfind('/') + 1) + name;
  ::unlink(path.c_str());  // a crash can leave the link
  if (::symlink(("../" + name).c_str(), path.c_str()) != 0) return false;
  if (posix::exchange_paths(AT_FDCWD, (attempt + "/work").c_str(), AT_FDCWD, path.c_str()))
    return true;
  ::unlink(path.c_str());
  return false;
}

Status reclaim_work(const std::string& attempt) {
  const std::string work = attempt + "/work";
  const std::string lent = locate_work(attempt);
  if (lent == work) return success();
  if (posix::exchange_paths(AT_FDCWD, work.c_str(), AT_FDCWD, lent.c_str())) {
    if (!lent.ends_with(call_path(""))) ::unlink(lent.c_str());
    return success();
  }
  // The call has deleted its own directory.
  if (errno == ENOENT) {
    ::unlink(work.c_str());
    return Error{Code::not_found, lent + " no longer exists"};
  }
  return posix::io_error("cannot move the job's files from " + lent + " to " + work);
}

bool has_borrowed_work(const std::string& interpreter) {
  struct stat status = {};
  if (::lstat(call_path(interpreter).c_str(), &status) != 0) return errno != ENOENT;
  return S_ISDIR(status.st_mode);
}

std::string locate_work(const std::string& attempt) {
  std::string work = attempt + "/work";
  const std::string target = artifact::read_link(AT_FDCWD, work.c_str()).value_or("");
  if (!target.starts_with("../" + std::string(interpreter_prefix)) &&
      !target.starts_with("../" + std::string(stable_name_prefix)))
    return work;
  return attempt.substr(0, attempt.rfind('/')) + target.substr(2);
}

}  // namespace gpl::attempt
