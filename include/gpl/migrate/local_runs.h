#pragma once

#include "gpl/attempt/attempt_folder.h"
#include "gpl/attempt/salvaged_job.h"

namespace gpl::migrate {

/// Reads a directory STATE/jobs/NUMBER of gpl 0.4.0 or earlier, which the caller has locked. The
/// files of a killed run are collected first. The chunks of a checkpoint are in its `store`.
Result<attempt::SalvagedJob> read_local_run(const attempt::AttemptFolder& run);

}  // namespace gpl::migrate
