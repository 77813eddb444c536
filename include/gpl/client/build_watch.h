#pragma once

#include <string>

#include "gpl/client/session.h"
#include "gpl/client/voice.h"

namespace gpl::client {

/// Prints the output of the builds of a job's locked environment, one build at a time, until the
/// job runs. The session and the voice must outlive it.
class BuildWatch {
 public:
  BuildWatch(Session& session, JobId job, const Voice& voice);

 private:
  void poll_later();
  void on_summary(const wire::JobSummary& job);
  void on_output(const wire::Output& output);

  Session& session_;
  JobId job_;
  const Voice& voice_;
  Duration pause_ = milliseconds(50);
  wire::Follow follow_;
  std::string partial_line_;
  posix::Timer due_;
  Asked summary_;
  Asked output_;
};

}  // namespace gpl::client
