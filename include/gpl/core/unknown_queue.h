#pragma once

#include "gpl/core/result.h"

namespace gpl {

/// Replaces a listing from a peer that has reached no leader since it started. Its state is then
/// that of its last snapshot, which may be empty.
inline Error unknown_queue_error() {
  return {Code::busy,
          "the cluster's jobs and machines are unknown, because the peer has reached no leader "
          "since it started. Start the other machines, or see 'gpl status'"};
}

}  // namespace gpl
