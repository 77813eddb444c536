#pragma once

#include <string>

#include "gpl/client/job_choice.h"
#include "gpl/core/job_selector.h"

namespace gpl::client {

/// Resolves NAME, a glob, either with .TASK or .FIRST-LAST, or a comma-separated list of these and
/// of numbers. Code::invalid if no job has the name, or if it is ambiguous.
Result<JobSelector> selector_by_name(Session& session, const std::string& text,
                                     const JobScope& scope);

/// One person is a different owner with a key than through each ssh host. Returns a line about the
/// newest job that may be the caller's by another route, or "". Such a job is never selected,
/// because equal login names prove nothing.
std::string other_route_hint(Session& session, const std::string& name);

}  // namespace gpl::client
