#include "core/place/platform_fit.h"

#include <algorithm>

#include "gpl/core/text.h"

namespace gpl {
namespace {

std::string format_runtimes(const std::vector<ContainerRuntime>& runtimes,
                            std::string_view between) {
  std::vector<std::string> names;
  names.reserve(runtimes.size());
  for (const ContainerRuntime runtime : runtimes) names.emplace_back(enumerator_name(runtime));
  return joined(names, between);
}

/// An emulator is enough for a detected platform, but not for --platform.
bool runs_emulated(const Requirement& requirement, const Platform& needed, const HostFacts& host) {
  return !*requirement.platform && needed.os == host.os &&
         std::ranges::count(*host.emulated_architectures, needed.arch) > 0;
}

Reason lack_of_runtime(const ContainerImage& image, const HostFacts& host) {
  const auto suiting = [&](std::vector<ContainerRuntime> runtimes) {
    std::erase_if(runtimes, [&](ContainerRuntime each) { return !can_run(each, image); });
    return runtimes;
  };
  Reason reason{.code = ReasonCode::container_runtime, .subject = "image"};
  // The message names one runtime of each family.
  reason.asked =
      format_runtimes(suiting({ContainerRuntime::apptainer, ContainerRuntime::podman}), " or ");
  reason.has = format_runtimes(*host.container_runtimes, ", ");
  if (const auto without_cuda = suiting(*host.container_runtimes); !without_cuda.empty()) {
    reason.text = "the machine's " + format_runtimes(without_cuda, " and ") +
                  " cannot pass NVIDIA GPUs to a container";
    reason.remedies = {{"its runtime is set up for GPUs", "'gpl doctor' there has the reason", 20}};
    return reason;
  }
  reason.text = "the image needs " + reason.asked + ", but the machine has " +
                (reason.has.empty() ? "no container runtime" : "only " + reason.has);
  reason.remedies = {{reason.asked + " is installed on gpl's PATH there",
                      "the system worker cannot use podman; 'gpl doctor' there lists the runtimes "
                      "that are installed but unused",
                      20}};
  return reason;
}

}  // namespace

void judge_platform(const Requirement& requirement, const HostFacts& host,
                    std::vector<Reason>& reasons) {
  const ContainerImage* image = requirement.image->get();
  if (const Platform* needed = requirement.needed_platform();
      needed != nullptr && !satisfies(host, *needed) &&
      !runs_emulated(requirement, *needed, host)) {
    Reason reason{ReasonCode::platform, "", "platform", to_string(*needed),
                  to_string(platform_of(host))};
    if (*requirement.platform) {
      reason.text = "platform " + reason.asked + " requested, but the machine is " + reason.has;
      reason.remedies = {{"you omit --platform", "the machine is " + reason.has}};
    } else {
      const std::string what = image != nullptr && image->is_staged ? "the image" : "the program";
      reason.text = what + " is built for " + reason.asked + ", but the machine is " + reason.has;
      reason.remedies = {{"you build " + what + " for " + reason.has,
                          needed->os == host.os ? "if it has an emulator, pass --platform any" : "",
                          20}};
    }
    reasons.push_back(std::move(reason));
  }
  if (image != nullptr && !choose_runtime(requirement, host))
    reasons.push_back(lack_of_runtime(*image, host));
  if (image == nullptr && *requirement.same_path && !*host.can_mount) {
    Reason reason{.code = ReasonCode::same_path, .subject = "same path"};
    reason.text = "--same-path needs Linux with user namespaces, which the machine does not offer";
    reason.remedies = {{"you omit --same-path"}};
    reasons.push_back(std::move(reason));
  }
}

}  // namespace gpl
