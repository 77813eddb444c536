#pragma once

#include <string>

#include "gpl/jobspec/job_request.h"

namespace gpl::jobspec {

/// Makes `read_options` treat the options as those of `gpl serve`.
inline void mark_as_service(cli::ParsedOptions& options) { options.values.try_emplace("serve"); }
inline bool is_marked_as_service(const cli::ParsedOptions& options) { return options.has("serve"); }

/// Reads --forward, --service and the options of a service. After an error, `faulty` is the option.
Status read_service_options(const cli::ParsedOptions& options, JobRequest& asked,
                            std::string& faulty);

Result<std::uint32_t> parse_replicas(const std::string& text);
Result<std::uint16_t> parse_port(const std::string& text);

}  // namespace gpl::jobspec
