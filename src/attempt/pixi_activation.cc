#include "gpl/attempt/pixi_activation.h"
#include <algorithm>
#include <filesystem>
#include "gpl/core/command_line.h"
#include "gpl/core/job_paths.h"

namespace gpl::attempt {
namespace {

/// The root and the script of the environment that may be pixi's.
std::pair<std::string, std::string> pixi_candidate(const Requirement& needs) {
  if (*needs.tools) return {(*needs.tools)->root, (*needs.tools)->activation};
  if (needs.python) return {needs.python->environment.root, *needs.python->activation};
  return {};
}

}  // namespace

std::vector<std::string> late_activation(const JobDescription& job) {
  const JobSpec& spec = job.spec;
  auto [root, script] = pixi_candidate(job.requirement);
  if (!*spec.layout || spec.calls || !ancestor_of(root, 1).ends_with("/.pixi/envs")) return {};
  const std::string workspace(ancestor_of(root, 3));
  if (!is_at_or_below(workspace, ancestor_of(spec.folder, project_levels(spec)))) return {};
  std::vector<std::string> words = {
      std::filesystem::path(workspace).lexically_relative(spec.folder),
      std::string(base_name(root)),
      std::move(script),
      "CUDA_VISIBLE_DEVICES",
      "HIP_VISIBLE_DEVICES",
      "ROCR_VISIBLE_DEVICES",
      "ZE_AFFINITY_MASK"};
  for (auto own = std::ranges::find(spec.env, "CONDA_PREFIX", &EnvironmentVariable::name);
       own != spec.env.end(); ++own)
    words.push_back(own->name);
  words.insert(words.end(), spec.secrets.begin(), spec.secrets.end());
  return words;
}

std::string early_activation(const JobDescription& job) {
  return late_activation(job).empty() ? pixi_candidate(job.requirement).second : "";
}

}  // namespace gpl::attempt
