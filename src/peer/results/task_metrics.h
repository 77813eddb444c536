#pragma once

#include <functional>
#include <map>

#include "gpl/core/result.h"
#include "gpl/wire/client_message.h"
#include "peer/results/loose_files.h"
#include "peer/results/result_merge.h"
#include "peer/results/result_reader.h"

/// Finds the metrics files of each task. Every holder parses its own versions, and `merge_results`
/// then selects those that `gpl get` would download.
namespace gpl::peer {

/// Reports this peer's matching files of each task, and the listing that selection needs.
/// Reads on the pool. `done` is dropped with `guard`.
void read_own_metrics(const LooseFileSources& sources, ResultReader& reader,
                      const wire::AskTasks& request, const Ticket& guard,
                      const std::function<void(Result<wire::TaskReport>)>& done);

/// Moves the metrics from the holders' reports to `rows`. A task whose file may be with a peer that
/// did not report gets a problem.
void select_metrics(const ResultQuery& query, const wire::AskTasks& request,
                    std::map<PeerId, wire::TaskReport>& reports,
                    std::map<TaskId, wire::TaskRow>& rows);

}  // namespace gpl::peer
