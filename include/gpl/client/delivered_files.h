#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gpl/artifact/entry.h"

namespace gpl::client {

/// Remembers that a job has delivered these files, which are relative to `target`. The record has
/// room for the last two million, and is not synced: without it, files count as the user's own.
void record_delivered(const std::string& target, const std::vector<artifact::Entry>& files,
                      bool are_unfinished = false);

/// Remembers that these delivered files are a job's versions of the user's own.
void record_users_data(const std::vector<std::string>& paths);

/// The recorded files that have not changed since. The first query reads the record.
class DeliveredFiles {
 public:
  bool contains(const artifact::Entry& file) { return has(file, "") || has(file, "-"); }
  /// Whether it came from an array task that had not succeeded.
  bool is_unfinished(const artifact::Entry& file) { return has(file, "-") && !has(file, ""); }
  bool has_users_data(const artifact::Entry& file) { return has(file, "U"); }

 private:
  bool has(const artifact::Entry& file, const std::string& kind);

  std::optional<std::vector<std::uint64_t>> keys_;
};

}  // namespace gpl::client
