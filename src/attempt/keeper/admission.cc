#include "attempt/keeper/admission.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "attempt/attempt_mounts.h"
#include "gpl/posix/privileges.h"
#include "gpl/posix/this_process.h"
#include "gpl/probe/container_runtimes.h"

namespace gpl::attempt {
namespace {

// Of a placing: one runs, the guard has the next, the third gets the files of the first.
constexpr int least_admitted = 3;
// Some are made ready in one go, which takes a fifth less time than one by one.
constexpr int most_admitted = 10;
// Not with more attempts than this: each has six descriptors, and a user only so many pipes.
constexpr std::size_t few_attempts = 32;
// What forbade one may have been a full disk.
constexpr Duration overlays_again_after = seconds(60);

/// With more attempts than this none is admitted before its turn: those that run need the
/// descriptors.
std::size_t count_roomy_attempts() {
  constexpr rlim_t share_of_each = 32;
  return posix::max_open_files() / share_of_each;
}

}  // namespace

void Admission::queue(const wire::to_keeper::Start& start) {
  const auto shared = std::make_shared<const wire::to_keeper::Start>(start);
  const AttemptId slot = *start.order.slot;
  const auto add = [&](TaskId task) {
    const Fence fence{start.order.fence.epoch, start.order.fence.attempt, task};
    if (find(fence) != nullptr || deps_.ends.has(fence) || is_queued(fence)) return;
    (slot == AttemptId{} ? queued_ : in_slots_).emplace(fence, QueuedTask{shared, start.followed});
    if (slot != AttemptId{})
      deps_.held.add(fence, start.order.description, slot, *start.order.gate);
  };
  add(start.order.fence.task);
  for (const TaskId task : start.others) add(task);
  if (slot == AttemptId{}) admit_early();
}

bool Admission::admit_next() {
  bool has_admitted = admit_due(1, 1);
  if (in_slots_.empty() || awaits_sync()) return has_admitted;
  for (const Fence& fence : deps_.held.firsts_in_slots()) {
    if (!in_slots_.contains(fence) || !deps_.held.has_slot(fence)) continue;
    admit(in_slots_.extract(fence));
    has_admitted = true;
  }
  return has_admitted;
}

void Admission::admit_early() { admit_due(least_admitted, most_admitted); }

void Admission::prepare_waiting() {
  const Moment until = array_lower_until_;  // Only the peer's responses renew it.
  for (const wire::to_keeper::Staged& staged : std::exchange(self_staged_, {})) take_staged(staged);
  array_lower_until_ = until;
  std::erase_if(unprepared_,
                [this](const auto& each) { return prepare(each.first, *each.second); });
}

bool Admission::cancel_queued(const Fence& fence) {
  const auto entry = (in_slots_.contains(fence) ? in_slots_ : queued_).extract(fence);
  if (entry.empty()) return false;
  deps_.ends.has_ended(entry.mapped().start->order.job, fence, Cancelled{}, true);
  return true;
}

void Admission::follow_queued(const Fence& fence, bool is_followed) {
  for (Queued* tasks : {&queued_, &in_slots_})
    if (const auto task = tasks->find(fence); task != tasks->end())
      task->second.followed = is_followed;
}

void Admission::drop_queued() {
  queued_.clear();
  for (const auto& [fence, task] : std::exchange(in_slots_, {})) deps_.held.remove(fence);
}

KeptAttempt* Admission::find(const Fence& fence) const {
  const auto found = deps_.attempts.find(fence);
  return found != deps_.attempts.end() ? found->second.get() : nullptr;
}

/// Attempts keep their descriptors until their outcomes are durable, so short tasks wait for a slow
/// disk.
bool Admission::awaits_sync() const {
  static const std::size_t roomy = count_roomy_attempts();
  const auto is_over = [](const auto& each) { return each.second->over(); };
  return deps_.attempts.size() >= roomy && deps_.ends.is_syncing() &&
         std::cmp_greater_equal(std::ranges::count_if(deps_.attempts, is_over), roomy);
}

Result<std::unique_ptr<KeptAttempt>> Admission::make_run(AttemptOrder order,
                                                         const wire::to_keeper::Start& start) {
  if (Status room = deps_.beginning.journal.reserve(deps_.attempts.size() + 1); !room.ok())
    return std::move(room).error();
  Result<AttemptFolder> folder = deps_.beginning.folders.make(order.fence);
  if (!folder.ok()) return std::move(folder).error();
  const JobDescription& job = order.description;
  Status ready =
      folder.value().make_directory(job.tree.empty() ? layout_of(job.spec).directory : "");
  if (ready.ok()) ready = folder.value().write_project_path("");
  if (!ready.ok()) return ready.error();
  // After a pause: a cleaner of /tmp may have come by.
  if (std::string temp = deps_.attempts.empty() ? folder.value().take_temp_folder() : "";
      !temp.empty())
    folder.value().is_untouched_temp_folder(temp) ? folder.value().give_temp_folder(temp)
                                                  : deps_.site.removal.remove_temp_folder(temp);
  KeptOutput output =
      KeptOutput::make_later(folder.value().descriptor(), deps_.site.options.output_cap_bytes);
  std::unique_ptr<Runner> runner = deps_.interpreters.runner_for(order, start);
  std::string temp = folder.value().has_temp_folder() ? "" : TempFolder::plan();
  return std::make_unique<KeptAttempt>(deps_.site, std::move(order), std::move(folder).value(),
                                       std::move(output), std::move(temp), std::move(runner));
}

bool Admission::admit_due(int least, int most) {
  static const std::size_t roomy = count_roomy_attempts();
  const auto ahead = [&] {
    return deps_.attempts.size() >= roomy          ? 1
           : deps_.attempts.size() >= few_attempts ? least
                                                   : most;
  };
  const bool is_disk_behind = awaits_sync();
  const std::size_t queued = queued_.size();
  for (auto next = queued_.begin(); next != queued_.end();) {
    const auto end = queued_.upper_bound(last_placed_with(next->first));
    const bool waits = is_disk_behind &&
                       std::holds_alternative<Array>(next->second.start->order.description.shape);
    if (!waits && is_among_next(deps_.attempts, next->first, least))
      while (next != end && is_among_next(deps_.attempts, next->first, ahead()))
        admit(queued_.extract(next++));
    next = end;
  }
  return queued_.size() != queued;
}

void Admission::admit(Queued::node_type entry) {
  const Fence& fence = entry.key();
  const wire::to_keeper::Start& start = *entry.mapped().start;
  if (start.order.slot.is_default()) deps_.held.add(fence, start.order.description);
  AttemptOrder order = start.order;
  order.fence = fence;
  Result<std::unique_ptr<KeptAttempt>> run = make_run(std::move(order), start);
  if (!run.ok()) {
    deps_.tell(wire::from_keeper::KeeperNote{run.error().message});
    return deps_.ends.has_ended(start.order.job, fence, failure_of(run.error()), false);
  }
  KeptAttempt& begun = *(deps_.attempts[fence] = std::move(run).value());
  begun.confine(*start.limits, *start.isolation);
  // Unknown owners must not share a cache.
  if (start.submitter != Submitter{}) begun.use_cache_of(start.submitter);
  begun.allow_record([&journal = deps_.beginning.journal] {
    return journal.make_room_for_output(max_packed_record_bytes);
  });
  begun.follow(entry.mapped().followed, 0, 0);
  if (!start.remark.empty()) begun.output().add_message(start.remark, deps_.site.loop.now());
  if (!prepare(fence, start)) unprepared_[fence] = entry.mapped().start;
}

bool Admission::prepare(const Fence& fence, const wire::to_keeper::Start& start) {
  KeptAttempt* run = find(fence);
  if (run == nullptr || !run->preparing()) return true;
  if (!paths_.are_known(run->order())) return false;
  if (run->mounts().isolation() != nullptr) {
    posix::start_isolating_jobs();
    Result<std::shared_ptr<JobNamespace>> space = namespaces_.find(*run);
    if (!space.ok()) {
      // Its successor will be the installed binary, like the helper.
      if (space.error().message == helper::other_build_message) deps_.retire();
      run->end_as(FailedToStart{EBUSY, 125,
                                "cannot isolate jobs on " + deps_.site.offer.name + ": " +
                                    space.error().message},
                  {});
      return true;
    }
    if (!space.value()) return false;
    run->mounts().enter(std::move(space).value());
  }
  if (!start.order.description.tree.empty()) {
    deps_.copies.await(fence, start.secrets);
    return true;
  }
  run->begin(start.secrets);
  if (deps_.attempts.size() <= few_attempts && !is_among_next(deps_.attempts, fence, 1))
    run->make_ready();
  return true;
}

void Admission::ask_for_files(const KeptAttempt& run) {
  if (array_lower_ && deps_.site.loop.now() < array_lower_until_ &&
      array_lower_->first == run.order().fence.placing()) {
    self_staged_.push_back({run.order().fence, "", false, array_lower_->second});
    return deps_.site.stir();
  }
  deps_.tell(wire::from_keeper::NeedsFiles{
      run.order().fence, run.order().job,
      deps_.site.loop.now() >= overlays_from_ &&
          *run.order().description.requirement.guard_id == 0 &&
          !*run.order().description.requirement.no_same_path &&
          // SaveWatch and Placeholders could not reach the overlay of another account.
          !(run.mounts().isolation() != nullptr &&
            (run.order().description.checkpoint ||
             *layout_of(run.order().description.spec).withholds)) &&
          !probe::needs_host_mounts(run.order().description.requirement, deps_.site.offer.host),
      run.mounts().overlay_costs_namespace()});
}

void Admission::take_staged(const wire::to_keeper::Staged& staged) {
  const std::string from =
      AttemptFolder::staged_path_of(deps_.site.options.state_folder + "/attempts", staged.attempt);
  KeptAttempt* run = find(staged.attempt);
  const bool has_files = staged.lower.empty() || *staged.has_upper;
  if (run == nullptr || !run->preparing() || !deps_.copies.awaits(staged.attempt)) {
    // It was ended meanwhile.
    if (staged.why_not.empty() && has_files)
      deps_.site.removal.remove_tree(deps_.beginning.folders.descriptor(), from);
    return;
  }
  const auto fail = [&](FailedToStart failed) { run->end_as(std::move(failed), {}); };
  if (!staged.why_not.empty()) return fail({staged.errno_value, 125, staged.why_not});
  Status taken = has_files ? run->folder().take_staged(from) : success();
  if (taken.ok() && !staged.lower.empty() && !run->mount(staged.lower)) {
    overlays_from_ = deps_.site.loop.now() + overlays_again_after;
    array_lower_.reset();
    if (has_files) taken = run->folder().drop_staged();
    if (taken.ok()) return ask_for_files(*run);
  }
  if (!has_files)
    taken = run->folder().write_staged(staged.tree->empty() ? run->order().description.tree
                                                            : *staged.tree);
  if (!taken.ok()) return fail(failure_of(taken.error()));
  if (!staged.remark->empty()) run->output().add_message(*staged.remark, deps_.site.loop.now());
  const JobDescription& job = run->order().description;
  if (!has_files && staged.tree->empty() && std::holds_alternative<Array>(job.shape) &&
      !job.checkpoint && !job.spec.calls && run->mounts().isolation() == nullptr) {
    array_lower_.emplace(staged.attempt.placing(), staged.lower);
    array_lower_until_ = deps_.site.loop.now() + seconds(1);
    deps_.copies.has_bare_overlay(staged.attempt);
  }
  deps_.copies.staged(*run, staged.can_be_shared);
}

}  // namespace gpl::attempt
