#pragma once

#include <string>
#include <vector>

#include "gpl/client/session.h"
#include "gpl/client/voice.h"
#include "gpl/core/attempt.h"

/// What a failed job lacked.
namespace gpl::client {

/// Names the credentials, packages or paths that may explain the failure of a job.
void say_left_behind(Session& session, JobId job, const Voice& voice);

/// If a withheld path has stopped the job and the user is at a terminal, asks what to do, records
/// the answer in .gplignore, and replaces this process with the same command. Otherwise it returns.
/// `source` is the current directory.
void offer_to_start_again(const Outcome& outcome, const std::string& source, const Voice& voice);

}  // namespace gpl::client
