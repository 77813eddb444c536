#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gpl/artifact/delivery.h"
#include "gpl/client/delivered_files.h"
#include "gpl/client/session.h"
#include "gpl/core/id.h"

namespace gpl::client {

/// Recognizes the local files that a job's download may replace: earlier downloads, and files that
/// the job received. A file is unknown if the records that identify it are lost or unreachable.
class KnownFiles {
 public:
  /// Requests the listing of the job's source when it first needs it, and waits only briefly once
  /// `signal` is set. Both references must outlive the object.
  KnownFiles(JobId job, Session& session, const int& signal)
      : job_(job), session_(&session), signal_(&signal) {}

  /// Sets Sparing::is_known, which refers to this object.
  void apply_to(artifact::Sparing& sparing);
  /// Call this after the download. The job's version of a user's file may hold the only copy of
  /// the user's data, so only a job that receives it may replace it again.
  void record_edited() const { record_users_data(received_); }

 private:
  bool contains(const std::string& directory, const artifact::Entry& local);
  bool is_in_source(const std::string& directory, const artifact::Entry& local);
  void list_source();

  JobId job_;
  Session* session_ = nullptr;
  const int* signal_ = nullptr;
  DeliveredFiles delivered_;
  std::optional<std::multimap<std::string, std::string>> source_;  ///< hashes, by name and size
  std::vector<std::string> received_;                              ///< local paths
};

}  // namespace gpl::client
