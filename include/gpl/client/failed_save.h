#pragma once

#include <string>

#include "gpl/client/session.h"
#include "gpl/core/text.h"
#include "gpl/wire/status_message.h"

namespace gpl::client {

/// The last checkpoint is saved after the job's output has ended, so the client reports a failure.
/// Requires a summary with details.
inline void warn_of_failed_save(const wire::JobSummary& job, const Voice& voice) {
  if (!job.save_failure->empty())
    voice.complain("warning: the last checkpoint of " + name_of_job(job.id) +
                   " was not saved: " + printable(*job.save_failure));
}

}  // namespace gpl::client
