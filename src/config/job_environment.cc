#include "gpl/config/job_environment.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <optional>

#include "gpl/core/text.h"
#include "gpl/posix/spawn.h"
#include "gpl/probe/glob.h"
#include "gpl/probe/machine.h"

namespace gpl::config {
namespace {

constexpr std::size_t max_worker_variable_bytes = std::size_t{64} << 10U;
constexpr std::size_t max_library_directories = 256;

constexpr std::string_view driver_libraries =
    "libcuda.so.1 libnvidia-ml.so.1 libhsa-runtime64.so.1 libze_intel_gpu.so.1 libdxcore.so";

constexpr std::string_view gpu_settings =
    "NCCL_* RCCL_* CUDA_MPS_PIPE_DIRECTORY CUDA_MPS_LOG_DIRECTORY HSA_OVERRIDE_GFX_VERSION* "
    "HSA_ENABLE_DXG_DETECTION ZE_ENABLE_ALT_DRIVERS";

/// These describe the worker's own session, allocation or Python, or gpl sets them for each job.
constexpr std::string_view worker_only_variables =
    "GPL_* SLURM* SBATCH_* SRUN_* SALLOC_* PBS_* LSB_* KUBE* PMIX_* ENVIRONMENT "
    "_* BASH* ENV PS? PROMPT_COMMAND SHLVL PWD OLDPWD HOME USER LOGNAME SHELL HOSTNAME MAIL PATH "
    "LANG TMP TEMP TMPDIR TERM* COLORTERM COLUMNS LINES LS_COLORS TMUX* STY DISPLAY "
    "WAYLAND_DISPLAY XAUTHORITY SSH_* SUDO_* GPG_* KRB5CCNAME XDG_* DBUS_* NOTIFY_SOCKET "
    "INVOCATION_ID JOURNAL_STREAM LD_* DYLD_* PYTHON* VIRTUAL_ENV* CONDA_* "
    "*_VISIBLE_DEVICES GPU_DEVICE_ORDINAL ZE_AFFINITY_MASK CUDA_DEVICE_ORDER NCCL_COMM_ID "
    "DRI_PRIME MESA_VK_DEVICE_SELECT_FORCE_DEFAULT_DEVICE "
    "MASTER_ADDR MASTER_PORT RANK LOCAL_RANK NODE_RANK WORLD_SIZE LOCAL_WORLD_SIZE";

/// Each applies to one word of a name, so TOKENIZERS_PARALLELISM is not a credential.
constexpr std::string_view credential_words =
    "*token *tokens *secret *secrets *key *keys *password *passwd *passphrase pass pwd pat "
    "credential* *auth authorization jwt ticket cookie dsn webhook connection";
/// These match a whole value in lower case: a URL with a login, and connection strings.
constexpr std::string_view credential_values = "*://*@* *password=* *key=* *token=* *gpl-ticket-*";

bool matches_listed_glob(std::string_view globs, std::string_view name) {
  return std::ranges::any_of(split(globs, ' '),
                             [&](std::string_view glob) { return probe::matches(glob, name); });
}

bool looks_like_credential(std::string_view name) {
  const std::string lower = to_lower(name);
  return std::ranges::any_of(split(lower, '_'), [](std::string_view word) {
    return matches_listed_glob(credential_words, word);
  });
}

bool is_site_variable(std::string_view name, std::string_view value) {
  return !matches_listed_glob(worker_only_variables, name) && !looks_like_credential(name) &&
         !matches_listed_glob(credential_values, to_lower(value));
}

bool holds_gpu_driver(std::string_view directory) {
  const auto holds = [&](std::string_view name) {
    return ::access((std::filesystem::path(directory) / name).c_str(), F_OK) == 0;
  };
  // The toolkit's stubs only serve for linking. The loader searches the C library's directory
  // anyway, and naming it would put the system's libraries before those of the job's environment.
  // A conda environment has its own copies of many system libraries.
  return directory.starts_with('/') && !directory.ends_with("/stubs") &&
         !directory.ends_with("/stubs/") &&
         std::ranges::any_of(split(driver_libraries, ' '), holds) && !holds("libc.so.6") &&
         !holds("../conda-meta");
}

std::string driver_library_path(std::string_view path) {
  std::vector<std::string_view> directories = split(path, ':');
  directories.resize(std::min(directories.size(), max_library_directories));
  std::vector<std::string> kept;
  for (const std::string_view directory : directories)
    if (std::ranges::count(kept, directory) == 0 && holds_gpu_driver(directory))
      kept.emplace_back(directory);
  return joined(kept, ":");
}

}  // namespace

std::string inherited_visible_cards() {
  const char* of_job = std::getenv("GPL_GPUS");
  const char* value = std::getenv("CUDA_VISIBLE_DEVICES");
  return value == nullptr || (of_job != nullptr && *of_job != '\0') ? "" : value;
}

bool is_build_setting(std::string_view name) {
  return matches_listed_glob(
      "CC CXX FC CFLAGS CXXFLAGS CPPFLAGS FFLAGS LDFLAGS RUSTFLAGS CPATH LIBRARY_PATH "
      "PKG_CONFIG_PATH CMAKE_* NVCC_* CUDA_HOME CUDA_PATH CUDACXX CUDAARCHS CUDAHOSTCXX ROCM_HOME "
      "ROCM_PATH *_ARCH_LIST *_CUDA_ARCH* *_ROCM_ARCH FORCE_CUDA FORCE_CMAKE FORCE_ONLY_* USE_CUDA "
      "*WITH_CUDA *_FORCE_BUILD *_CUDA_BUILD DS_BUILD_* HOROVOD_WITH* SKBUILD_* MMCV_WITH_* "
      "USE_ROCM HIP_PATH AMDGPU_TARGETS GPU_TARGETS GGML_CUDA GGML_HIP GGML_VULKAN",
      name);
}

std::vector<EnvironmentVariable> toolchain_variables() {
  std::vector<EnvironmentVariable> variables;
  for (const std::string& entry : probe::own_environment()) {
    EnvironmentVariable each{entry.substr(0, entry.find('=')), entry.substr(entry.find('=') + 1)};
    if ((is_build_setting(each.name) || to_lower(each.name).ends_with("_proxy")) &&
        is_site_variable(each.name, each.value) && each.value.find('@') == std::string::npos)
      variables.push_back(std::move(each));
  }
  return variables;
}

bool is_gpu_setting(std::string_view name) {
  // NCCL_COMM_ID is the rendezvous address of one program.
  return name != "NCCL_COMM_ID" && matches_listed_glob(gpu_settings, name);
}

std::vector<EnvironmentVariable> worker_variables(const Configuration& configuration,
                                                  bool is_ephemeral) {
  return worker_variables(configuration, is_ephemeral, probe::own_environment());
}

std::vector<EnvironmentVariable> worker_variables(const Configuration& configuration,
                                                  bool is_ephemeral,
                                                  const std::vector<std::string>& environment) {
  std::vector<EnvironmentVariable> variables;
  std::size_t bytes = 0;
  const auto add = [&](std::string_view name, std::string_view value) {
    const std::size_t size = name.size() + value.size() + 2;
    if (bytes + size > max_worker_variable_bytes ||
        std::ranges::count(variables, name, &EnvironmentVariable::name) > 0)
      return;
    bytes += size;
    variables.push_back({std::string(name), std::string(value)});
  };
  const auto add_all = [&](const auto& is_wanted) {
    for (const std::string_view entry : environment) {
      const std::string_view name = entry.substr(0, entry.find('='));
      if (name.empty() || name == entry || name == "LD_LIBRARY_PATH" || is_of_other_launcher(name))
        continue;
      if (const std::string_view value = entry.substr(name.size() + 1); is_wanted(name, value))
        add(name, value);
    }
  };
  // The order decides which variables are dropped at the size limit.
  if (const std::string path =
          driver_library_path(posix::value_in(environment, "LD_LIBRARY_PATH").value_or(""));
      !path.empty())
    add("LD_LIBRARY_PATH", path);
  add_all([](std::string_view name, std::string_view) { return is_gpu_setting(name); });
  add_all([&](std::string_view name, std::string_view) {
    return std::ranges::any_of(configuration.forward_env,
                               [&](const std::string& glob) { return probe::matches(glob, name); });
  });
  if (is_ephemeral) add_all(is_site_variable);
  return variables;
}

}  // namespace gpl::config
