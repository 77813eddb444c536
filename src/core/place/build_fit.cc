#include "core/place/build_fit.h"

#include <algorithm>

#include "gpl/core/build_support.h"
#include "gpl/core/build_warning.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

std::vector<std::string> frameworks_to_check(const Requirement& requirement,
                                             const PythonEnvironment& environment,
                                             AcceleratorKind kind) {
  std::vector<std::string> named;
  for (const auto& [name, build] : environment.frameworks) {
    const auto is_meant = [&, &installed = build](const FrameworkWish& wish) {
      return find_build(environment, wish.name) == &installed;
    };
    if (computes_on_devices(name) && std::ranges::any_of(requirement.frameworks, is_meant))
      named.push_back(name);
  }
  if (!named.empty()) return named;
  for (const std::string_view name : device_frameworks()) {
    const FrameworkBuild* build = find_build(environment, std::string(name));
    if (build != nullptr && std::ranges::count(build->backends, kind) > 0)
      return {std::string(name)};
  }
  return {};
}

/// "torch 2.11.0+cu130", or "torch 2.11.0 (CUDA 13.0)" if the version does not name the toolkit.
std::string describe_build(const std::string& name, const FrameworkBuild& build,
                           AcceleratorKind kind) {
  const bool is_cuda = kind == AcceleratorKind::cuda;
  std::string text = name + " " + build.version;
  if (build.backend_version.empty() || text.find(is_cuda ? "+cu" : "+rocm") != std::string::npos)
    return text;
  return text + (is_cuda ? " (CUDA " : " (ROCm ") + build.backend_version + ")";
}

}  // namespace

const FrameworkBuild* find_build(const PythonEnvironment& environment, const std::string& name) {
  const auto found = environment.frameworks.find(name);
  if (found != environment.frameworks.end()) return &found->second;
  for (const auto& [framework, build] : environment.frameworks)
    if (std::ranges::count(build.dists, name) > 0) return &build;
  return nullptr;
}

std::optional<Reason> check_builds(const Requirement& requirement,
                                   const PythonEnvironment& environment, const PeerView& peer,
                                   const Accelerator& card) {
  if (!*requirement.checks_builds) return std::nullopt;
  for (const std::string& name : frameworks_to_check(requirement, environment, card.kind)) {
    const FrameworkBuild& build = *find_build(environment, name);
    const std::optional<BuildMismatch> mismatch = find_mismatch(name, build, peer.host, card);
    if (!mismatch) continue;
    const bool is_driver = mismatch->cause == BuildMismatch::Cause::driver;
    const std::string owner = is_driver ? peer.name : device_id(card.kind, card.index);
    const std::string variant = suggest_variant(name, build, peer.host, card);
    const std::string install = variant.empty() ? "a build of " + name + " that supports its GPU"
                                                : joined({"a", variant, "build of", name}, " ");
    return Reason{
        .code = is_driver ? ReasonCode::framework_driver : ReasonCode::framework_architecture,
        .text = describe_build(name, build, card.kind) + " needs " + mismatch->needs + ", but " +
                owner + " has " + mismatch->has,
        .subject = name,
        .asked = mismatch->needs,
        .has = mismatch->has,
        .remedies = {{"you install " + install, "or pass --no-build-check to try anyway", 20}}};
  }
  return std::nullopt;
}

std::optional<Reason> check_gpu_code(const Requirement& requirement, const PeerView& peer,
                                     const Accelerator& card) {
  if (!*requirement.checks_builds || !*requirement.gpu_code) return std::nullopt;
  const std::optional<BuildMismatch> mismatch =
      card.kind == AcceleratorKind::cuda
          ? find_mismatch("", **requirement.gpu_code, peer.host, card)
          : BuildMismatch{BuildMismatch::Cause::driver, "CUDA", std::string(name_of(card.kind))};
  if (!mismatch) return std::nullopt;
  return Reason{
      .code = mismatch->cause == BuildMismatch::Cause::driver ? ReasonCode::framework_driver
                                                              : ReasonCode::framework_architecture,
      .text = "the program needs " + mismatch->needs + ", but " + card.id + " has " + mismatch->has,
      .subject = "program",
      .asked = mismatch->needs,
      .has = mismatch->has,
      .remedies = {
          {"you build the program for its GPU", "or pass --no-build-check to try anyway", 20}}};
}

std::string jetson_build_warning(const Requirement& requirement,
                                 const PythonEnvironment& environment, const HostFacts& host,
                                 const Accelerator& card) {
  if (!*requirement.checks_builds || !card.compute_capability) return "";
  for (const std::string& name : frameworks_to_check(requirement, environment, card.kind)) {
    const FrameworkBuild& build = *find_build(environment, name);
    if (!may_lack_jetson_code(name, build, host, card)) continue;
    return "warning: " + describe_build(name, build, card.kind) + " has no code for " + card.id +
           ", a Jetson GPU with compute capability " + to_string(*card.compute_capability) +
           ". If the job fails with 'no kernel image', install a build for Jetson";
  }
  return "";
}

}  // namespace gpl
