#pragma once

#include <sys/types.h>

#include <string>
#include <utility>
#include <vector>

#include "gpl/attempt/guard_runner.h"
#include "gpl/core/result.h"
#include "gpl/posix/fd.h"

namespace gpl::attempt {

/// An attempt's private TMPDIR, mode 0700, in the caller's own TMPDIR or /tmp: not in the state
/// folder, whose path is too long for the sockets that programs make in it (sun_path, unix(7)).
class TempFolder {
 public:
  /// A path for `make_at`, which nobody has: to be written down before it is made, so that whoever
  /// finds the note can remove it whatever happens in between.
  static std::string plan();
  /// Code::busy when something is there already.
  static Result<TempFolder> make_at(const std::string& path);
  TempFolder(TempFolder&& other) noexcept : path_(std::move(other.path_)) { other.path_.clear(); }
  TempFolder& operator=(TempFolder&&) = delete;
  ~TempFolder() { (void)remove(path_); }

  const std::string& path() const { return path_; }
  /// Gives the folder up to the caller, who removes it.
  std::string release() { return std::exchange(path_, {}); }
  /// Removes such a folder with all that is in it, if `path` can be one. No error when it is gone.
  static Status remove(const std::string& path);

 private:
  explicit TempFolder(std::string path) : path_(std::move(path)) {}
  std::string path_;
};

/// Removes trees in a forked process, one after the other, since a large one takes its time. What
/// is empty goes at once.
class BackgroundRemoval {
 public:
  explicit BackgroundRemoval(GuardFamily& family) : family_(family) {}

  /// `name` in the open folder `at`.
  void remove_tree(int at, std::string name) { trees_.push_back({at, std::move(name)}); }
  /// See TempFolder::remove.
  void remove_temp_folder(std::string path);
  /// Removes those that are empty. False: others wait, and what names them has to stay until their
  /// turn, which comes before that of any tree.
  bool remove_empty_temp_folders();

  /// Begins with what is to be removed, unless it is still at what came before.
  void step();
  /// Like `step`, but does not wait for an earlier removal. Call it before this process exits.
  void start_remaining();
  bool is_busy() const {
    return !trees_.empty() || !temp_folders_.empty() || family_.has(at_work_);
  }
  GuardFamily& family() const { return family_; }

 private:
  struct Tree {
    int at = -1;
    std::string name;
  };
  [[noreturn]] void remove_all() const;

  GuardFamily& family_;
  std::vector<Tree> trees_;
  std::vector<std::string> temp_folders_;
  GuardFamily::Child at_work_;
};

/// Takes the shared lock that makes systemd-tmpfiles skip a directory and everything below it. The
/// descriptor is invalid if that fails.
posix::Fd protect_from_cleaning(const std::string& path);

}  // namespace gpl::attempt
