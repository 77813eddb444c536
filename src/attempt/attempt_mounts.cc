#include "attempt/attempt_mounts.h"

#include <filesystem>

#include <unistd.h>

#include "attempt/attempt_launch.h"
#include "attempt/gpu_warnings.h"
#include "attempt/isolation/isolated_files.h"
#include "attempt/mount_view.h"
#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/artifact/folder.h"
#include "gpl/attempt/job_cache.h"
#include "gpl/attempt/lent_work.h"
#include "gpl/core/job_paths.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/probe/machine.h"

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
  return order_.description.tree + layout_of(order_.description.spec).directory +
         (isolation_ ? "//" + std::to_string(isolation_->account.uid) : "");
}

Status AttemptMounts::isolate(const std::string& lower) {
  auto mounts = prepare_isolated_files(order_, site_, folder_, *isolation_, lower);
  if (!mounts.ok()) return mounts.error();
  if (lower.empty()) {
    move_to_stable_path();
    mounts.value().front().path = mounts.value().front().source = work_path_;
  }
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
  return posix::seen_in(view_holder(), work_path_);
}

std::string AttemptMounts::visible_directory() const {
  return job_directory_in(visible_work_path(), order_.description.spec);
}

void AttemptMounts::move_to_stable_path() {
  const JobDescription& job = order_.description;
  if (!job.checkpoint || !*job.spec.layout || work_path_ != folder_.work_path()) return;
  const std::string link = visible_work_path() + "/" + std::string(former_path_link);
  former_path_ = artifact::read_link(AT_FDCWD, link.c_str()).value_or("");
  if (!former_path_.starts_with('/') || !lies_in_a_folder(former_path_.substr(1)))
    former_path_.clear();
  std::vector<std::string> names;
  for (const std::string_view name : split(former_path_, '/'))
    if (name.starts_with(stable_name_prefix)) names.emplace_back(name);
  names.push_back(std::string(stable_name_prefix) + std::to_string(order_.job.value) + "." +
                  std::to_string(first_node_of(job, order_.fence.task).value));
  for (const std::string& name : names)
    if (lend_work_to_name(folder_.path(), name)) break;
  work_path_ = locate_work(folder_.path());
}

void AttemptMounts::return_work() {
  // After a failure, the peer tries again when it collects the files.
  if (work_path_ != folder_.work_path() && reclaim_work(folder_.path()).ok())
    work_path_ = folder_.work_path();
}

std::string AttemptMounts::project_path() const {
  const JobSpec& spec = order_.description.spec;
  return std::string(ancestor_of(spec.folder, project_levels(spec)));
}

bool AttemptMounts::is_away() const {
  const std::string& identity = *layout_of(order_.description.spec).identity;
  return !identity.empty() && !site_.can_access(test_of({project_path(), identity}));
}

bool AttemptMounts::has_other_project() const {
  return is_away() && site_.can_access({project_path(), real_directory_test});
}

bool AttemptMounts::needs_project_path() const {
  const JobDescription& job = order_.description;
  return *job.requirement.same_path || has_other_project() ||
         (is_away() && layout_of(job.spec).contains_path && !*job.requirement.no_same_path);
}

FailedToStart AttemptMounts::mount_failure(int errno_value) const {
  const JobDescription& job = order_.description;
  const std::string place = printable(project_path()) + " on " + site_.offer.name;
  const std::string cause =
      "cannot mount the job's copy at " + place + ": " +
      (errno_value == EBUSY ? "another account could remove that directory"
       : isolation_         ? posix::errno_text(errno_value)
                            : posix::errno_text(errno_value) + ". This needs user namespaces");
  if (*job.requirement.same_path) return {0, 125, "--same-path: " + cause};
  std::string message =
      *job.requirement.no_same_path
          ? "with --no-same-path, the job could read the other directory " + place + ". Rename it"
      : layout_of(job.spec).contains_path
          ? cause + ". The path is in " + printable(layout_of(job.spec).path_users) +
                ". If the job does not use it, pass --no-same-path"
          : cause + ". The job could otherwise read the other directory at that path. Rename it";
  return {0, 125, std::move(message), false, true};
}

ProjectMount AttemptMounts::project_mount() const {
  using When = ProjectMount::When;
  const JobDescription& job = order_.description;
  const JobLayout& layout = layout_of(job.spec);
  if (!*job.spec.layout) return {};
  const bool is_refused = *job.requirement.no_same_path;
  const bool is_required = needs_project_path();
  // The path of an earlier attempt counts for more, because its checkpoint may contain it.
  const bool is_wanted = is_away() && (former_path_.empty() || former_path_ == project_path());
  if (!is_required && !job.checkpoint && (!is_wanted || is_refused)) return {};
  ProjectMount project;
  project.source = ancestor_of(job_directory_in(work_path_, job.spec), layout.project_levels);
  const std::string submitted = project_path();
  if (is_required || is_wanted) {
    project.target = submitted;
  } else if (std::error_code missing;
             !former_path_.empty() &&
             former_path_ != std::filesystem::weakly_canonical(project.source, missing)) {
    project.target = former_path_;
  }
  if (project.target.empty()) return project;
  if (!former_path_.empty())
    project.checkpoint = relative_path(artifact::root_of(*job.checkpoint, {}));
  project.former = former_path_;
  if (*job.requirement.image) {
    if (is_required || project.target != submitted ||
        !site_.can_access({project.target, real_directory_test}))
      project.when = When::in_container;
  } else if (is_required) {
    project.when = is_refused ? When::refused : When::always;
  } else if (!is_refused &&
             (is_wanted || isolation_ || view_ || ::geteuid() == 0 || former_path_ == submitted)) {
    project.when = When::if_missing;
  }
  static const std::string home = probe::current_user().home;
  project.kept = {site_.options.state_folder, order_.allocation.environment,
                  isolation_ ? isolation_->account.home : home};
  if (job.requirement.python) project.kept.push_back(job.requirement.python->environment.root);
  for (const WorkerData& data : worker_data_of(job.spec)) project.kept.push_back(data.path);
  return project;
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

bool AttemptMounts::overlay_costs_namespace() const {
  if (::geteuid() == 0 || isolation_) return false;
  const Requirement& needs = order_.description.requirement;
  // A container's runtime mounts the project by itself.
  if (!*needs.image && (*needs.same_path || is_away())) return false;
  const std::optional<probe::DeviceNodes> nodes = nodes_to_hide();
  return !nodes || nodes->empty();
}

Status AttemptMounts::complete(std::shared_ptr<JobCache>& cache) {
  if (isolation_ && !mounts_)
    if (Status isolated = isolate(""); !isolated.ok()) return isolated;
  if (!isolation_ && !view_) mount("");
  if (!isolation_) move_to_stable_path();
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
  return job_directory_in(mounts_ ? mounts_->mounts().front().source : visible_work_path(),
                          order_.description.spec);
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
