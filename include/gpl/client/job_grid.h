#pragma once

#include <optional>

#include "gpl/client/session.h"
#include "gpl/core/grid.h"
#include "gpl/wire/client_message.h"

namespace gpl::client {

/// Downloads the rows of a large --grid-file into the job's description, for `task_values`. Does
/// nothing for other jobs. Fails if the job's input files have expired. The description is then
/// only for display: a peer does not accept it.
Status load_grid_rows(Session& session, wire::JobSummary& job);

/// Returns a job's grid for display, with its rows if they are still stored. Returns nothing if the
/// job has no grid or cannot be read.
std::optional<Grid> find_grid(Session& session, JobId job);

/// Returns the grid in the job's description, with its rows if they are still stored, or null.
const Grid* grid_for_display(Session& session, wire::JobSummary& job);

/// Loads attached rows from the contents of attempt::grid_path.
Status decode_grid_rows(std::string_view bytes, Grid& grid);

/// "7 lr=0.1 seed=2", or "7" without a grid.
std::string task_label(const Grid* grid, TaskId task);

}  // namespace gpl::client
