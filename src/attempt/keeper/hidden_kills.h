#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <memory>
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
  explicit HiddenKills(posix::Loop& loop);

  /// For an isolated attempt, whose directory has the path `work` in `space`.
  void search_in(std::shared_ptr<JobNamespace> space, std::string work);
  /// Remembers the processes that are writing `path` in the directory `work`. It searches at most
  /// once a second.
  void note_write(int work, const std::string& path);
  /// True if a remembered writer died of SIGKILL, or if the kernel has killed any process for lack
  /// of memory in the last 10 to 20 seconds.
  bool has_seen_kill() const;

 private:
  void sample_oom_kills();

  posix::Loop& loop_;
  std::shared_ptr<JobNamespace> space_;
  std::string work_path_;
  std::map<pid_t, posix::Fd> writers_;
  Moment next_search_;
  std::uint64_t oom_kills_ = 0;          ///< at the last sample
  std::uint64_t earlier_oom_kills_ = 0;  ///< at the one before
  posix::Timer next_sample_;
};

/// Whether `output` has a line with which a shell, make, Python or a launcher reports a SIGKILL.
bool reports_sigkill(std::string_view output);

}  // namespace gpl::attempt
