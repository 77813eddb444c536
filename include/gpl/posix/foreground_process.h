#pragma once

#include <sys/types.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/spawn.h"

namespace gpl::posix {

/// A child in the caller's process group, so that it can prompt on the terminal. Ctrl-C, Ctrl-\ and
/// Ctrl-Z do not affect it. It is terminated with this object, or when the calling thread ends.
class ForegroundProcess {
 public:
  /// Code::not_found if the program is not on PATH.
  static Result<std::unique_ptr<ForegroundProcess>> start(std::vector<std::string> arguments,
                                                          const Stdio& stdio);
  ForegroundProcess(const ForegroundProcess&) = delete;
  ForegroundProcess& operator=(const ForegroundProcess&) = delete;
  ~ForegroundProcess();

  /// Returns the exit code as a shell reports it, or nothing if the process outlasts `timeout`.
  std::optional<int> wait_for(Duration timeout);
  int wait();

 private:
  explicit ForegroundProcess(pid_t pid) : pid_(pid) {}
  void reap(int options);

  pid_t pid_;
  std::optional<int> exit_code_;
};

/// An unnamed file for a child's input or output, positioned at its start.
Result<Fd> make_stream_file(std::string_view content = {});
/// Returns up to the last 64 KiB of such a file, without moving its position.
std::string read_stream_file(const Fd& file);

}  // namespace gpl::posix
