#pragma once

#include <cstdint>

#include "gpl/core/job.h"

namespace gpl::slurm {

/// The process that runs a batch script reads requests from this FIFO in its SLURM_TMPDIR.
inline constexpr const char* signal_fifo = "/.gpl-signals";

struct SignalRequest {
  std::uint8_t local_number = 0;
  SignalTarget target = {};
  bool is_forwarded = false;  ///< from another node
};

}  // namespace gpl::slurm
