#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "gpl/cli/session.h"

namespace gpl::cli {

/// Selects the private queue if all of the arguments name its jobs, as "L3" does.
void route_to_private_queue(ParsedOptions& options, std::span<const std::string> jobs);

/// The selected jobs of one queue.
struct JobGroup {
  std::unique_ptr<client::Session> session;
  std::vector<std::string> arguments;
  std::vector<client::ChosenJob> jobs;
  std::string prefix;  ///< of their IDs: "L" if the user has named the private queue
};

/// For commands that take jobs of a cluster and of the private queue together. `voice` must outlive
/// the result.
Result<std::vector<JobGroup>> choose_job_groups(const ParsedOptions& options,
                                                const client::Voice& voice,
                                                const std::vector<std::string>& arguments,
                                                client::JobScope scope = {});

}  // namespace gpl::cli
