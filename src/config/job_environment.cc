#include "gpl/config/job_environment.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <optional>

#include "gpl/config/caller_variables.h"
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

bool matches_listed_glob(std::string_view globs, std::string_view name) {
  return std::ranges::any_of(split(globs, ' '),
                             [&](std::string_view glob) { return probe::matches(glob, name); });
}

/// The worker's Python, language and shell are not the job's.
bool is_site_variable(std::string_view name, std::string_view value) {
  return (name == "SCRATCH" || !describes_session(name, value)) &&
         !matches_listed_glob("_* BASH* LANG PYTHON*", name) && !is_credential(name, value) &&
         !is_credential(name, "any value");  // A worker keeps a numeric password too.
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
