#pragma once

#include <functional>
#include <set>
#include <string>

#include "peer/clients/client_context.h"

namespace gpl::peer {

/// Writes the subject's JSON to the standard input of each --notify job on this peer, in place of a
/// client. The keeper ignores repeated input. The context must outlive it.
class NotificationInput {
 public:
  using Format = std::function<std::string(const wire::JobSummary&)>;
  NotificationInput(ClientContext& context, Format format);

 private:
  void poll();
  void send(const Fence& attempt, JobId subject, const JobHistory::Descriptions& whole);

  ClientContext& context_;
  Format format_;
  std::set<Fence> sent_;
  posix::Timer next_poll_;
  Ticket ticket_;
};

}  // namespace gpl::peer
