#include "attempt/keeper/private_copies.h"

#include <sys/stat.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <cstdio>
#include <limits>
#include <utility>

#include "attempt/attempt_mounts.h"
#include "gpl/posix/file.h"

namespace gpl::attempt {
namespace {

constexpr int copies_a_row = 2;
constexpr std::size_t most_idle = 16;
constexpr Duration idle_for = seconds(10);

bool is_short_of_space(const AttemptFolder& folder) {
  constexpr std::uint64_t ample_bytes = std::uint64_t{4} << 30U;
  struct statvfs disk = {};
  return ::fstatvfs(folder.descriptor(), &disk) == 0 && disk.f_bavail < disk.f_blocks / 2 &&
         disk.f_bavail * disk.f_frsize < ample_bytes;
}

}  // namespace

Fence last_placed_with(const Fence& fence) {
  return {fence.epoch, fence.attempt, TaskId{std::numeric_limits<std::uint64_t>::max()}};
}

bool is_among_next(const PrivateCopies::Attempts& attempts, const Fence& fence, int count) {
  int before = 0;
  for (auto other = attempts.lower_bound({fence.epoch, fence.attempt, TaskId{0}});
       other != attempts.end() && other->first < fence && before < count; ++other)
    if (!other->second->over()) ++before;
  return before < count;
}

void PrivateCopies::await(const Fence& fence, std::vector<wire::Secret> secrets) {
  awaiting_[fence].secrets = std::move(secrets);
}

void PrivateCopies::staged(KeptAttempt& run, bool can_be_shared) {
  const auto waiting = awaiting_.find(run.order().fence);
  if (waiting == awaiting_.end() || waiting->second.watch) return;
  // They must exist before the copy is watched.
  std::shared_ptr<Placeholders> placeholders = run.use_placeholders(nullptr);
  if (can_be_shared) waiting->second.watch = CopyWatch::begin(run.folder().work_path());
  if (!waiting->second.watch) return begin(waiting, nullptr);
  waiting->second.watch->placeholders = std::move(placeholders);
}

void PrivateCopies::ask_again() {
  for (auto& [fence, awaiting] : awaiting_)
    if (!awaiting.watch) awaiting.asked = false;
}

bool PrivateCopies::step() {
  bool goes_on = false;
  for (Idle& idle : idle_) goes_on = idle.watch->go_on() == CopyWatch::Progress::goes_on || goes_on;
  for (auto next = awaiting_.begin(); next != awaiting_.end();) {
    const auto waiting = next++;
    auto& [fence, awaiting] = *waiting;
    const auto run = attempts_.find(fence);
    if (run == attempts_.end() || !run->second->preparing()) continue;
    if (!awaiting.watch && !awaiting.asked) {
      if (!is_among_next(attempts_, fence, copies_a_row)) {  // nor are those behind it
        next = awaiting_.upper_bound(last_placed_with(fence));
      } else if (!give_idle(awaiting, *run->second)) {
        awaiting.asked = true;
        ask_(*run->second);
      }
    }
    if (!awaiting.watch) continue;
    const CopyWatch::Progress progress = awaiting.watch->go_on();
    if (progress == CopyWatch::Progress::goes_on) goes_on = true;
    if (progress == CopyWatch::Progress::failed) begin(waiting, nullptr);
    if (progress == CopyWatch::Progress::watched) begin(waiting, std::move(awaiting.watch));
  }
  return goes_on;
}

bool PrivateCopies::give_idle(Awaiting& awaiting, const KeptAttempt& run) {
  const auto idle = std::find_if(idle_.rbegin(), idle_.rend(), [&](const Idle& each) {
    return each.tree == run.mounts().copy_key();
  });
  if (idle == idle_.rend() || !idle->holder.give_work(run.folder())) return false;
  awaiting.watch = std::move(idle->watch);
  folders_.put_spare(std::move(idle->holder));
  idle_.erase(std::next(idle).base());
  return true;
}

void PrivateCopies::begin(Waiting waiting, std::unique_ptr<CopyWatch> watch) {
  auto node = awaiting_.extract(waiting);
  KeptAttempt& run = *attempts_.at(node.key());
  std::shared_ptr<Placeholders> used = run.use_placeholders(watch ? watch->placeholders : nullptr);
  if (watch) (watches_[node.key()] = std::move(watch))->placeholders = std::move(used);
  run.begin(std::move(node.mapped().secrets));
}

/// Whoever has asked has a copy of its own soon. Those that were placed with it come first.
PrivateCopies::Waiting PrivateCopies::next_for(const KeptAttempt& run) {
  const auto fits = [&](const auto& each) {
    const auto other = attempts_.find(each.first);
    return !each.second.asked && !each.second.watch && other != attempts_.end() &&
           other->second->preparing() &&
           other->second->mounts().copy_key() == run.mounts().copy_key();
  };
  const auto later = std::find_if(awaiting_.upper_bound(run.order().fence), awaiting_.end(), fits);
  return later != awaiting_.end() ? later : std::find_if(awaiting_.begin(), awaiting_.end(), fits);
}

bool PrivateCopies::pass_on(Moment now, const KeptAttempt& run) {
  // It was ended before its turn, perhaps with files that were there already.
  if (const auto waiting = awaiting_.find(run.order().fence); waiting != awaiting_.end())
    return !waiting->second.watch;
  if (bare_overlays_.erase(run.order().fence) > 0) return set_overlay_aside(run.folder());
  auto watch = watches_.extract(run.order().fence);
  if (watch.empty() || !watch.mapped()->is_untouched()) return false;
  if (const auto& used = watch.mapped()->placeholders; used && !used->are_intact()) return false;
  const Waiting next = next_for(run);
  if (next == awaiting_.end())
    return keep(now, run.folder(), run.mounts().copy_key(), std::move(watch.mapped()));
  if (!run.folder().give_work(attempts_.at(next->first)->folder())) return false;
  begin(next, std::move(watch.mapped()));
  return true;
}

/// Removing `work` here would detach its mount, and the keeper would wait for the overlay's sync.
bool PrivateCopies::set_overlay_aside(const AttemptFolder& folder) {
  const int at = folder.descriptor();
  const std::string scratch = AttemptFolder::overlay_name;
  std::string gone = folders_.next_discarded(folder.name() + "-" + scratch);
  if (!posix::is_empty_private_folder(at, "work") ||
      ::renameat(at, "work", at, (scratch + "/upper").c_str()) != 0 ||
      ::renameat(at, scratch.c_str(), folders_.descriptor(), gone.c_str()) != 0)
    return false;
  spent_.push_back(std::move(gone));
  return folder.drop_staged().ok();
}

bool PrivateCopies::take_back(Moment now, const AttemptFolder& folder, const ContentId& tree) {
  // What is in it was compared, and it itself was not.
  if (::chmod(folder.work_path().c_str(), 0700) != 0) return false;
  std::unique_ptr<CopyWatch> watch = CopyWatch::begin(folder.work_path());
  return watch && keep(now, folder, tree, std::move(watch));
}

bool PrivateCopies::keep(Moment now, const AttemptFolder& folder, const ContentId& tree,
                         std::unique_ptr<CopyWatch> watch) {
  if (idle_.size() >= most_idle) return false;
  std::optional<AttemptFolder> holder = folders_.take_spare();
  if (!holder) return false;
  // The newest copies are the likeliest to be used again.
  if (std::ssize(idle_) >= copies_a_row && is_short_of_space(folder))
    for (auto old = idle_.begin(); old <= idle_.end() - copies_a_row; ++old) old->until = now;
  if (!folder.give_work(*holder)) {
    folders_.put_spare(std::move(*holder));
    return false;
  }
  idle_.push_back({tree, std::move(*holder), std::move(watch), now + idle_for});
  return true;
}

void PrivateCopies::forget(const Fence& fence) {
  awaiting_.erase(fence);
  watches_.erase(fence);
  bare_overlays_.erase(fence);
}

std::vector<std::string> PrivateCopies::drop_idle(std::optional<Moment> now) {
  std::vector<std::string> paths;
  for (const std::string& name : std::exchange(spent_, {})) paths.push_back(folders_.path_of(name));
  std::erase_if(idle_, [&](Idle& idle) {
    if (now && *now < idle.until) return false;
    paths.push_back(idle.holder.path());
    if (std::string temp = idle.holder.take_temp_folder(); !temp.empty())
      paths.push_back(std::move(temp));
    return true;
  });
  return paths;
}

}  // namespace gpl::attempt
