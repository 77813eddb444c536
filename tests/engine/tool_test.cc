#include "engine/tool.h"

#include <doctest/doctest.h>

#include "engine/variables.h"

TEST_SUITE("engine tools") {

using namespace gpl;
using namespace gpl::engine;

TEST_CASE("a program inherits neither gpl's keys nor the enclosing allocation") {
  CHECK(tool_environment({"PATH=/bin", "GPL_KEY=k", "SLURM_JOB_ID=1", "SLURM_CONF=/c",
                          "SBATCH_WAIT=1", "SQUEUE_NAMES=x", "CUDA_VISIBLE_DEVICES=0",
                          "TMPDIR=/job", "KUBECONFIG=/k"}) ==
        Variables{"PATH=/bin", "SLURM_CONF=/c", "KUBECONFIG=/k"});
}

TEST_CASE("a program that hangs is stopped by its deadline or by the peer") {
  const std::atomic<bool> is_stopping = true;
  CHECK(run_engine_tool({"sleep", "30"}, &is_stopping).ending == ToolResult::Ending::interrupted);
  CHECK(run_engine_tool({"sleep", "30"}, nullptr, {}, milliseconds(1)).ending ==
        ToolResult::Ending::interrupted);
}

TEST_CASE("a failure names the program") {
  CHECK(run_engine_tool({"sh"}, nullptr, "echo no >&2; exit 1").message == "sh: no");
  CHECK(run_engine_tool({"/nonexistent"}, nullptr).ending == ToolResult::Ending::not_started);
}

}  // TEST_SUITE("engine tools")
