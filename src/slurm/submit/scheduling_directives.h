#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "gpl/slurm/submit/batch_translation.h"
#include "gpl/slurm/syntax/slurm_options.h"

/// The #SBATCH options that decide when and where a job runs, and whether it may be requeued.
namespace gpl::slurm {

/// Returns nothing for any other option. `to.batch.is_in_place` must be set already.
std::optional<Status> read_scheduling_directive(const Option& option, BatchOptions& to);

/// Applies defaults, once the options and the flags are merged.
void settle_scheduling(BatchOptions& result);

}  // namespace gpl::slurm
