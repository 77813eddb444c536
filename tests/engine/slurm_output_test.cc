#include "engine/slurm/slurm_output.h"

#include <doctest/doctest.h>

TEST_SUITE("Slurm output") {

using namespace gpl;
using namespace gpl::engine;
using enum EngineAllocation::Phase;
using enum EngineSubmission::Outcome;

TEST_CASE("each state has a phase, and unknown ones prove nothing") {
  const auto is = [](const std::string& fields, EngineAllocation::Phase phase,
                     const std::string& status) {
    const EngineAllocation job = parse_slurm_jobs("9|p-3|" + fields + "\n", "p-").at(0).allocation;
    return job.number == 3 && job.engine_id == "9" && job.phase == phase && job.status == status;
  };
  CHECK(is("PENDING|Resources|", pending, "pending (Resources)"));
  for (const std::string reason : {"AssocMaxCpuPerNode", "QOSMaxGRESPerNode", "MaxMemPerLimit"})
    CHECK(is("PENDING|" + reason + "|", stuck, "pending (" + reason + ")"));
  CHECK(is("PENDING|QOSMaxNodePerUserLimit|", pending, "pending (QOSMaxNodePerUserLimit)"));
  CHECK(is("PENDING|PartitionTimeLimit|", stuck, "pending (PartitionTimeLimit)"));
  CHECK(is("RUNNING|None|n1", running, "running on n1"));
  CHECK(is("COMPLETING|None|n1", other, "completing"));
  CHECK(is("NEW_STATE|None|n1", other, "new_state"));
  CHECK(is("CANCELLED by 1000|None|None assigned", ended, "over (CANCELLED)"));
  CHECK(is("NODE_FAIL|NodeDown|n1", lost, "over (NODE_FAIL)"));
}

TEST_CASE("other jobs and other lines are skipped") {
  CHECK(parse_slurm_jobs("CLUSTER: a\n1|q-1|RUNNING||\n2|p-1x|RUNNING||\n3_1|p-1|RUNNING||\n4|p-1",
                         "p-")
            .empty());
}

TEST_CASE("the job's ID is found among a wrapper's messages") {
  for (const char* out :
       {"12\n", "12;cluster\n", "300 hours left\n12\n", "Submitted batch job 12\n"})
    CHECK(parse_sbatch_result({ToolResult::Ending::succeeded, out, ""}).engine_id == "12");
  CHECK(parse_sbatch_result({ToolResult::Ending::succeeded, "", ""}).outcome == unknown);
}

TEST_CASE("a failed sbatch is ambiguous unless its message is a known refusal") {
  const auto outcome = [](const char* message) {
    return parse_sbatch_result({ToolResult::Ending::failed, "", message}).outcome;
  };
  CHECK(outcome("Socket timed out on send/recv operation") == unknown);
  CHECK(outcome("Invalid partition name specified") == rejected);
  CHECK(outcome("QOSMaxSubmitJobPerUserLimit\nJob violates accounting/QOS policy") == postponed);
  CHECK(outcome("QOSMaxWallDurationPerJobLimit\nJob violates accounting/QOS policy") == rejected);
}

TEST_CASE("the time left has two to four fields") {
  CHECK(parse_time_left("0:59\n") == seconds(59));
  CHECK(parse_time_left("1-02:03:04") == seconds(93784));
  for (const char* text : {"", "UNLIMITED", "NOT_SET", "1:", "1:2:3:4:5"})
    CHECK_FALSE(parse_time_left(text));
}

}  // TEST_SUITE("Slurm output")
