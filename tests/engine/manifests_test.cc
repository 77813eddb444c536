#include "engine/kubernetes/manifests.h"

#include <doctest/doctest.h>

TEST_SUITE("Kubernetes manifests") {

using namespace gpl;
using namespace gpl::engine;

namespace {

Result<JobManifest> job_for(const std::string& spec) {
  EngineOptions options{{}, "p-", "", {"worker", "$(HOME)\""}, nullptr};
  options.pool.kubernetes.image = "image";
  options.pool.kubernetes.pod_template = R"({"spec":)" + spec + "}";
  return make_job_manifest(options, 1);
}

}  // namespace

TEST_CASE("arguments stay text, and a pod without GPUs offers none") {
  CHECK(job_for("{}").value().json.find(R"x(["gpl","worker","$$(HOME)\"","--offer","none",)x") !=
        std::string::npos);
}

TEST_CASE("the container named worker gives the size") {
  CHECK(job_for(R"({"containers":[{"name":"proxy"},{"name":"worker",
      "resources":{"limits":{"nvidia.com/gpu":2,"memory":"1Mi"}}}]})")
            .value()
            .size == WorkerSize{2, 1U << 20U, 2});
}

TEST_CASE("the number of GPUs is unknown if the template requests other devices") {
  CHECK_FALSE(
      job_for(R"({"containers":[{"resources":{"limits":{"amd.com/gpu":1}}}]})").value().size.gpus);
}

TEST_CASE("autoscalers may not evict a worker unless the template allows it") {
  const std::string json =
      job_for(R"({},"metadata":{"annotations":{"karpenter.sh/do-not-disrupt":"false"}})")
          .value()
          .json;
  CHECK(json.find(R"("cluster-autoscaler.kubernetes.io/safe-to-evict":"false")") != json.npos);
  CHECK(json.find(R"("karpenter.sh/do-not-disrupt":"false")") != json.npos);
  CHECK(job_for("{}").value().json.find(R"("karpenter.sh/do-not-disrupt":"true")") != json.npos);
}

TEST_CASE("a malformed template is an error") {
  for (const char* spec :
       {"3", R"({"containers":"x"})", R"({"containers":[1]})", R"({"volumes":1})"})
    CHECK_FALSE(job_for(spec).ok());
  for (const char* text : {"", "[]", R"({"kind":"Job"})"})
    CHECK_FALSE(compact_pod_template(text).ok());
}

TEST_CASE("quantities are rounded up") {
  CHECK(parse_quantity("1500m") == 2U);
  CHECK(parse_quantity("1.5Ki") == 1536U);
  CHECK(parse_quantity("2M") == parse_quantity("2e6"));
  for (const char* text : {"", "-1", "1x", "nan", "1e30"}) CHECK_FALSE(parse_quantity(text));
}

}  // TEST_SUITE("Kubernetes manifests")
