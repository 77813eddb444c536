#include "gpl/config/job_environment.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "../temporary_folder.h"
#include "gpl/core/text.h"
#include "gpl/core/visible_cards.h"

TEST_SUITE("what jobs get of a worker's environment") {

namespace job_environment_test {

using namespace gpl;

/// Four CUDA cards, of which the last has two slices, and one AMD card.
std::string left_by(std::string_view value) {
  std::vector<Accelerator> cards(5);
  for (int index = 0; index < 4; ++index) {
    Accelerator& card = cards[static_cast<std::size_t>(index)];
    card.kind = AcceleratorKind::cuda;
    card.index = index;
    card.id = device_id(card.kind, index);
    card.uuid = "GPU-a" + std::to_string(index) + "ff";
  }
  for (const char* uuid : {"MIG-x", "MIG-y"}) cards[3].partitions.emplace_back().uuid = uuid;
  cards[4].kind = AcceleratorKind::rocm;
  cards[4].id = "rocm:0";
  keep_visible_cards(value, cards);
  std::vector<std::string> names;
  for (const Accelerator& card : cards) {
    names.push_back(card.id);
    for (const Partition& slice : card.partitions) names.push_back(slice.uuid);
  }
  return joined(names, " ");
}

std::string passed_on(const std::vector<std::string>& environment, bool is_ephemeral = false,
                      const std::vector<std::string>& forward = {}) {
  config::Configuration configuration;
  configuration.forward_env = forward;
  std::vector<std::string> entries;
  for (const auto& [name, value] :
       config::worker_variables(configuration, is_ephemeral, environment))
    entries.push_back(joined({name, value}, "="));
  return joined(entries, " ");
}

TEST_CASE("CUDA_VISIBLE_DEVICES selects cards and slices by CUDA's rules") {
  CHECK(left_by("") == "cuda:0 cuda:1 cuda:2 cuda:3 MIG-x MIG-y rocm:0");
  CHECK(left_by("2,0") == "cuda:0 cuda:2 rocm:0");
  CHECK(left_by("0, 1, -1, 2") == "cuda:0 cuda:1 rocm:0");
  CHECK(left_by("GPU-a1,GPU-a2ff") == "cuda:1 cuda:2 rocm:0");
  CHECK(left_by("GPU-a1, 2") == "cuda:1 rocm:0");
  CHECK(left_by("3") == "cuda:3 MIG-x MIG-y rocm:0");
  CHECK(left_by("MIG-y") == "cuda:3 MIG-y rocm:0");
  for (const char* none : {"-1", "8,0", "0,1,0", "GPU-a", "NoDevFiles"})
    CHECK(left_by(none) == "rocm:0");
}

TEST_CASE("the library path keeps only the directories that a job needs for its driver") {
  const TemporaryFolder folder;
  for (const char* file :
       {"nvidia/libcuda.so.1", "amd/libhsa-runtime64.so.1", "other/libcudnn.so.9",
        "stubs/libcuda.so.1", "system/libcuda.so.1", "system/libc.so.6", "conda/conda-meta/history",
        "conda/lib/libhsa-runtime64.so.1", "mesa/libdrm_amdgpu.so.1"})
    folder.write(file, "");
  const std::string path =
      joined({folder / "other", folder / "amd", "", ".", folder / "stubs", folder / "system",
              folder / "conda/lib", folder / "mesa", folder / "nvidia", folder / "amd"},
             ":");
  CHECK(passed_on({"LD_LIBRARY_PATH=" + path}) ==
        "LD_LIBRARY_PATH=" + folder / "amd" + ":" + folder / "nvidia");
  CHECK(passed_on({"LD_LIBRARY_PATH=" + folder / "other"}, true).empty());
}

TEST_CASE("an ordinary worker passes on GPU settings and the variables that its owner lists") {
  CHECK(passed_on({"HF_HOME=/hf", "EDITOR=vi", "NCCL_DEBUG=INFO", "NCCL_COMM_ID=a:1", "SLURM_X=1",
                   "CUDA_MPS_PIPE_DIRECTORY=/mps"},
                  false, {"HF_*", "SLURM_*"}) ==
        "NCCL_DEBUG=INFO CUDA_MPS_PIPE_DIRECTORY=/mps HF_HOME=/hf");
}

TEST_CASE("an ephemeral worker withholds values that contain a login") {
  CHECK(passed_on({"PIP_INDEX_URL=https://u:p@host/simple", "DB=Server=a;Password=b",
                   "GITHUB_OAUTH=x", "HF_ENDPOINT=https://host"},
                  true) == "HF_ENDPOINT=https://host");
}

TEST_CASE("an ephemeral worker passes on the site's variables, but no unlisted credentials") {
  CHECK(passed_on({"HF_HOME=/hf", "HF_TOKEN=t", "TOKENIZERS_PARALLELISM=false", "PGPASSWORD=p",
                   "AWS_SECRET_ACCESS_KEY=k", "WANDB_API_KEY=w", "SLURM_JWT=j", "KUBECONFIG=/k",
                   "GPL_PEERS=a", "JOIN=gpl-ticket-1.x", "PYTHONPATH=/p", "SSH_AUTH_SOCK=/s",
                   "BASH_FUNC_module%%=() { :; }", "NCCL_IB_PKEY=1"},
                  true, {"WANDB_*"}) ==
        "NCCL_IB_PKEY=1 WANDB_API_KEY=w HF_HOME=/hf TOKENIZERS_PARALLELISM=false");
}

TEST_CASE("a variable that exceeds the size limit is dropped alone") {
  CHECK(passed_on({"HUGE=" + std::string(70'000, 'x'), "SMALL=1"}, true) == "SMALL=1");
}

}  // namespace job_environment_test

}  // TEST_SUITE("what jobs get of a worker's environment")
