#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "gpl/posix/change_watch.h"
#include "gpl/posix/fd.h"

namespace gpl::attempt {

class Placeholders;

/// Whether anything in a folder is changed: every file and folder in it is watched (inotify), since
/// to look at all of them again takes longer than most commands. It may be moved as a whole.
class CopyWatch {
 public:
  /// Nothing where the system has no more of them.
  static std::unique_ptr<CopyWatch> begin(const std::string& folder);

  enum class Progress { goes_on, watched, failed };
  /// Looks into one more folder. Nothing may be changed before all is watched.
  Progress go_on();

  /// Requires that all is watched.
  bool is_untouched() const;

  std::shared_ptr<Placeholders> placeholders;  ///< in the folder; they move with it

 private:
  CopyWatch(posix::ChangeWatch events, posix::Fd root)
      : events_(std::move(events)), root_(std::move(root)) {}

  /// False: not all of it can be watched.
  bool look_into(const std::string& below);

  posix::ChangeWatch events_;
  posix::Fd root_;
  std::vector<std::string> folders_{""};  ///< below the root, to be looked into
  std::size_t watched_ = 0;
  bool failed_ = false;  ///< for good: what happened since is not known
};

}  // namespace gpl::attempt
