#pragma once

#include <functional>
#include <string>

#include "gpl/client/session.h"

namespace gpl::client {

/// Reports to the cluster whether the enclosing job is waiting for one of its nested calls, and
/// polls for a deadlock while it is. A short wait causes no request.
class DeadlockWatch {
 public:
  /// `session` must outlive it. `on_deadlock` gets the reason, and must not destroy the watch.
  DeadlockWatch(Session& session, JobId call, std::function<void(const std::string&)> on_deadlock)
      : session_(session), call_(call), on_deadlock_(std::move(on_deadlock)) {}

  void set_awaited(bool is_awaited);
  /// Whether the cluster has recorded the call as awaited.
  bool is_marked() const { return is_marked_; }

 private:
  void step();
  void step_after(Duration delay);
  void on_explanation(const wire::Answer& response);

  Session& session_;
  JobId call_;
  std::function<void(const std::string&)> on_deadlock_;
  bool is_awaited_ = false;
  bool is_marked_ = false;   ///< in the cluster's state
  bool is_marking_ = false;  ///< a request to change that is in flight
  bool was_deadlocked_ = false;
  Duration interval_;
  Asked request_;
  posix::Timer timer_;
};

}  // namespace gpl::client
