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
  if (image == nullptr || choose_runtime(*image, host)) return;
  const std::string asked = format_runtimes(runtimes_for(*image), " or ");
  const std::string has = format_runtimes(*host.container_runtimes, ", ");
  reasons.push_back({.code = ReasonCode::container_runtime,
                     .text = "the image needs " + asked + ", but the machine has " +
                             (has.empty() ? "no container runtime" : "only " + has),
                     .subject = "image",
                     .asked = asked,
                     .has = has,
                     .remedies = {{asked + " is installed on gpl's PATH there", "", 20}}});
}

}  // namespace gpl
