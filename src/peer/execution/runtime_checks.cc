#include "peer/execution/runtime_checks.h"

#include <algorithm>
#include <utility>

namespace gpl::peer {
namespace {

constexpr Duration max_retry_delay = seconds(300);

}  // namespace

bool RuntimeChecks::set_choice(config::RuntimeChoice choice) {
  if (choice == choice_) return false;
  choice_ = std::move(choice);
  for (const ContainerRuntime runtime : choice_.allowed)
    if (retries_.try_emplace(runtime).second) check(runtime);
  return true;
}

void RuntimeChecks::check(ContainerRuntime runtime) {
  pool_.ask(
      ticket_,
      [runtime, given_up = given_up_] {
        return probe::check_runtime(runtime, true, given_up.get());
      },
      [this, runtime](probe::RuntimeCheck result) {
        if (!result.has_passed()) {
          Retry& retry = retries_.at(runtime);
          retry.timer = loop_.after(retry.delay, [this, runtime] { check(runtime); });
          retry.delay = std::min(milliseconds(2 * retry.delay.count_ms), max_retry_delay);
        }
        if (is_tested(runtime) && results_.at(runtime) == result) return;
        results_.insert_or_assign(runtime, std::move(result));
        changed_();
      },
      Pool::Length::lengthy);
}

void RuntimeChecks::describe(HostFacts& host) const {
  host.container_runtimes = choice_.allowed;
  for (const ContainerRuntime runtime : choice_.allowed)
    if (is_tested(runtime)) probe::apply_check(results_.at(runtime), host);
}

std::vector<Finding> RuntimeChecks::findings() const {
  std::vector<Finding> found = choice_.excluded;
  for (const ContainerRuntime runtime : choice_.allowed)
    found.push_back(is_tested(runtime)
                        ? probe::finding_of(results_.at(runtime))
                        : Finding{Finding::Level::ok, std::string(enumerator_name(runtime)),
                                  "its test is in progress, and jobs wait for the result"});
  return found;
}

}  // namespace gpl::peer
