#pragma once

#include <string>

#include "gpl/core/attempt.h"
#include "gpl/posix/fd.h"

/// How a batch script requeues itself. It writes to a FIFO of its guard, so it needs neither
/// credentials nor a running peer, and the request outlives its sender.
namespace gpl::attempt {

/// Holds the path of the FIFO, or else the reason why the job has none.
inline constexpr const char* requeue_variable = "GPL_REQUEUE";

/// The job's end. `channel` is the value of `requeue_variable`.
Status send_requeue_request(const std::string& channel, RequeueRequest request);

/// The guard's end.
class RequeueChannel {
 public:
  /// Does nothing if `path` is empty. After a failure, the job's requests fail with an error.
  void open(const std::string& path);
  void close();
  /// For poll(2). Negative once there is nothing to wait for.
  int descriptor() const { return has_request_ ? -1 : fifo_.get(); }
  /// Returns the first request, once. Never blocks.
  RequeueRequest take();

 private:
  std::string path_;
  posix::Fd fifo_;
  bool has_request_ = false;
};

}  // namespace gpl::attempt
