#include "attempt/attempt_mounts.h"

#include <unistd.h>

#include "attempt/attempt_launch.h"
#include "attempt/gpu_warnings.h"
#include "attempt/isolation/isolated_files.h"
#include "attempt/mount_view.h"
#include "gpl/attempt/job_cache.h"
#include "gpl/posix/file.h"

namespace gpl::attempt {

bool AttemptMounts::has_nvidia_card() const {
  const std::vector<DeviceClaim>& claims = order_.allocation.devices;
  return !claims.empty() && claims.front().device.kind == AcceleratorKind::cuda;
}

bool AttemptMounts::should_hide_others() const {
  return site_.options.hides_other_gpus && (site_.hiding.problem.empty() || !has_nvidia_card());
}

bool AttemptMounts::awaits_hiding_check() const {
  return site_.hiding.is_being_checked && has_nvidia_card();
}

std::optional<probe::DeviceNodes> AttemptMounts::nodes_to_hide() const {
  if (!should_hide_others()) return std::nullopt;
  std::vector<Accelerator> given;
  for (const DeviceClaim& claim : order_.allocation.devices) {
    const Accelerator* card = find_device(site_.offer.accelerators, claim.device);
    if (card == nullptr) return std::nullopt;
    given.push_back(*card);
  }
  return probe::nodes_of_other_cards(given);
}

void AttemptMounts::enter(std::shared_ptr<JobNamespace> space) {
  space_ = std::move(space);
  const std::optional<probe::DeviceNodes> nodes = nodes_to_hide();
  if (nodes && !nodes->empty()) other_cards_ = OtherCards::hidden;
  if (!nodes) report_visible_gpus("the device node of the job's GPU is unknown");
}

void AttemptMounts::report_visible_gpus(const char* reason) {
  if (should_hide_others() && !std::exchange(site_.has_reported_visible_gpus, true))
    notes_.push_back(std::string("hide_other_gpus has no effect: ") + reason);
}

std::string AttemptMounts::copy_key() const {
  return order_.description.tree + (isolation_ ? std::to_string(isolation_->account.uid) : "");
}

Status AttemptMounts::isolate(const std::string& lower) {
  const auto mounts = prepare_isolated_files(order_, site_, folder_, *isolation_, lower);
  if (!mounts.ok()) return mounts.error();
  auto mounted = MountSet::create(space_, mounts.value());
  if (!mounted.ok()) {
    (void)posix::remove_tree_at(folder_.descriptor(), AttemptFolder::overlay_name);
    return Error{mounted.error().code, "cannot isolate the job on " + site_.offer.name + ": " +
                                           mounted.error().message +
                                           ". See ISOLATION in gpl-worker(1)"};
  }
  mounts_ = std::move(mounted).value();
  return success();
}

std::string AttemptMounts::visible_work_path() const {
  return posix::seen_in(view_holder(), folder_.work_path());
}

/// An environment that has travelled is all jobs'. Its modes keep others from writing, but not
/// root.
bool AttemptMounts::mount(const std::string& lower) {
  if (isolation_) return isolate(lower).ok();
  const bool guards_python = groundwork_of(order_, site_).has_travelled && ::geteuid() == 0;
  const std::optional<probe::DeviceNodes> nodes = nodes_to_hide();
  const bool hides = nodes && !nodes->empty();
  const bool needs_view = !lower.empty() || guards_python || hides;
  // A warm interpreter stays in its first view, so a fork for each call would be wasted.
  const bool is_shareable =
      order_.description.spec.calls && guards_python && !hides && lower.empty();
  auto& shared = site_.call_view;
  if (is_shareable && shared.view && shared.environment == order_.allocation.environment &&
      site_.family.has(shared.view->holder())) {
    view_ = shared.view;
    return true;
  }
  if (needs_view) {
    view_ = MountView::make(site_.family, folder_,
                            {lower, guards_python ? order_.allocation.environment : "",
                             nodes.value_or(probe::DeviceNodes())});
  }
  if (is_shareable)
    shared = {order_.allocation.environment, view_,
              site_.loop.after(seconds(1), [&shared] { shared.view.reset(); })};
  if (view_ && hides) other_cards_ = OtherCards::hidden;
  // After a failed overlay, the job gets a plain copy and another attempt to mount.
  const bool stay_visible = !nodes || (hides && !view_ && lower.empty());
  if (stay_visible)
    report_visible_gpus(nodes ? "the worker cannot create a mount namespace"
                              : "the device node of the job's GPU is unknown");
  if (!needs_view) return true;
  std::erase_if(site_.views, [&](const auto& holder) { return !site_.family.has(holder); });
  if (view_) site_.views.push_back(view_->holder());
  return view_ != nullptr;
}

Status AttemptMounts::complete(std::shared_ptr<JobCache>& cache) {
  if (isolation_ && !mounts_)
    if (Status isolated = isolate(""); !isolated.ok()) return isolated;
  if (!isolation_ && !view_) mount("");
  if (!isolation_ || !cache) return success();
  // The mount lasts as long as the namespace, which spares later attempts a request to the helper.
  const Status mounted =
      space_->mount({posix::JobMount::Kind::writable, cache->path(), cache->path()});
  if (!mounted.ok()) {
    notes_.push_back("the job runs without a cache directory: " + mounted.error().message);
    cache.reset();
  }
  return success();
}

std::optional<JobAccount> AttemptMounts::account() const {
  return isolation_ ? std::optional(isolation_->account) : std::nullopt;
}

pid_t AttemptMounts::view_holder() const { return view_ ? view_->holder().pid : 0; }

std::vector<posix::JobMount> AttemptMounts::isolated_mounts() const {
  return mounts_ ? mounts_->mounts() : std::vector<posix::JobMount>();
}

std::string AttemptMounts::staged_files() const {
  // The source of the first mount is the private copy, or the lower layer of its overlay.
  return mounts_ ? mounts_->mounts().front().source : visible_work_path();
}

std::vector<std::string> AttemptMounts::take_gpu_warnings() {
  std::vector<std::string> warnings = gpu_warnings(order_, site_.offer, other_cards_);
  if (std::holds_alternative<Array>(order_.description.shape))
    drop_repeated_warnings(order_.job, warnings, site_.gpu_warnings);
  HidingState& hiding = site_.hiding;
  if (has_nvidia_card() && !hiding.problem.empty() && !std::exchange(hiding.has_warned_job, true))
    warnings.push_back("warning: " + hiding.problem);
  return warnings;
}

}  // namespace gpl::attempt
