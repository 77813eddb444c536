#pragma once

#include <new>

#include "gpl/core/result.h"

namespace gpl {

/// Returns the Result of `work`, or Code::too_large if an allocation in it fails. The work must
/// leave no shared state half changed.
template <class Work>
auto unless_out_of_memory(const Work& work) -> decltype(work()) {
  try {
    return work();
  } catch (const std::bad_alloc&) {
    return Error{Code::too_large, "there is not enough memory for this much data"};
  }
}

}  // namespace gpl
