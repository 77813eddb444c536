#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gpl/artifact/entry.h"
#include "gpl/core/job_spec.h"

namespace gpl::client {

/// The command's words from its script or `-m MODULE` on, up to an option, setting or placeholder.
std::string program_of(const JobSpec& spec);

/// Remembers that a job of `program` has delivered these files, which are relative to `target`. The
/// record has room for the last two million, and is not synced: without it, files count as the
/// user's own.
void record_delivered(const std::string& target, const std::vector<artifact::Entry>& files,
                      bool are_unfinished = false, const std::string& program = {});

/// Remembers that a download has created each of these directories for the results of one task.
void record_task_directories(const std::vector<std::string>& paths);

/// Remembers that these delivered files are a job's versions of the user's own.
void record_users_data(const std::vector<std::string>& paths);

/// The recorded files that have not changed since. The first query reads the record.
class DeliveredFiles {
 public:
  bool contains(const artifact::Entry& file) { return has(file, "") || has(file, "-"); }
  /// Whether it, or the file of which it is a copy, came from an array task that had not succeeded.
  bool is_unfinished(const artifact::Entry& file) {
    return (has(file, "-") || has(file, "C" + file.path)) && !has(file, "");
  }
  bool has_users_data(const artifact::Entry& file) { return has(file, "U"); }
  /// Whether a job of this program delivered it. See `program_of`.
  bool is_from(const artifact::Entry& file, const std::string& program) {
    return has(file, "P" + program);
  }
  /// Whether a download created the directory for one task's results, such as `0_lr=0.1` or `12.3`.
  bool is_task_directory(const std::string& absolute_path);

 private:
  bool has(const artifact::Entry& file, const std::string& kind);
  bool has_key(std::uint64_t key);

  std::optional<std::vector<std::uint64_t>> keys_;
};

}  // namespace gpl::client
