#pragma once

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "gpl/artifact/delivery.h"
#include "gpl/artifact/entry.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/posix/fd.h"

namespace gpl::client {

/// A hidden directory inside a download's target. Files are written and synced there, and then
/// renamed into place. It is removed with the object, unless it is kept for a later download.
class Landing {
 public:
  /// Takes over the directory that an interrupted download of `job` left, or creates one. Anything
  /// in it but the regular files `paths` is removed.
  static Result<Landing> open(const std::string& target, JobId job,
                              const std::set<std::string>& paths,
                              const artifact::LinkRules& links = {});

  Landing(Landing&&) noexcept = default;
  Landing& operator=(Landing&&) = delete;
  ~Landing();

  const std::string& path() const { return path_; }
  bool is_resumed() const { return is_resumed_; }

  /// Syncs the entries, moves them into the target and syncs their names. Other files stay here.
  Result<artifact::Delivered> deliver(const std::vector<artifact::Entry>& entries,
                                      const artifact::Sparing& sparing) const;

  /// Keeps the directory if it holds enough data to be worth resuming from, and returns whether it
  /// does.
  bool keep_for_resuming();

 private:
  Landing(std::string target, std::string path, posix::Fd directory, std::set<std::string> paths)
      : target_(std::move(target)),
        path_(std::move(path)),
        directory_(std::move(directory)),
        paths_(std::move(paths)) {}

  std::set<std::string> move_new_directories(const std::vector<artifact::Entry>& entries) const;

  std::string target_;
  std::string path_;
  posix::Fd directory_;  ///< locked, if it has the job's name
  std::set<std::string> paths_;
  bool has_job_name_ = false;  ///< otherwise a later download cannot find it
  bool is_resumed_ = false;
  bool is_kept_ = false;
};

}  // namespace gpl::client
