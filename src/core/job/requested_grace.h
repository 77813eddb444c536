#pragma once

#include "gpl/core/job_spec.h"

namespace gpl {

/// The job's own --grace, or zero. A job that asks for a grace period is expected to use it.
inline Duration requested_grace(const JobSpec& spec) {
  return *spec.stop ? (*spec.stop)->grace.value_or(Duration{}) : Duration{};
}

}  // namespace gpl
