#pragma once

#include <functional>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/wire/client_message.h"
#include "peer/pool.h"

/// The files of a job that are on this peer and not among its Results: in the folders of attempts
/// that still run, and in checkpoints. Nothing is remembered of them; the pool looks.
namespace gpl::peer {

struct Parts;

/// Told at once where there can be none.
void list_loose_files(Parts& parts, JobId job, const Ticket& asker,
                      std::function<void(Result<std::vector<wire::ResultFile>>)> told);

/// The newest of that name, be it among the Results; also the lines of the job's tasks.
/// Code::not_found, io.
void read_job_file(Parts& parts, const wire::FetchFile& asked, const Ticket& asker,
                   std::function<void(Result<wire::FilePiece>)> told);

}  // namespace gpl::peer
