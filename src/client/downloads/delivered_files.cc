#include "gpl/client/delivered_files.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <optional>

#include "client/downloads/download_record.h"
#include "gpl/artifact/chunk.h"
#include "gpl/core/bytes.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"

namespace gpl::client {
namespace {

constexpr std::size_t delivered_key_bytes = 8;
constexpr std::size_t max_delivered_record_bytes = std::size_t{32} << 20U;

/// A file keeps its key when it is renamed. The kind "C" and a path also holds for a copy.
std::uint64_t delivered_key(const artifact::Entry& file, const std::string& kind) {
  std::string bytes = kind;
  for (const std::uint64_t number : {kind.starts_with('C') ? 0 : file.inode, file.size_bytes,
                                     static_cast<std::uint64_t>(file.mtime_ns)})
    append_le(bytes, number, sizeof number);
  return artifact::quick_sum(bytes);
}

/// The name is part of the key, because a file system reuses the inodes of deleted directories.
std::optional<std::uint64_t> task_directory_key(const std::string& path) {
  struct stat status = {};
  if (::lstat(path.c_str(), &status) != 0 || !S_ISDIR(status.st_mode)) return std::nullopt;
  std::string bytes = "T" + path.substr(path.rfind('/') + 1);
  append_le(bytes, std::uint64_t{status.st_ino}, sizeof(std::uint64_t));
  return artifact::quick_sum(bytes);
}

std::vector<std::uint64_t> read_delivered_keys() {
  std::vector<std::uint64_t> keys;
  for (const char* name : {"/delivered", "/delivered.old"}) {
    const std::string bytes =
        posix::read_file_at(AT_FDCWD, download_records() + name, 4 * max_delivered_record_bytes)
            .value_or("");
    for (std::size_t at = 0; at + delivered_key_bytes <= bytes.size(); at += delivered_key_bytes)
      keys.push_back(read_u64(bytes, at));
  }
  std::ranges::sort(keys);
  return keys;
}

void append_delivered_keys(const std::string& keys) {
  const std::string directory = keys.empty() ? "" : download_records();
  if (directory.empty() || !posix::make_folders(directory, 0700).ok()) return;
  const std::string path = directory + "/delivered";
  const posix::Fd record(::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  if (posix::write_all(record.get(), keys).ok() &&
      ::lseek(record.get(), 0, SEEK_END) > off_t{max_delivered_record_bytes})
    (void)std::rename(path.c_str(), (path + ".old").c_str());
}

void add_delivered_keys(std::string& keys, const std::string& path,
                        const std::vector<std::string>& kinds) {
  if (struct stat status{}; ::lstat(path.c_str(), &status) == 0 && S_ISREG(status.st_mode))
    for (const std::string& kind : kinds)
      append_le(keys, delivered_key(artifact::entry_of("", status), kind), delivered_key_bytes);
}

}  // namespace

std::string program_of(const JobSpec& spec) {
  // The interpreter and its options say nothing about the program.
  auto first = std::ranges::find_if(spec.command, [](const std::string& word) {
    return word == "-m" || (!word.starts_with('-') && word.contains('.') &&
                            has_word("py sh R jl js rb pl lua", word.substr(word.rfind('.') + 1)));
  });
  if (first == spec.command.end()) first = spec.command.begin();
  std::string program;
  for (const std::string& word : std::ranges::subrange(first, spec.command.end())) {
    if ((word.starts_with('-') && word != "-m") || word.contains('=') ||
        word.find('}', word.find('{')) != word.npos)
      break;
    program += (program.empty() ? "" : " ") + word.substr(word.starts_with("./") ? 2 : 0);
  }
  return program;
}

void record_delivered(const std::string& target, const std::vector<artifact::Entry>& files,
                      bool are_unfinished, const std::string& program) {
  const std::vector<std::string> kinds = {are_unfinished ? "-" : "", "P" + program};
  std::string keys;
  for (const artifact::Entry& file : files) {
    add_delivered_keys(keys, target + "/" + file.path, kinds);
    if (are_unfinished) add_delivered_keys(keys, target + "/" + file.path, {"C" + file.path});
  }
  append_delivered_keys(keys);
}

void record_task_directories(const std::vector<std::string>& paths) {
  std::string keys;
  for (const std::string& path : paths)
    if (const auto key = task_directory_key(path)) append_le(keys, *key, delivered_key_bytes);
  append_delivered_keys(keys);
}

void record_users_data(const std::vector<std::string>& paths) {
  std::string keys;
  for (const std::string& path : paths) add_delivered_keys(keys, path, {"U"});
  append_delivered_keys(keys);
}

bool DeliveredFiles::is_task_directory(const std::string& absolute_path) {
  const std::optional<std::uint64_t> key = task_directory_key(absolute_path);
  return key && has_key(*key);
}

bool DeliveredFiles::has(const artifact::Entry& file, const std::string& kind) {
  return has_key(delivered_key(file, kind));
}

bool DeliveredFiles::has_key(std::uint64_t key) {
  if (!keys_) keys_ = read_delivered_keys();
  return std::ranges::binary_search(*keys_, key);
}

}  // namespace gpl::client
