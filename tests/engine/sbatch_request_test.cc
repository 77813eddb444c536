#include "engine/slurm/sbatch_request.h"

#include <doctest/doctest.h>

#include "gpl/core/text.h"

TEST_SUITE("sbatch request") {

using namespace gpl;
using namespace gpl::engine;

namespace {

Result<SbatchRequest> request(std::string_view options, PoolDefinition pool = {}) {
  for (const std::string_view word : split(options, ' ')) pool.sbatch_options.emplace_back(word);
  return make_sbatch_request(pool);
}

}  // namespace

TEST_CASE("the pool's options become sbatch options, rounded up") {
  PoolDefinition pool;
  pool.size = {4, 1'000'000'000, 2};
  pool.time_limit = seconds(3601);
  CHECK(joined(request("-p gpu", pool).value().options, " ") ==
        "--no-requeue --nodes=1 --chdir=/ --cpus-per-task=4 --mem=954M --gres=gpu:2 --time=61 "
        "--signal=B:USR1@360 -p gpu");
  for (const char* twice : {"-c4", "--mem=1G", "-G2", "-t5"})
    CHECK_FALSE(request(twice, pool).ok());
}

TEST_CASE("a short allocation has no warning signal") {
  CHECK(joined(request("-t 5").value().options, " ") == "--no-requeue --nodes=1 --chdir=/ -t 5");
  CHECK(request("-t 5").value().time_limit == seconds(300));
}

TEST_CASE("the size of a worker follows from the options") {
  const auto size = [](const char* options) { return request(options).value().expected; };
  CHECK(size("-pcpu") == WorkerSize{{}, {}, 0});
  CHECK(size("--gres tmp:10G,gpu:a100:2 -c 8 --mem 2G") == WorkerSize{8, 2048U << 20U, 2});
  CHECK(size("-n2 --gpus-per-task=2 --cpus-per-gpu=3 --mem-per-cpu=10") ==
        WorkerSize{12, 120U << 20U, 4});
  CHECK(size("--exclusive -c2 --mem=0") == WorkerSize{});
  CHECK(size("--from-plugin value --flag -G1").gpus == 1U);
}

TEST_CASE("conflicting options are refused in any spelling") {
  for (const char* options :
       {"--arr=1-2", "-a 1", "--wrap true", "-Jx", "-vo log", "-N2", "--nodes 1-2", "-W", "job.sh",
        "-p a : -p b", "-M a,b", "--requeue", "--help"}) {
    CAPTURE(options);
    CHECK_FALSE(request(options).ok());
  }
  CHECK(request("-N1 --comment --array").ok());
}

}  // TEST_SUITE("sbatch request")
