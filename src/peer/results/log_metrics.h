#pragma once

#include <functional>
#include <map>

#include "gpl/core/cluster_state.h"
#include "gpl/core/result.h"
#include "gpl/wire/client_message.h"
#include "peer/results/loose_files.h"

/// The metrics of `--metrics stdout`, which come from the output of attempts.
namespace gpl::peer {

/// Reports a row for each attempt whose output this peer has. `done` is dropped with `guard`.
void read_own_log_metrics(const LooseFileSources& sources, const wire::AskTasks& request,
                          const Ticket& guard,
                          const std::function<void(Result<wire::TaskReport>)>& done);

/// Moves the metrics from the holders' reports to `rows`. Earlier attempts count if the job resumes
/// from checkpoints.
void select_log_metrics(const JobRecord& job, const wire::AskTasks& request,
                        std::map<PeerId, wire::TaskReport>& reports,
                        std::map<TaskId, wire::TaskRow>& rows);

}  // namespace gpl::peer
