#include "engine/allocated_resources.h"

#include <doctest/doctest.h>

#include "gpl/core/text.h"

TEST_SUITE("allocated resources") {

using namespace gpl;
using namespace gpl::engine;
using enum AcceleratorKind;

namespace {

std::vector<Accelerator> cards(AcceleratorKind kind, int count) {
  std::vector<Accelerator> all;
  for (int index = 0; index < count; ++index) {
    Accelerator& card = all.emplace_back();
    card.id = device_id(kind, index);
    card.kind = kind;
    card.index = index;
    card.uuid = "GPU-a" + std::to_string(index) + "ff";
    card.usable = true;
  }
  return all;
}

std::string granted(const Variables& environment,
                    const std::vector<Accelerator>& devices = cards(cuda, 4),
                    const config::Lending& lending = {}) {
  return joined(allocated_devices(environment, devices, lending), " ");
}

config::Lending limited(const Variables& environment, config::Lending lending = {}) {
  limit_cpus_and_memory(environment, {"node", "linux", "", "", 16, 1024U << 20U}, lending);
  return lending;
}

}  // namespace

TEST_CASE("cards are selected by index or by an unambiguous prefix of the UUID") {
  CHECK(granted({"CUDA_VISIBLE_DEVICES=3, 1,3"}) == "cuda:3 cuda:1");
  CHECK(granted({"CUDA_VISIBLE_DEVICES=GPU-a2ff,GPU-a0"}) == "cuda:2 cuda:0");
}

TEST_CASE("a list ends at its first invalid entry") {
  CHECK(granted({"CUDA_VISIBLE_DEVICES=2,-1,1"}) == "cuda:2");
  for (const std::string list : {"", "NoDevFiles", "4", "GPU-a"})
    CHECK(granted({"CUDA_VISIBLE_DEVICES=" + list}).empty());
}

TEST_CASE("without a variable all cards are offered, but none under Slurm") {
  CHECK(granted({}, cards(cuda, 2)) == "cuda:0 cuda:1");
  CHECK(granted({"SLURM_JOB_ID=1"}).empty());
}

TEST_CASE("Slurm's global indexes apply only without ConstrainDevices") {
  CHECK(granted({"SLURM_JOB_ID=1", "SLURM_JOB_GPUS=3"}) == "cuda:3");
  CHECK(granted({"SLURM_JOB_ID=1", "SLURM_JOB_GPUS=3"}, cards(cuda, 1)) == "cuda:0");
  CHECK(granted({"SLURM_JOB_ID=1", "SLURM_JOB_GPUS=3", "CUDA_VISIBLE_DEVICES=0"}, cards(cuda, 1)) ==
        "cuda:0");
}

TEST_CASE("a MIG slice is granted without the rest of its card") {
  auto devices = cards(cuda, 1);
  devices[0].partitions = {{"MIG-x", "1g.10gb", {}, 1}, {"MIG-y", "1g.10gb", {}, 2}};
  CHECK(granted({"CUDA_VISIBLE_DEVICES=MIG-y"}, devices) == "MIG-y");
  CHECK(granted({"CUDA_VISIBLE_DEVICES=MIG-GPU-a0ff/1/0"}, devices) == "MIG-x");
}

TEST_CASE("HIP counts within ROCr's selection unless the lists are equal") {
  CHECK(granted({"ROCR_VISIBLE_DEVICES=2,3", "HIP_VISIBLE_DEVICES=1"}, cards(rocm, 4)) == "rocm:3");
  CHECK(granted({"ROCR_VISIBLE_DEVICES=2", "HIP_VISIBLE_DEVICES=2"}, cards(rocm, 4)) == "rocm:2");
}

TEST_CASE("Level Zero's mask counts only accessible cards") {
  auto devices = cards(xpu, 3);
  devices[0].usable = false;
  CHECK(granted({"ZE_AFFINITY_MASK=0"}, devices) == "xpu:1");
}

TEST_CASE("one GPU from Slurm does not grant one of each vendor") {
  CHECK(granted({"SLURM_JOB_ID=1", "CUDA_VISIBLE_DEVICES=0", "ROCR_VISIBLE_DEVICES=0"},
                {cards(cuda, 1)[0], cards(rocm, 1)[0]}) == "cuda:0");
}

TEST_CASE("the owner's options can only reduce the allocation") {
  config::Lending lending;
  lending.devices = std::vector<std::string>{"cuda:0", "cuda:1"};
  lending.cpus = 3;
  CHECK(granted({"CUDA_VISIBLE_DEVICES=1,2"}, cards(cuda, 4), lending) == "cuda:1");
  CHECK(limited({"GPL_POD_CPUS=2"}, lending).cpus == 2);
  CHECK(limited({"GPL_POD_CPUS=8"}, lending).cpus == 3);
}

TEST_CASE("Slurm grants memory for the node, for each CPU or for each GPU") {
  const auto bytes = [](const char* entry) {
    return limited({"SLURM_JOB_ID=1", "SLURM_CPUS_ON_NODE=4", "SLURM_GPUS_ON_NODE=2", entry})
        .memory_bytes;
  };
  CHECK(bytes("SLURM_MEM_PER_NODE=100") == 100U << 20U);
  CHECK(bytes("SLURM_MEM_PER_CPU=100") == 400U << 20U);
  CHECK(bytes("SLURM_MEM_PER_GPU=100") == 200U << 20U);
  CHECK(bytes("SLURM_MEM_PER_NODE=9999") == 1024U << 20U);
  CHECK_FALSE(bytes("SLURM_MEM_PER_NODE=0"));
}

}  // TEST_SUITE("allocated resources")
