#include "peer/storage/local_attempts.h"

#include <algorithm>
#include <utility>

namespace gpl::peer {

LocalAttempt& LocalAttempts::known(const Fence& fence, JobId job, TaskId task) {
  const auto [entry, added] = attempts_.try_emplace(fence);
  if (added) {
    entry->second.fence = fence;
    entry->second.job = job;
    entry->second.task = task;
    entry->second.serial = ++last_serial_;
    by_job_.emplace(std::pair(job, fence), task);
    by_age_.emplace(std::pair(job, last_serial_), fence);
    live_.insert(fence);
  }
  entry->second.told = true;
  return entry->second;
}

void LocalAttempts::changed(const LocalAttempt& attempt) {
  if (attempt.outcome) changed_ends_.insert(attempt.fence);
  changed_(attempt.job);
}

void LocalAttempts::expect(const Fence& fence, JobId job, TaskId task) {
  known(fence, job, task);
  changed_(job);
}

void LocalAttempts::take(const wire::from_keeper::Running& running) {
  known(running.attempt, running.job, running.task).running = running.started_at.has_value();
  changed_(running.job);
}

void LocalAttempts::take(const wire::from_keeper::Grew& grew) {
  const auto entry = attempts_.find(grew.attempt);
  if (entry == attempts_.end()) return;
  LocalAttempt& attempt = entry->second;
  attempt.out_bytes = std::max(attempt.out_bytes, grew.out_bytes);
  attempt.err_bytes = std::max(attempt.err_bytes, grew.err_bytes);
  attempt.output_complete = attempt.output_complete || grew.ended;
  ++attempt.tellings;
  changed(attempt);
}

void LocalAttempts::take(const wire::from_keeper::Ended& ended) {
  LocalAttempt& attempt = known(ended.attempt.fence, ended.job, ended.task);
  attempt.running = false;
  attempt.outcome = ended.attempt.outcome;
  attempt.started_at = ended.attempt.started_at;
  if (attempt.started_at && *attempt.started_at <= ended.attempt.at)
    times_[task_key(attempt)].times = {*attempt.started_at, ended.attempt.at - *attempt.started_at};
  if (ended.left_nothing) attempt.collected = attempt.made_nothing = attempt.output_complete = true;
  if (ended.forgotten) attempt.outcome_taken = true;
  live_.erase(attempt.fence);
  changed(attempt);
}

void LocalAttempts::take_record(std::shared_ptr<const StoredRecord> record) {
  LocalAttempt& attempt = known(record->ended.fence, record->job, record->ended.fence.task);
  attempt.out_bytes = record->sizes[0];
  attempt.err_bytes = record->sizes[1];
  attempt.output_complete = true;
  attempt.record = std::move(record);
}

/// What is not told any more is gone: another keeper has not found its folder.
void LocalAttempts::take(const wire::from_keeper::Listed&) {
  complete_ = true;
  std::vector<Fence> gone;
  for (const auto& [fence, attempt] : attempts_)
    if (!attempt.told && attempt.ran_on == PeerId{}) gone.push_back(fence);
  for (const Fence& fence : gone) discarded(fence);
}

void LocalAttempts::keeper_lost() {
  complete_ = false;
  for (auto& [fence, attempt] : attempts_) attempt.told = false;
}

/// What it made is elsewhere: there is nothing to collect.
void LocalAttempts::take_mirror(const Fence& fence, JobId job, TaskId task, PeerId ran_on,
                                bool is_adopted) {
  LocalAttempt& attempt = known(fence, job, task);
  attempt.ran_on = ran_on;
  attempt.is_adopted = is_adopted;
  attempt.collected = true;
  changed_(job);
}

void LocalAttempts::misses(const Fence& fence, Missing what) {
  const auto entry = attempts_.find(fence);
  if (entry == attempts_.end() || std::exchange(entry->second.missing, what) == what) return;
  changed_(entry->second.job);
}

void LocalAttempts::identify(const Fence& fence, JobId job) {
  LocalAttempt& attempt = attempts_.at(fence);
  by_job_.erase({attempt.job, fence});
  by_age_.erase({attempt.job, attempt.serial});
  attempt.job = job;
  attempt.task = fence.task;
  by_job_.emplace(std::pair(job, fence), fence.task);
  by_age_.emplace(std::pair(job, attempt.serial), fence);
  changed_(job);
}

void LocalAttempts::not_collected(const Fence& fence, const Error& why) {
  const auto entry = attempts_.find(fence);
  if (entry == attempts_.end()) return;
  entry->second.not_collected = why;
  changed_(entry->second.job);
}

void LocalAttempts::collected(const Fence& fence, bool made_nothing) {
  const auto entry = attempts_.find(fence);
  if (entry == attempts_.end() || entry->second.collected) return;
  entry->second.collected = true;
  entry->second.made_nothing = made_nothing;
  entry->second.not_collected.reset();
  changed(entry->second);
}

void LocalAttempts::outcome_taken(const Fence& fence) {
  if (const auto entry = attempts_.find(fence); entry != attempts_.end())
    entry->second.outcome_taken = true;
}

void LocalAttempts::discarded(const Fence& fence) {
  const auto entry = attempts_.find(fence);
  if (entry == attempts_.end()) return;
  const JobId job = entry->second.job;
  if (const auto times = times_.find(task_key(entry->second));
      times != times_.end() && !times->second.is_retained)
    times_.erase(times);
  by_job_.erase({job, fence});
  by_age_.erase({job, entry->second.serial});
  live_.erase(fence);
  changed_ends_.erase(fence);
  attempts_.erase(entry);
  changed_(job);
}

void LocalAttempts::retain_times(const LocalAttempt& attempt) {
  const auto entry = times_.find(task_key(attempt));
  if (entry == times_.end() || std::exchange(entry->second.is_retained, true)) return;
  retained_.push_back(entry->first);
  if (retained_.size() <= max_retained_times) return;
  times_.erase(retained_.front());
  retained_.pop_front();
}

std::vector<std::pair<Fence, AttemptTimes>> LocalAttempts::times_of(JobId job,
                                                                    TaskRange tasks) const {
  std::vector<std::pair<Fence, AttemptTimes>> found;
  for (auto at = times_.lower_bound({job, tasks.first, PlacingName{}}); at != times_.end(); ++at) {
    const auto& [id, task, assignment] = at->first;
    if (id != job || task > tasks.last) break;
    found.emplace_back(Fence{assignment.epoch, assignment.attempt, task}, at->second.times);
  }
  return found;
}

const LocalAttempt* LocalAttempts::find(const Fence& fence) const {
  const auto entry = attempts_.find(fence);
  return entry == attempts_.end() ? nullptr : &entry->second;
}

const LocalAttempt* LocalAttempts::next_of(JobId job, TaskId task, const Fence& after) const {
  for (auto at = by_job_.upper_bound({job, after}); at != by_job_.end() && at->first.first == job;
       ++at)
    if (at->second == task) return find(at->first.second);
  return nullptr;
}

const LocalAttempt* LocalAttempts::next_by_age(JobId job, std::uint64_t serial) const {
  const auto next = by_age_.upper_bound({job, serial});
  return next == by_age_.end() || next->first.first != job ? nullptr : find(next->second);
}

std::vector<Fence> LocalAttempts::all() const {
  std::vector<Fence> fences;
  fences.reserve(attempts_.size());
  for (const auto& [fence, attempt] : attempts_) fences.push_back(fence);
  return fences;
}

std::vector<Fence> LocalAttempts::of(JobId job, std::size_t at_most) const {
  std::vector<Fence> fences;
  for (auto at = std::make_reverse_iterator(by_job_.lower_bound({JobId{job.value + 1}, Fence{}}));
       at != by_job_.rend() && at->first.first == job && fences.size() < at_most; ++at)
    fences.push_back(at->first.second);
  std::reverse(fences.begin(), fences.end());
  return fences;
}

}  // namespace gpl::peer
