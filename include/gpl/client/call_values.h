#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gpl/artifact/chunk.h"
#include "gpl/client/session.h"
#include "gpl/client/voice.h"
#include "gpl/core/job.h"

namespace gpl::client {

/// Places the large arguments of one program's calls, and releases their stored results. The
/// methods that return a result must be called outside of the session's loop.
class CallValues {
 public:
  /// `own_peer` is the ID of this user's peer on this machine, if there is one. `session` and
  /// `voice` must outlive the object.
  CallValues(Session& session, std::optional<PeerId> own_peer, const Voice& voice)
      : session_(session), own_peer_(own_peer), voice_(voice) {}

  /// Restricts the job to this machine if it can read `files` where they are, they are large, and
  /// no other machine would run it sooner. Returns whether it did.
  bool keep_local(const std::vector<std::string>& files, bool is_single_task, Requirement& needs);

  /// Uploads the contents of `directory`, which may be "", and `files` as one tree. A path in
  /// `files` must never get other content, because it is hashed only once.
  Result<DataSet> upload(const std::string& directory, const std::vector<std::string>& files,
                         const Requirement& needs);

  /// Notes that a job has left its return value on its worker, as the output file `value_path`.
  void add_stored(JobId job) { stored_.insert(job); }
  /// Lets the cluster delete it, in the background.
  void release(JobId job);
  /// Releases all stored values, and waits a few seconds for the responses.
  void release_all();

  static constexpr const char* value_path = ".gpl/values/result";

 private:
  bool can_peer_read(const std::string& file) const;

  Session& session_;
  std::optional<PeerId> own_peer_;
  const Voice& voice_;
  std::map<std::string, std::vector<artifact::Digest>> hashes_;  ///< by path
  std::set<JobId> stored_;
  std::map<JobId, Asked> releases_;
};

/// Whether a job has left no files other than return values.
bool has_only_values(const wire::Results& results);

}  // namespace gpl::client
