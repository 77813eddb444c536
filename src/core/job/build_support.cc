#include "gpl/core/build_support.h"

#include <algorithm>
#include <array>
#include <vector>

#include "gpl/core/build_warning.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

/// A range of CUDA or ROCm releases, up to the next row of the same kind.
struct ToolkitRow {
  AcceleratorKind kind;
  std::string_view from;
  std::string_view min_driver;            ///< for ROCm, the version of AMD's DKMS module
  ComputeCapability min_capability = {};  ///< the lowest that the toolkit can compile for
};
constexpr auto toolkit_rows = std::to_array<ToolkitRow>({
    {AcceleratorKind::cuda, "10.0", "410", {3, 0}},
    {AcceleratorKind::cuda, "10.1", "418", {3, 0}},
    {AcceleratorKind::cuda, "10.2", "440", {3, 0}},
    {AcceleratorKind::cuda, "11", "450", {3, 5}},
    {AcceleratorKind::cuda, "12", "525", {5, 0}},
    {AcceleratorKind::cuda, "13", "580", {7, 5}},
    {AcceleratorKind::rocm, "6.1", "6.2.4"},
    {AcceleratorKind::rocm, "6.2", "6.3.6"},
    {AcceleratorKind::rocm, "6.3", "6.7.0"},
    {AcceleratorKind::rocm, "7", "6.8.5"},
});

/// The architectures of official x86_64 wheels, for installations that do not record their own.
/// Rows are ordered by CUDA version.
struct WheelRow {
  std::string_view framework;
  std::string_view cuda;
  std::string_view from;   ///< the framework's version
  std::string_view below;  ///< empty: no upper bound
  std::string_view architectures;
};
constexpr auto wheel_rows = std::to_array<WheelRow>({
    {"torch", "11.7", "1.13", "2.1", "sm_37 sm_50 sm_60 sm_70 sm_75 sm_80 sm_86"},
    {"torch", "11.8", "2.0", "2.8", "sm_37 sm_50 sm_60 sm_70 sm_75 sm_80 sm_86 sm_90"},
    {"torch", "12.1", "2.1", "2.6", "sm_50 sm_60 sm_70 sm_75 sm_80 sm_86 sm_90"},
    {"torch", "12.4", "2.4", "2.7", "sm_50 sm_60 sm_70 sm_75 sm_80 sm_86 sm_90"},
    {"torch", "12.6", "2.6", "2.15", "sm_50 sm_60 sm_70 sm_75 sm_80 sm_86 sm_90"},
    {"torch", "12.8", "2.7", "2.8", "sm_75 sm_80 sm_86 sm_90 sm_100 sm_120 compute_120"},
    {"torch", "12.8", "2.8", "2.11", "sm_70 sm_75 sm_80 sm_86 sm_90 sm_100 sm_120"},
    {"torch", "12.8", "2.11", "2.12", "sm_75 sm_80 sm_86 sm_90 sm_100 sm_120"},
    {"torch", "12.9", "2.8", "2.9", "sm_70 sm_75 sm_80 sm_86 sm_90 sm_100 sm_120 compute_120"},
    {"torch", "13.0", "2.9", "2.15", "sm_75 sm_80 sm_86 sm_90 sm_100 sm_120"},
    {"torch", "13.2", "2.12", "2.15", "sm_75 sm_80 sm_86 sm_90 sm_100 sm_120"},
    {"jax", "12", "0.4.20", "", "compute_52"},
    {"jax", "13", "0.7", "", "compute_75"},
});

/// The leading numbers of a version, without trailing zeros, so that vectors compare as versions.
/// Empty if it does not start with a number.
std::vector<int> release_of(std::string_view version) {
  std::vector<int> numbers;
  TextCursor text(version);
  do {
    const std::optional<int> number = number_in<int>(text.take_while(is_digit));
    if (!number) break;
    numbers.push_back(*number);
  } while (text.take('.'));
  while (numbers.size() > 1 && numbers.back() == 0) numbers.pop_back();
  return numbers;
}

