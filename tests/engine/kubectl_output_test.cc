#include "engine/kubernetes/kubectl_output.h"

#include <doctest/doctest.h>

TEST_SUITE("kubectl output") {

using namespace gpl;
using namespace gpl::engine;
using enum EngineAllocation::Phase;
using enum EngineSubmission::Outcome;

namespace {

std::vector<KubernetesJob> listed(const std::string& kind, const std::string& status) {
  const std::string metadata = R"("metadata":{"uid":"u","labels":{"gpulayer/allocation":"4"}})";
  return parse_kubernetes_jobs(
             R"({"items":[{"kind":")" + kind + "\"," + metadata + R"(,"status":)" + status + "}]}",
             "p-")
      .value();
}

EngineAllocation pod(const std::string& phase, const std::string& state) {
  return listed("Pod", R"({"phase":")" + phase +
                           R"(","containerStatuses":[{"name":"worker","state":)" + state + "}]}")
      .at(0)
      .allocation;
}

}  // namespace

TEST_CASE("only a container that the kubelet saw terminate has ended") {
  CHECK(pod("Failed", R"({"terminated":{"reason":"OOMKilled","exitCode":137}})").phase == ended);
  CHECK(pod("Running", R"({"terminated":{"exitCode":0}})").phase == ended);
  CHECK(pod("Failed", R"({"terminated":{"reason":"ContainerStatusUnknown"}})").phase == lost);
  CHECK(pod("Failed", R"({"running":{}})").phase == lost);
  CHECK(pod("Unknown", "3").phase == other);
  CHECK(listed("Job", R"({"conditions":[{"type":"Failed","status":"True"}]})")
            .at(0)
            .allocation.phase == lost);
}

TEST_CASE("the status stays the same while the kubelet retries a pull") {
  const EngineAllocation first = pod("Pending", R"({"waiting":{"reason":"ErrImagePull"}})");
  CHECK(first.phase == stuck);
  CHECK(first.status == pod("Pending", R"({"waiting":{"reason":"ImagePullBackOff"}})").status);
  CHECK(pod("Pending", R"({"waiting":{"reason":"ContainerCreating"}})").phase == pending);
}

TEST_CASE("a Job whose pod is forbidden is stuck") {
  std::vector<KubernetesJob> jobs = listed("Job", "{}");
  explain_missing_pods(R"({"items":[{"involvedObject":{"uid":"u"},
      "message":"Error creating: pods \"p-4-x\" is forbidden: violates PodSecurity"}]})",
                       jobs);
  CHECK(jobs.at(0).allocation.phase == stuck);
  CHECK(jobs.at(0).allocation.status == "pending (forbidden: violates PodSecurity)");
}

TEST_CASE("output that is no list is an error, not an empty pool") {
  for (const char* text : {"", "{}", R"({"items":[)"})
    CHECK_FALSE(parse_kubernetes_jobs(text, "p-").ok());
}

TEST_CASE("a failed create is ambiguous unless the server refused it") {
  const auto outcome = [](const char* message) {
    return outcome_of_create({ToolResult::Ending::failed, "", message});
  };
  CHECK(outcome("Unable to connect to the server: EOF") == unknown);
  CHECK(outcome("Error from server (Forbidden): exceeded quota") == postponed);
  CHECK(outcome("Error from server (Forbidden): cannot create") == rejected);
  CHECK(outcome("Error from server (AlreadyExists)") == accepted);
}

}  // TEST_SUITE("kubectl output")
