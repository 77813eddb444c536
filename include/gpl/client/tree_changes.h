#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "gpl/artifact/delivery.h"
#include "gpl/client/fetch.h"
#include "gpl/client/voice.h"

namespace gpl::client {

/// Applies the parts of a job's result that are not files: its deletions and its new directories.
/// The listing must have been requested with AskResults::with_changes, and outlive the object.
class TreeChanges {
 public:
  /// Whether a path of the job, in the relative form, is part of the download.
  using Selects = std::function<bool(const std::string&)>;

  /// With `deletes`, `target` must be the submitted directory. Only a file that is unchanged since
  /// the submission is deleted, and only if the job's source has it or gpl delivered it.
  TreeChanges(JobFiles& files, std::string target, artifact::Sparing sparing, Selects selects,
              bool deletes);

  /// Before the download: deletes each file that the job replaced by a directory, and the reverse.
  /// Creates the private directories, so that other users never see their files.
  void make_way(const std::vector<artifact::Entry>& wanted);
  /// After a download that has written `done`. Unless it `is_whole`, nothing is deleted, because a
  /// renamed file may still be missing. Returns false after an error, which it prints.
  bool finish(const std::vector<artifact::Entry>& done, bool is_whole, const Voice& voice);

  /// How many paths were deleted, or are directories that the download selects.
  std::size_t count() const { return count_; }

 private:
  struct Deletion;
  void remove(const std::vector<artifact::Entry>& paths, bool are_obstacles);
  void remove_below(Deletion& deletion, const std::string& path);
  /// Returns the job's new directories that are selected or hold one of `files`, parents first.
  std::vector<artifact::Entry> directories_for(const std::vector<artifact::Entry>& files) const;
  void make_private_directories(const std::vector<artifact::Entry>& files);
  void make_directories(const std::vector<artifact::Entry>& done);

  JobFiles& files_;
  std::string target_;
  artifact::Sparing sparing_;
  Selects selects_;
  bool deletes_;
  std::size_t count_ = 0;
  std::vector<std::string> kept_;  ///< local files that the job's deletions do not reach
  std::vector<std::string> errors_;
};

}  // namespace gpl::client