const ToolkitRow* toolkit_of(AcceleratorKind kind, std::string_view version) {
  const ToolkitRow* found = nullptr;
  for (const ToolkitRow& row : toolkit_rows)
    if (row.kind == kind && release_of(row.from) <= release_of(version)) found = &row;
  return found;
}

bool covers_version(const WheelRow& row, std::string_view version) {
  const std::vector<int> release = release_of(version);
  return release_of(row.from) <= release && (row.below.empty() || release < release_of(row.below));
}

std::vector<std::string> architectures_in(const WheelRow& row) {
  const std::vector<std::string_view> names = split(row.architectures, ' ');
  return {names.begin(), names.end()};
}

/// Builds from source and vendors' builds have other local versions, such as +git1a2b3c.
bool may_be_official_wheel(const FrameworkBuild& build, const HostFacts& host) {
  const std::size_t plus = build.version.find('+');
  return host.arch == "x86_64" && !build.editable &&
         (plus == std::string::npos || build.version.compare(plus, 3, "+cu") == 0);
}

std::vector<std::string> architectures_of(std::string_view framework, const FrameworkBuild& build,
                                          const HostFacts& host) {
  if (!build.architectures->empty() || !may_be_official_wheel(build, host))
    return *build.architectures;
  for (const WheelRow& row : wheel_rows)
    if (row.framework == framework && release_of(row.cuda) == release_of(build.backend_version) &&
        covers_version(row, build.version))
      return architectures_in(row);
  return {};
}

/// Machine code (sm_86) or PTX (compute_86) for one compute capability.
struct CudaTarget {
  ComputeCapability capability;
  bool is_ptx = false;
  char suffix = '\0';  ///< 'a': this capability only; 'f': its major version only

  bool runs_on(ComputeCapability card) const {
    if (suffix == 'a') return card == capability;
    return card >= capability &&
           ((is_ptx && suffix == '\0') || card.major_number == capability.major_number);
  }
};

std::vector<CudaTarget> cuda_targets(const std::vector<std::string>& architectures) {
  std::vector<CudaTarget> targets;
  for (const std::string& name : architectures) {
    TextCursor text(name);
    const bool is_ptx = text.take("compute_");
    if (!is_ptx && !text.take("sm_")) continue;
    if (const std::optional<int> number = number_in<int>(text.take_while(is_digit)))
      targets.push_back(
          {{*number / 10, *number % 10}, is_ptx, text.at_end() ? '\0' : text.rest().front()});
  }
  std::ranges::sort(targets, {}, &CudaTarget::capability);
  return targets;
}

std::optional<BuildMismatch> check_capability(const std::vector<CudaTarget>& targets,
                                              const ToolkitRow* toolkit, ComputeCapability card) {
  const auto needs = [&](const std::string& what) {
    return BuildMismatch{BuildMismatch::Cause::architecture, "compute capability " + what,
                         to_string(card)};
  };
  if (std::ranges::any_of(targets, [&](const CudaTarget& each) { return each.runs_on(card); }))
    return std::nullopt;
  const ComputeCapability lowest = !targets.empty()     ? targets.front().capability
                                   : toolkit != nullptr ? toolkit->min_capability
                                                        : ComputeCapability{};
  if (card < lowest) return needs(to_string(lowest) + " or newer");
  if (targets.empty()) return std::nullopt;
  const int highest = targets.back().capability.major_number;
  if (card.major_number > highest) return needs(std::to_string(highest) + ".x or older");
  std::vector<std::string> listed;
  for (const CudaTarget& each : targets)
    if (listed.empty() || listed.back() != to_string(each.capability))
      listed.push_back(to_string(each.capability));
  return needs(joined(listed, " or "));
}

