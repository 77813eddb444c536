#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gpl/attempt/attempt_folder.h"
#include "gpl/core/attempt.h"
#include "gpl/core/result.h"
#include "gpl/posix/fd.h"

namespace gpl::attempt {

/// All attempts of a keeper. To make a file, and to remove one, can take ext4 half a millisecond
/// where many were removed in the last minutes: so folders that are of no use any more are used
/// again, and one is made ahead.
class AttemptFolders {
 public:
  /// Makes STATE/attempts with its parents, mode 0700, when missing.
  static Result<AttemptFolders> open(const std::string& state_folder);

  /// A new, locked folder with an empty `work`. What an attempt of that
  /// name has left is moved out of the way (see `leftovers`).
  Result<AttemptFolder> make(const Fence& attempt);
  Result<AttemptFolder> open_existing(const Fence& attempt) const;
  /// In order.
  Result<std::vector<Fence>> list() const;
  /// Moves it out of the way, to be removed: returns its name in `descriptor()` now, "" when there
  /// is no such attempt.
  Result<std::string> discard(const Fence& attempt) const;
  /// Names in `descriptor()` of what was discarded and is still there.
  std::vector<std::string> leftovers() const;
  /// Whether what was discarded is kept for a later attempt: it is as a new one would be.
  bool use_again(const std::string& discarded);
  /// That of an attempt that has left nothing in it, for a later one. It keeps its name until one
  /// takes it, or `put_aside`.
  void take_back(AttemptFolder folder) { returned_.push_back(std::move(folder)); }
  /// Makes spare ones of these. Returns those that stay as they are.
  std::vector<AttemptFolder> put_aside();
  /// Those that came with folders for later attempts: the caller removes them.
  std::vector<std::string> take_temp_folders();
  /// Makes a folder for a later attempt, unless there is one.
  void make_ahead();
  /// A folder as `make` returns, of no attempt. Nothing when none can be made.
  std::optional<AttemptFolder> take_spare();
  /// The same under a new name that is not among the `leftovers`, because it will hold jobs' files.
  std::optional<AttemptFolder> take_for_interpreter();
  void put_spare(AttemptFolder folder) { spares_.push_back(std::move(folder)); }

  /// An unused name that is among the `leftovers`.
  std::string next_discarded(const std::string& name) const;
  std::string path_of(const std::string& name) const { return path_ + "/" + name; }
  int descriptor() const { return folder_.get(); }

 private:
  AttemptFolders(std::string path, posix::Fd folder)
      : path_(std::move(path)), folder_(std::move(folder)) {}

  /// Fails where something with content has the name.
  Result<AttemptFolder> make_at(const std::string& name);
  bool rename(AttemptFolder& folder, const std::string& name) const;

  std::string path_;
  posix::Fd folder_;
  std::uint64_t last_spare_ = 0;
  std::vector<AttemptFolder> returned_;
  std::vector<AttemptFolder> spares_;  ///< under names of what is discarded
};

}  // namespace gpl::attempt
