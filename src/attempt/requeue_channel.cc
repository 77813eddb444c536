#include "gpl/attempt/requeue_channel.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "gpl/posix/error.h"

namespace gpl::attempt {

Status send_requeue_request(const std::string& channel, RequeueRequest request) {
  if (!channel.starts_with('/'))
    return Error{Code::invalid, "this job cannot be requeued: " + channel};
  const posix::Fd fifo(::open(channel.c_str(), O_WRONLY | O_NONBLOCK | O_CLOEXEC));
  if (fifo.valid() && ::write(fifo.get(), &request, sizeof request) > 0) return success();
  return posix::io_error("cannot request a requeue through " + channel);
}

void RequeueChannel::open(const std::string& path) {
  if (path.empty() || ::mkfifo(path.c_str(), 0600) != 0) return;
  path_ = path;
  // As a writer too, the guard never sees an end of file.
  fifo_ = posix::Fd(::open(path.c_str(), O_RDWR | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC));
}

void RequeueChannel::close() {
  if (!path_.empty()) ::unlink(path_.c_str());
  *this = {};
}

RequeueRequest RequeueChannel::take() {
  RequeueRequest request = RequeueRequest::none;
  if (descriptor() < 0 || ::read(fifo_.get(), &request, sizeof request) <= 0)
    return RequeueRequest::none;
  has_request_ = true;
  return request == RequeueRequest::requeue_and_hold ? request : RequeueRequest::requeue;
}

}  // namespace gpl::attempt
