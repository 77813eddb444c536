#pragma once

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "gpl/posix/fd.h"
#include "gpl/posix/loop.h"

namespace gpl::attempt {

class JobNamespace;

/// Collects evidence that SIGKILL has ended a process of an attempt. A wrapper such as torchrun or
/// a shell script reports that as an ordinary failure. Used on the loop's thread.
class HiddenKills {
 public:
  /// `doubt` is told when the checkpoint's files start or cease to be suspect.
  HiddenKills(posix::Loop& loop, std::function<void(bool)> doubt);

  /// For an isolated attempt, whose directory has the path `work` in `space`.
  void search_in(std::shared_ptr<JobNamespace> space, std::string work);
  /// Remembers the processes that are writing `path` in the directory `work`. It searches at most
  /// once a second.
  void note_write(int work, const std::string& path);
  void note_close(const std::string& path, const std::function<bool()>& is_log);
  void note_rename() { written_at_ = loop_.now(); }
  /// When a writer other than `command` was killed. Where the kernel does not report the cause, a
  /// death with a file half written counts. `is_reported`: there is other evidence of a kill.
  std::optional<Moment> killed_at(pid_t command, bool is_reported);
  /// Whether the kernel has killed any process for lack of memory in the last 10 to 20 seconds.
  bool has_seen_oom_kill() const;

 private:
  struct Writer {
    posix::Fd exit;
    Moment seen_at;
    std::map<std::string, Moment> open_files = {};  ///< with the time at which each was first seen
    std::optional<Moment> died_at = {};
    bool died_writing = false;
  };

  void sample_oom_kills();
  void check_writers();

  posix::Loop& loop_;
  std::shared_ptr<JobNamespace> space_;
  std::string work_path_;
  std::function<void(bool)> doubt_;
  std::map<pid_t, Writer> writers_;
  Moment written_at_;
  bool is_in_doubt_ = false;
  bool exits_with_open_files_ = false;  ///< a writer has done so, and the job went on
  posix::Timer next_check_;
  Moment next_search_;
  std::uint64_t oom_kills_ = 0;          ///< at the last sample
  std::uint64_t earlier_oom_kills_ = 0;  ///< at the one before
  posix::Timer next_sample_;
};

/// Whether `output` has a line with which a shell, make, Python or a launcher reports a SIGKILL.
bool reports_sigkill(std::string_view output);

}  // namespace gpl::attempt
