#include "client/local/run_manifest.h"

#include <cstdint>
#include <vector>

#include "gpl/artifact/entry.h"
#include "gpl/artifact/file_hashes.h"
#include "gpl/artifact/sync_batch.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/posix/record.h"

namespace gpl::client {
namespace {

constexpr std::size_t max_run_manifest_bytes = std::size_t{1} << 30U;

}  // namespace

Status write_run_manifest(const attempt::AttemptFolder& run) {
  const Result<std::vector<artifact::Entry>> files = run.files();
  if (!files.ok()) return files.error();
  const auto contents = artifact::hash_files(run.files_path(), files.value(), true);
  if (!contents.ok()) return contents.error();
  artifact::SyncBatch batch;
  std::map<std::string, RecordedFile> recorded;
  for (std::size_t i = 0; i < files.value().size(); ++i) {
    const artifact::Entry& file = files.value()[i];
    const bool is_link = file.type == artifact::EntryType::symlink;
    if (is_link)
      batch.add_name(run.files_path(), file.path);
    else
      batch.add_file(run.files_path(), file.path);
    recorded[file.path] = {file.type, file.size_bytes, contents.value()[i]};
  }
  if (Status synced = batch.sync(); !synced.ok()) return synced;
  return write_run_manifest(run, recorded);
}

Status write_run_manifest(const attempt::AttemptFolder& run,
                          const std::map<std::string, RecordedFile>& files) {
  posix::Record record;
  for (const auto& [path, file] : files) {
    const bool is_link = file.type == artifact::EntryType::symlink;
    record.add("path", path);
    record.add("size", is_link ? -1 : static_cast<std::int64_t>(file.size_bytes));
    record.add("content", hex_of_bytes(file.content));
  }
  record.add("count", std::to_string(files.size()));
  return posix::replace_file_at(run.descriptor(), run_manifest_name, record.encode());
}

Result<std::map<std::string, RecordedFile>> read_run_manifest(const attempt::AttemptFolder& run) {
  const Result<std::string> bytes =
      posix::read_file_at(run.descriptor(), run_manifest_name, max_run_manifest_bytes);
  if (!bytes.ok()) return bytes.error();
  const Error damaged{Code::invalid, run.path() + "/" + run_manifest_name + " is damaged"};
  const Result<posix::Record> record = posix::Record::decode(bytes.value());
  if (!record.ok()) return damaged;
  const std::vector<std::string> paths = record.value().all("path");
  const std::vector<std::string> sizes = record.value().all("size");
  const std::vector<std::string> contents = record.value().all("content");
  if (record.value().get("count") != std::to_string(paths.size()) || sizes.size() != paths.size() ||
      contents.size() != paths.size())
    return damaged;
  std::map<std::string, RecordedFile> files;
  for (std::size_t i = 0; i < paths.size(); ++i) {
    const auto size = number_in<std::uint64_t>(sizes[i]);
    if (!size && sizes[i] != "-1") return damaged;
    files[paths[i]] = {size ? artifact::EntryType::file : artifact::EntryType::symlink,
                       size.value_or(0), bytes_in_hex(contents[i])};
  }
  return files;
}

}  // namespace gpl::client
