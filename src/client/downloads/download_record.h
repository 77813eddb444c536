#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/downloads/wanted_file.h"
#include "gpl/artifact/delivery.h"
#include "gpl/posix/file.h"

namespace gpl::client {

/// The directory of all records of downloads, or "" if there is no state directory.
std::string download_records();
/// Creates and locks it. The wait is bounded, because the holder may be a suspended process.
Result<posix::Fd> lock_download_records();

/// Remembers which job and attempt the files below one directory came from. The record is in the
/// state directory. An entry counts only while its file is as the download left it.
class DownloadRecord {
 public:
  struct Origin {
    JobId job;
    Fence attempt;
    std::int64_t job_mtime_ns = 0;
    std::int64_t local_mtime_ns = 0;
    std::uint64_t size_bytes = 0;
  };

  explicit DownloadRecord(std::string target);

  std::optional<Origin> origin_of(const std::string& path) const;
  /// Whether the local file is a later version of the listed one, from the same task.
  bool has_newer(JobId job, const WantedFile& file, const artifact::Sparing& sparing) const;
  /// Gives a second name to each local file that an older version in `arrived` is about to replace.
  /// Returns a notice for the user, or "" if there is no such file.
  Result<std::string> set_newer_aside(JobId job, const std::vector<WantedFile>& files,
                                      const std::vector<artifact::Entry>& arrived,
                                      const artifact::Sparing& sparing) const;
  /// Records files that have just been downloaded.
  Status add(JobId job, const std::vector<WantedFile>& files);

 private:
  void load();

  std::string target_;
  std::string name_;
  std::map<std::string, Origin> origins_;
};

}  // namespace gpl::client
