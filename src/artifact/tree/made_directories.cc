#include "gpl/artifact/made_directories.h"

#include <fcntl.h>
#include <unistd.h>

#include "gpl/artifact/manifest.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/posix/record.h"

namespace gpl::artifact {
namespace {

constexpr const char* made_directories_name = "directories";

}  // namespace

Status record_made_directories(int attempt, const std::string& work, const std::string& directory,
                               const std::vector<std::string>& folders) {
  posix::Record record;
  for (const std::string& path : folders) {
    const std::string names = "/" + path + "/";
    if (names.ends_with("/__pycache__/") || names.contains("/.git/")) continue;
    const std::string placed = work + "/" + placed_path(directory, path).value_or(path);
    if (struct stat status{}; ::lstat(placed.c_str(), &status) == 0)
      record.add(
          std::to_string(posix::mtime_ns(status)) + ":" + std::to_string(status.st_mode & 0777U),
          path);
  }
  if (record.pairs().empty() || ::faccessat(attempt, made_directories_name, F_OK, 0) == 0)
    return success();
  return posix::replace_file_at(attempt, made_directories_name, record.encode());
}

std::vector<Entry> read_made_directories(int attempt) {
  const std::string bytes =
      posix::read_file_at(attempt, made_directories_name, max_manifest_bytes).value_or("");
  const posix::Record record = posix::Record::decode(bytes).value_or({});
  std::vector<Entry> directories;
  for (const auto& [key, path] : record.pairs()) {
    const std::vector<std::string_view> fields = split(key, ':');
    if (fields.empty()) continue;
    Entry& entry = directories.emplace_back();
    entry.path = path;
    entry.type = EntryType::directory;
    entry.mtime_ns = number_in<std::int64_t>(fields[0]).value_or(0);
    if (fields.size() > 1) entry.mode = number_in<std::uint32_t>(fields[1]).value_or(0);
  }
  return directories;
}

}  // namespace gpl::artifact
