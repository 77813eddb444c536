#include "attempt/keeper/hiding_check.h"

#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <utility>

#include "attempt/isolation/errands.h"
#include "gpl/config/job_accounts.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/posix/mount_namespace.h"
#include "gpl/posix/privileges.h"
#include "gpl/posix/this_process.h"

namespace gpl::attempt {
namespace {

/// Without persistence mode, nvidia-smi can need 25 seconds.
constexpr std::int64_t card_listing_timeout_ms = 30'000;
constexpr std::size_t max_hiding_problem_bytes = 200;

bool has_listed_cards(const probe::ProbeAnswer& answer) {
  return answer.ending == probe::ProbeAnswer::Ending::exited && answer.number == 0;
}

/// Blocks, and changes this process's mounts.
HidingVerdict test_hiding(const Accelerator& card) {
  const std::optional<probe::DeviceNodes> nodes = probe::nodes_of_other_cards({card});
  const probe::DeviceProbeOptions options;
  const std::string tool = probe::find_nvidia_tool(options).path;
  if (!nodes || nodes->nvidia.empty() || tool.empty()) return {};
  std::shared_ptr<JobNamespace> space;
  const auto list_cards = [&] {
    if (space) return run_in(*space, {tool, "-L"}, milliseconds(card_listing_timeout_ms));
    return probe::run_probes({{{{tool, "-L"}, options.environment, "/"}, card_listing_timeout_ms}})
        .front();
  };
  const probe::ProbeAnswer outside = list_cards();
  // The namespace is created in the same way as those of jobs.
  if (posix::isolates_jobs())
    space = open_and_await(config::anonymous_owner, *nodes).value_or(nullptr);
  if (posix::isolates_jobs()
          ? !space
          : !posix::enter_mount_namespace() || !posix::hide_device_nodes(nodes->nvidia, nodes->drm))
    return {HidingVerdict::Kind::unknown, "cannot create a mount namespace"};
  HidingVerdict verdict =
      judge_hiding(outside, has_listed_cards(outside) ? list_cards() : outside, card.uuid);
  if (verdict.kind != HidingVerdict::Kind::breaks_driver) return verdict;
  // One passing error of the driver must not turn isolation off.
  ::sleep(1);
  return judge_hiding(outside, list_cards(), card.uuid);
}

}  // namespace

HidingVerdict judge_hiding(const probe::ProbeAnswer& outside, const probe::ProbeAnswer& inside,
                           const std::string& uuid) {
  using Kind = HidingVerdict::Kind;
  const auto has = [](std::string_view text, std::string_view part) {
    return text.find(part) != std::string_view::npos;
  };
  if (!has_listed_cards(outside) || !has(outside.out, uuid) ||
      inside.ending != probe::ProbeAnswer::Ending::exited)
    return {Kind::unknown, "'nvidia-smi -L' fails or does not respond"};
  const std::string printed = inside.out + "\n" + inside.err;
  bool lists_others = false;
  for (const std::string_view line : split(printed, '\n')) {
    const std::string lower = to_lower(line);
    const bool is_error = has(lower, "unable to") || has(lower, "failed") || has(lower, "error");
    if (is_error && !has(outside.out, line) && !has(outside.err, line))
      return {Kind::breaks_driver,
              "prints " + in_quotes(trimmed(line).substr(0, max_hiding_problem_bytes))};
    lists_others = lists_others || (line.starts_with("GPU ") && !has(line, uuid));
  }
  if (inside.number != 0)
    return {Kind::breaks_driver, "exits with status " + std::to_string(inside.number)};
  if (!has(inside.out, uuid)) return {Kind::breaks_driver, "does not list the remaining GPU"};
  return {lists_others ? Kind::still_lists_others : Kind::works};
}

void HidingCheck::start() {
  if (!site_.options.hides_other_gpus || tries_left_ == 0 || result_.valid()) return;
  // With the last card, the driver has to skip hidden ones before it finds the remaining one.
  const std::vector<Accelerator>& cards = site_.offer.accelerators;
  const auto card = std::find_if(cards.rbegin(), cards.rend(), [](const Accelerator& each) {
    return each.kind == AcceleratorKind::cuda && each.usable && !each.uuid.empty();
  });
  if (card == cards.rend()) return;
  Result<posix::Pipe> pipe = posix::make_pipe();
  const pid_t pid = pipe.ok() ? ::fork() : -1;
  if (pid < 0) return;
  if (pid == 0) {
    const int result = pipe.value().write.get();
    posix::signal_when_parent_ends(SIGKILL);
    forget_helper();
    posix::close_descriptors_but({result});
    const HidingVerdict verdict = test_hiding(*card);
    (void)posix::write_all(result, static_cast<char>(verdict.kind) + verdict.problem);
    ::_exit(0);
  }
  --tries_left_;
  child_ = site_.family.add(pid);
  result_ = std::move(pipe.value().read);
  site_.hiding.is_being_checked = true;
}

std::optional<std::string> HidingCheck::step() {
  using Kind = HidingVerdict::Kind;
  constexpr std::size_t max_result_bytes = 2048;
  if (!result_.valid() || site_.family.has(child_)) return std::nullopt;
  const std::string result = posix::read_bytes(result_.get(), max_result_bytes).value_or("");
  result_.reset();
  site_.hiding.is_being_checked = false;
  const Kind kind = result.empty() ? Kind::unknown : static_cast<Kind>(result.front());
  if (kind != Kind::unknown) tries_left_ = 0;
  if (kind == Kind::unknown && result.size() > 1)
    return "cannot test hide_other_gpus against the NVIDIA driver: " + result.substr(1);
  if (kind == Kind::still_lists_others)
    return "'nvidia-smi -L' still lists the GPUs that hide_other_gpus hides. Run 'gpl doctor "
           "--gpus' to check that each job gets its own GPU";
  if (kind != Kind::breaks_driver) return std::nullopt;
  site_.hiding.problem =
      "hide_other_gpus does not work with the NVIDIA driver on " + site_.offer.name +
      ": with the other GPUs hidden, 'nvidia-smi -L' " + result.substr(1) +
      ". Jobs with NVIDIA GPUs now run without hiding, so they can open other jobs' GPUs";
  return site_.hiding.problem;
}

}  // namespace gpl::attempt
