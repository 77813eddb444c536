#include "gpl/config/key_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/core/user_text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"

namespace gpl::config {
namespace {

constexpr const char* cluster_key_file = "cluster.key";
constexpr std::size_t most_key_bytes = 4096;
constexpr mode_t of_others = S_IRWXG | S_IRWXO;

/// The folder itself must survive a power loss, not only what is in it.
Result<posix::Fd> made_folder(const std::string& configuration) {
  if (Status made = posix::make_folders(configuration, 0700); !made.ok()) return made.error();
  const std::size_t slash = configuration.find_last_of('/');
  if (slash != std::string::npos && slash > 0) {
    const std::string above = configuration.substr(0, slash);
    const Result<posix::Fd> folder = posix::open_folder(above);
    if (!folder.ok()) return folder.error();
    if (!posix::sync_file(folder.value().get())) return posix::io_error("cannot sync " + above);
  }
  return posix::open_folder(configuration);
}

/// The same file, whatever is renamed meanwhile, is looked at and read.
Result<std::string> checked_bytes(const posix::Fd& fd, const std::string& path) {
  struct stat status;
  if (::fstat(fd.get(), &status) != 0) return posix::io_error("cannot stat " + path);
  if (!S_ISREG(status.st_mode))
    return Error{Code::invalid, "key file " + path + " is not a regular file"};
  if ((status.st_mode & of_others) != 0)
    return Error{Code::denied,
                 "other users can read or write " + path +
                     ". Anyone with the key can run anything on the cluster. Run 'chmod 600 " +
                     path + "', and replace the key if someone else may have read it"};
  if (status.st_uid != ::geteuid() && status.st_uid != 0)
    return Error{Code::denied, path +
                                   " belongs to another user, who can read the key. Replace the "
                                   "key, or change the file's owner with chown"};
  std::optional<std::string> bytes = posix::read_bytes(fd.get(), most_key_bytes + 1);
  if (!bytes) return posix::io_error("cannot read " + path);
  if (bytes->size() > most_key_bytes)
    return Error{Code::invalid, path + " is too large for a key file: the limit is " +
                                    std::to_string(most_key_bytes) + " bytes"};
  return std::move(*bytes);
}

}  // namespace

std::string key_file_path(const std::string& configuration) {
  return configuration + "/" + cluster_key_file;
}

Result<std::optional<std::string>> read_key_file(const std::string& configuration) {
  const std::string path = key_file_path(configuration);
  const posix::Fd fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY));
  if (!fd.valid() && errno == ENOENT) return std::optional<std::string>();
  if (!fd.valid()) return posix::io_error("cannot open " + path);
  const Result<std::string> bytes = checked_bytes(fd, path);
  if (!bytes.ok()) return bytes.error();
  const Result<std::string> text = decode_text(bytes.value());
  if (!text.ok()) return Error{Code::invalid, path + " " + text.error().message};
  const std::string_view line = trimmed(text.value());
  if (line.find('\n') != std::string_view::npos)
    return Error{Code::invalid, path + " has more than one line. It must contain only the key"};
  return std::optional<std::string>(line);
}

Result<std::optional<auth::Key>> read_key(const std::string& configuration) {
  Result<std::optional<std::string>> line = read_key_file(configuration);
  if (!line.ok()) return std::move(line).error();
  if (!line.value()) return std::optional<auth::Key>();
  Result<auth::Key> key = auth::Key::parse(*line.value());
  if (key.ok()) return std::optional(std::move(key).value());
  return Error{key.error().code, key_file_path(configuration) + ": " + key.error().message};
}

Status create_key_file(const std::string& configuration, std::string_view line) {
  const Result<posix::Fd> folder = made_folder(configuration);
  if (!folder.ok()) return folder.error();
  Status made =
      posix::create_file_at(folder.value().get(), cluster_key_file, std::string(line) + "\n");
  if (made.ok()) return made;
  if (made.error().code == Code::busy)
    return Error{Code::busy, key_file_path(configuration) + " already exists"};
  return Error{made.error().code, configuration + ": " + made.error().message};
}

Status replace_key_file(const std::string& configuration, std::string_view line) {
  const Result<posix::Fd> folder = made_folder(configuration);
  if (!folder.ok()) return folder.error();
  Status put = posix::replace_file_at(folder.value().get(), cluster_key_file,
                                      std::string(line) + "\n", posix::Durability::synced);
  return put.ok() ? put : Error{put.error().code, configuration + ": " + put.error().message};
}

}  // namespace gpl::config
