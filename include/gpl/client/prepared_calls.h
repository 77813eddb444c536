#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "gpl/client/submission.h"
#include "gpl/posix/change_watch.h"

namespace gpl::client {

/// Prepares the jobs of function calls: it selects their Python environment and uploads their
/// files. Calls in quick succession share that work for as long as no file changes. Used outside of
/// the session's loop.
class PreparedCalls {
 public:
  /// Its `job` is complete, except for its shape, the calls and their arguments.
  using Prepared = std::shared_ptr<const SubmissionRequest>;
  using MakeRequest = std::function<Result<SubmissionRequest>()>;

  /// Both must outlive it.
  PreparedCalls(Session& session, const Voice& voice) : session_(session), voice_(voice) {}

  /// Returns a job with the files as they are now. `key` identifies the result of `make_request`,
  /// which is called only if there is nothing to reuse.
  Result<Prepared> prepare(const std::string& key, const MakeRequest& make_request);

  /// Makes the next `prepare` of each key call `make_request`.
  void invalidate();

  /// Paths, and what stat(2) must still return for them.
  using StatChecks = std::vector<std::pair<std::string, artifact::FileState>>;

 private:
  struct Known {
    Prepared request;
    Requirement asked;               ///< before the choice of an environment
    std::vector<std::string> paths;  ///< a change to any of these may change the job
    Moment prepared_at;
    Moment python_expires_at;
    std::int64_t python_stamp = 0;
    StatChecks checks = {};
    bool is_watched = false;  ///< since before the files were read
  };

  void check_for_changes(Moment now);
  void watch(const std::vector<std::string>& paths, Moment now);
  void stop_watching();

  Session& session_;
  const Voice& voice_;
  std::map<std::string, Known> known_;
  std::optional<posix::ChangeWatch> watch_;
  std::set<std::string> watched_;
  bool has_watch_paid_ = false;  ///< a job was reused since the last change
  Moment watch_again_at_;
  posix::Timer watch_end_;
};

}  // namespace gpl::client
