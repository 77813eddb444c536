#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gpl/artifact/delivery.h"
#include "gpl/client/delivered_files.h"
#include "gpl/client/fetch.h"

namespace gpl::client {

/// Recognizes the local files that a job's download may replace: earlier downloads, and files that
/// the job received. A file is unknown if the records that identify it are lost or unreachable.
class KnownFiles {
 public:
  /// `files` must outlive the object.
  explicit KnownFiles(JobFiles& files) : files_(&files) {}

  /// Sets Sparing::is_known, which refers to this object.
  void apply_to(artifact::Sparing& sparing);
  /// Call this after the download. The job's version of a user's file may hold the only copy of
  /// the user's data, so only a job that receives it may replace it again.
  void record_edited() const { record_users_data(received_); }

 private:
  bool contains(const std::string& directory, const artifact::Entry& local);
  bool is_in_source(const std::string& directory, const artifact::Entry& local);
  void list_source();

  JobFiles* files_ = nullptr;
  DeliveredFiles delivered_;
  std::optional<std::multimap<std::string, std::string>> source_;  ///< hashes, by name and size
  std::vector<std::string> received_;                              ///< local paths
};

}  // namespace gpl::client
