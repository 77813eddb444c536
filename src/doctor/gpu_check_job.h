#pragma once

#include <sys/types.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/posix/fd.h"
#include "gpl/probe/framework_check.h"

namespace gpl::doctor {

/// A `gpl run` in a child process. Its job announces its cards and then runs one probe at a time,
/// on request, so it never opens a card that the caller has not approved. The job ends when its
/// input closes. Only the destructor blocks. The caller must ignore SIGPIPE.
class GpuCheckJob {
 public:
  /// Writes the job's script and the programs of all probes into `directory`.
  static Status write_files(const std::string& directory);
  /// `options` are those of `gpl run`.
  static Result<std::unique_ptr<GpuCheckJob>> start(const std::string& directory,
                                                    const std::vector<std::string>& options);
  GpuCheckJob(const GpuCheckJob&) = delete;
  GpuCheckJob& operator=(const GpuCheckJob&) = delete;
  /// Stops the job, and waits a limited time for it to end.
  ~GpuCheckJob();

  /// The job's $GPL_GPUS. Empty until it has started.
  std::vector<std::string> cards() const;
  void request(const probe::FrameworkProbe& probe);
  /// The response to the last request, once it is complete. A crash is reported as its `error`.
  std::optional<probe::FrameworkProbeAnswer> response() const;
  /// The end of what that probe printed before its result, such as a framework's warnings.
  std::string probe_messages() const;
  bool has_python() const;
  /// Lets an idle job end by itself, and terminates one that is queued or computing.
  void stop();

  bool has_ended();
  std::string output() const;
  /// The last message of `gpl run`.
  std::string last_message() const;

 private:
  GpuCheckJob() = default;

  pid_t pid_ = -1;  ///< -1 once the process has been reaped
  posix::Fd input_;
  posix::Fd output_;
  posix::Fd errors_;
  std::string step_;
};

}  // namespace gpl::doctor
