#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "gpl/slurm/slurm_options.h"
#include "jobspec/slurm/batch_request.h"

/// The #SBATCH options that decide when and where a job runs, and whether it may be requeued.
namespace gpl::jobspec {

/// Returns nothing for any other option. `to.batch.is_in_place` must be set already.
std::optional<Status> read_scheduling_directive(const slurm::Option& option, BatchOptions& to);

/// Applies defaults and adds notes, once the options and the flags are merged.
void settle_scheduling(std::string_view script, BatchOptions& result);

/// Completes the requirement that was read from `from.options`.
Status apply_scheduling(const BatchOptions& from, JobDescription& job);

}  // namespace gpl::jobspec
