#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/tool.h"
#include "gpl/core/engine_report.h"
#include "gpl/core/time.h"

/// Parsers for the output of Slurm's programs.
namespace gpl::engine {

/// Both give ID, name, state, reason and node.
inline constexpr const char* squeue_format = "%i|%j|%T|%r|%N";
inline constexpr const char* sacct_format = "JobIDRaw,JobName,State,Reason,NodeList";

struct SlurmJob {
  EngineAllocation allocation;
  std::string state;
  std::string node;  ///< "" if it never had one
};

/// Returns the jobs whose name is `prefix` and a number. All other lines are skipped.
std::vector<SlurmJob> parse_slurm_jobs(std::string_view text, std::string_view prefix);

/// Interprets a run of `sbatch --parsable`.
EngineSubmission parse_sbatch_result(const ToolResult& result);

/// Parses squeue's %L, [[DAYS-]HOURS:]MINUTES:SECONDS. Returns nothing for UNLIMITED or other text.
std::optional<Duration> parse_time_left(std::string_view text);

/// Returns the nodes that are down or do not respond, from sinfo's "%N|%T".
std::vector<std::string> parse_unreachable_nodes(std::string_view text);

}  // namespace gpl::engine
