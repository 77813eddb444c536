#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

namespace gpl::posix {

/// Detects changes to files and to the entries of directories. A change is visible as soon as the
/// system call that made it has returned. Changes by other machines may be missed, and so may
/// writes through a mapping that is still open.
class ChangeWatch {
 public:
  /// Returns nothing at the system's limit.
  static std::optional<ChangeWatch> create();
  /// Linux has inotify. Elsewhere, `has_changed` compares the status of every path, and a file
  /// that was changed just before it was added counts as changed.
  static bool uses_kernel_events();

  /// Does not follow a final symbolic link. Returns false, with errno set, if it fails.
  bool add(const std::string& path);
  /// `directory` must stay open.
  bool add_at(int directory, const std::string& path);
  bool has_changed() const;
  /// Forgets the changes so far. The paths must then be added again.
  void reset();

 private:
  struct State;
  explicit ChangeWatch(std::shared_ptr<State> state) : state_(std::move(state)) {}

  std::shared_ptr<State> state_;
};

}  // namespace gpl::posix
