#pragma once

#include <set>

#include "peer/clients/handler_contexts.h"

namespace gpl::peer {

/// Writes the subject's JSON to the standard input of each --notify job on this peer, in place of a
/// client. The keeper ignores repeated input. The context must outlive it.
class NotificationInput {
 public:
  explicit NotificationInput(const NotificationContext& context);

 private:
  void poll();
  void send(const Fence& attempt, JobId subject, const JobHistory::Descriptions& whole);

  const NotificationContext& context_;
  std::set<Fence> sent_;
  posix::Timer next_poll_;
  Ticket ticket_;
};

}  // namespace gpl::peer
