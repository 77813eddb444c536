#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gpl/attempt/attempt_folder.h"
#include "gpl/attempt/attempt_run.h"
#include "gpl/attempt/saves.h"
#include "gpl/core/time.h"

namespace gpl::attempt {

/// The files of a checkpoint directory that were written under their final names, and when. It
/// decides which of them belong to a save that was cut short. It does no I/O.
class SaveHistory {
 public:
  /// `root` is the checkpoint directory. All paths are relative to the job's directory.
  explicit SaveHistory(std::string root) : root_(std::move(root)) {}

  void modified(const std::string& path, Moment now);
  void closed(const std::string& path, Moment now);
  /// The file was already in a new directory when the watch on that began.
  void found(const std::string& path, Moment now);
  /// A rename also completes the closed files beside and below it, as a pointer to the latest does.
  void renamed_to(const std::string& path, Moment now);
  void removed(const std::string& path);

  std::size_t size() const { return files_.size(); }
  /// Whether the file stayed open while another one was renamed into place, or written twice.
  bool has_outlasted_save(const std::string& path) const;
  InterruptedSave unfinished_files(const Interruption& interruption,
                                   const std::function<bool(const std::string&)>& is_log) const;

 private:
  struct File {
    Moment began_at;
    std::optional<Moment> closed_at;
    bool was_seen = true;  ///< otherwise it may have been renamed into place
    bool has_outlasted_save = false;
  };

  std::string root_;
  Moment saved_at_;  ///< see `has_outlasted_save`
  std::map<std::string, File> files_;
};

}  // namespace gpl::attempt
