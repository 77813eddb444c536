#include "dev/small_files.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cstdlib>
#include <filesystem>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/spawn.h"

namespace gpl::dev {

std::string variable(const char* name) {
  const char* value = std::getenv(name);
  return value != nullptr ? value : "";
}

Status put_file(const std::string& path, std::string_view text, mode_t mode) {
  const std::filesystem::path file(path);
  if (Status made = posix::make_folders(file.parent_path(), 0700); !made.ok()) return made;
  const Result<posix::Fd> parent = posix::open_folder(file.parent_path());
  if (!parent.ok()) return parent.error();
  if (Status put = posix::replace_file_at(parent.value().get(), file.filename(), text,
                                          posix::Durability::synced);
      !put.ok())
    return put;
  return ::chmod(path.c_str(), mode) == 0 ? success() : posix::io_error("cannot write " + path);
}

Result<std::string> read_file(const std::string& path) {
  return posix::read_file_at(AT_FDCWD, path, std::size_t{16} << 20U);
}

std::string find_executable(const std::string& name, const std::string& directories) {
  for (const std::string_view directory : split(directories, ':'))
    if (std::string path = std::string(directory) + "/" + name;
        path.starts_with('/') && ::access(path.c_str(), X_OK) == 0)
      return path;
  return "";
}

Status run_program(const std::vector<std::string>& arguments) {
  posix::ToolRun run(posix::command_here(arguments));
  if (run.failure() != 0) return posix::io_error("cannot run " + arguments.front(), run.failure());
  if (run.wait_for_status() == 0) return success();
  return Error{Code::io, arguments.front() + " failed: " + std::string(trimmed(run.err()))};
}

Result<std::string> ensure_ssh_key(const std::string& path) {
  if (::access(path.c_str(), F_OK) != 0 || ::access((path + ".pub").c_str(), F_OK) != 0) {
    ::unlink(path.c_str());
    const Status made =
        run_program({"ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "gpl", "-f", path});
    if (!made.ok()) return Error{Code::io, made.error().message + ". A session needs OpenSSH"};
  }
  const Result<std::string> key = read_file(path + ".pub");
  if (!key.ok()) return key.error();
  return std::string(trimmed(key.value()));
}

std::string escape_ssh_tokens(std::string_view text) {
  std::string escaped;
  for (const char c : text) escaped.append(c == '%' ? 2 : 1, c);
  return escaped;
}

std::string quote_for_ssh(std::string_view text) {
  std::string quoted = "\"";
  for (const char c : text) quoted.append(c == '"' || c == '\\' ? 1 : 0, '\\').push_back(c);
  return quoted + '"';
}

}  // namespace gpl::dev
