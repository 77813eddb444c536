#include "gpl/core/container.h"

#include <algorithm>

#include "gpl/core/requirement.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

bool is_apptainer_uri(std::string_view reference) {
  return reference.starts_with("oras://") || reference.starts_with("library://");
}

}  // namespace

Status validate(const ContainerImage& image) {
  const std::string& reference = image.reference;
  const auto invalid = [&](const std::string& why) {
    return Error{Code::invalid, "--image " + in_quotes(reference) + ": " + why};
  };
  if (reference.size() > ContainerImage::max_reference_bytes)
    return invalid("the limit is " + counted(ContainerImage::max_reference_bytes, "byte"));
  if (reference.starts_with('/') && reference.find('\0') == std::string::npos) return success();
  std::string_view name = reference;
  if (name.starts_with("docker://") || is_apptainer_uri(name))
    name.remove_prefix(name.find("//") + 2);
  const auto is_allowed = [](char c) {
    return is_alphanumeric(c) || std::string_view("._-/:@").find(c) != std::string_view::npos;
  };
  if (!image.is_staged && !name.empty() && is_alphanumeric(name.front()) &&
      std::ranges::all_of(name, is_allowed) && name.find(":/") == std::string_view::npos)
    return success();
  return invalid(
      "expected a .sif file, a name such as ubuntu:24.04, or a docker://, oras:// or library:// "
      "URI");
}

bool can_run(ContainerRuntime runtime, const ContainerImage& image) {
  if (image.reference.starts_with('/') || is_apptainer_uri(image.reference))
    return is_apptainer_like(runtime);
  return !image.reference.starts_with("localhost/") || !is_apptainer_like(runtime);
}

bool may_use_cuda(const Requirement& requirement) {
  return requirement.gpus > 0 &&
         requirement.kind.value_or(AcceleratorKind::cuda) == AcceleratorKind::cuda;
}

std::optional<ContainerRuntime> choose_runtime(const Requirement& requirement,
                                               const HostFacts& host) {
  if (!*requirement.image) return std::nullopt;
  for (const ContainerRuntime runtime : *host.container_runtimes)
    if (can_run(runtime, **requirement.image) &&
        (!may_use_cuda(requirement) ||
         std::ranges::count(*host.runtimes_without_cuda, runtime) == 0))
      return runtime;
  return std::nullopt;
}

std::string image_argument(const ContainerImage& image, ContainerRuntime runtime) {
  if (image.is_staged) return "./" + std::string(ContainerImage::staged_path);
  if (image.reference.starts_with('/') || is_apptainer_uri(image.reference)) return image.reference;
  TextCursor cursor(image.reference);
  cursor.take("docker://");
  const std::string name(cursor.rest());
  if (is_apptainer_like(runtime)) return "docker://" + name;
  const std::size_t slash = name.find('/');
  if (slash == std::string::npos) return "docker.io/library/" + name;
  const bool has_registry = name.find_first_of(".:") < slash || name.starts_with("localhost/");
  return has_registry ? name : "docker.io/" + name;
}

}  // namespace gpl