std::optional<BuildMismatch> check_driver(const ToolkitRow* toolkit, const HostFacts& host,
                                          const Accelerator& card) {
  const bool is_amd = card.kind == AcceleratorKind::rocm;
  // The amdgpu module that ships with the kernel has no version, so the kernel's is reported.
  if (toolkit == nullptr || (is_amd && card.driver == host.kernel)) return std::nullopt;
  const std::vector<int> driver = release_of(card.driver);
  if (driver.empty() || driver >= release_of(toolkit->min_driver)) return std::nullopt;
  return BuildMismatch{BuildMismatch::Cause::driver,
                       (is_amd ? "amdgpu driver " : "NVIDIA driver ") +
                           std::string(toolkit->min_driver) + " or newer",
                       card.driver};
}

std::optional<BuildMismatch> check_gfx_target(const std::vector<std::string>& architectures,
                                              const std::string& card) {
  if (architectures.empty() || card.empty() || std::ranges::count(architectures, card) > 0)
    return std::nullopt;
  return BuildMismatch{BuildMismatch::Cause::architecture, "one of " + joined(architectures, ", "),
                       card};
}

}  // namespace

std::optional<BuildMismatch> find_mismatch(std::string_view framework, const FrameworkBuild& build,
                                           const HostFacts& host, const Accelerator& card) {
  // With several backends, the version does not say which one it belongs to.
  if (build.backends != std::vector{card.kind}) return std::nullopt;
  const ToolkitRow* toolkit = toolkit_of(card.kind, build.backend_version);
  if (auto mismatch = check_driver(toolkit, host, card)) return mismatch;
  if (card.kind == AcceleratorKind::rocm)
    return check_gfx_target(*build.architectures, *card.architecture);
  if (!card.compute_capability) return std::nullopt;
  return check_capability(cuda_targets(architectures_of(framework, build, host)), toolkit,
                          *card.compute_capability);
}

bool may_lack_jetson_code(std::string_view framework, const FrameworkBuild& build,
                          const HostFacts& host, const Accelerator& card) {
  constexpr auto jetsons =
      std::to_array<ComputeCapability>({{5, 3}, {6, 2}, {7, 2}, {8, 7}, {10, 1}});
  const ComputeCapability capability = card.compute_capability.value_or(ComputeCapability{});
  const std::vector<int> cuda = release_of(build.backend_version);
  if (std::ranges::count(jetsons, capability) == 0 ||
      build.backends != std::vector{AcceleratorKind::cuda} || cuda.empty() ||
      cuda >= release_of("13.2"))
    return false;
  const std::vector<CudaTarget> targets = cuda_targets(architectures_of(framework, build, host));
  return !targets.empty() && std::ranges::none_of(targets, [&](const CudaTarget& each) {
    return each.capability == capability || (each.is_ptx && each.runs_on(capability));
  });
}

std::string suggest_variant(std::string_view framework, const FrameworkBuild& build,
                            const HostFacts& host, const Accelerator& card) {
  if (card.kind != AcceleratorKind::cuda || host.arch != "x86_64") return "";
  const WheelRow* best = nullptr;
  for (const WheelRow& row : wheel_rows) {
    FrameworkBuild wheel;
    wheel.backends = {card.kind};
    wheel.backend_version = row.cuda;
    wheel.architectures = architectures_in(row);
    if (row.framework != framework || find_mismatch(framework, wheel, host, card)) continue;
    if (best == nullptr || covers_version(row, build.version) ||
        !covers_version(*best, build.version))
      best = &row;
  }
  if (best == nullptr) return "";
  std::string digits(best->cuda);
  const bool has_minor = std::erase(digits, '.') > 0;
  return (has_minor ? "cu" : "cuda") + digits;
}

std::string cpu_only_warning(const PythonEnvironment& environment) {
  std::vector<std::string> names;
  for (const auto& [name, build] : environment.frameworks) {
    if (!computes_on_devices(name)) continue;
    if (!build.backends.empty()) return "";
    names.push_back(name + " " + build.version);
  }
  if (names.empty()) return "";
  return "warning: " + in_words(names) + " in " + environment.name +
         (names.size() == 1 ? " is a CPU-only build" : " are CPU-only builds") +
         " and will not use the job's GPU";
}

}  // namespace gpl
