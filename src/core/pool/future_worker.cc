#include "core/pool/future_worker.h"

#include <algorithm>

#include "core/place/scheduler_pass.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

/// The longest time limit that a job can have in the pool, allowing for the worker's start.
std::optional<Duration> longest_job_in(const PoolRecord& pool) {
  std::optional<Duration> lifetime;
  if (const auto& limit = pool.definition.time_limit)
    lifetime = milliseconds(limit->count_ms - handover_time(*limit).count_ms);
  else if (pool.sample && *pool.sample->ephemeral)
    lifetime = (*pool.sample->ephemeral)->lifetime;
  if (!lifetime) return std::nullopt;
  const std::int64_t whole_seconds = std::max<std::int64_t>(lifetime->count_ms / 1000, 2);
  return seconds(whole_seconds - std::clamp<std::int64_t>(whole_seconds / 10, 2, 60));
}

}  // namespace

FutureWorker::FutureWorker(const PoolRecord& pool) : pool_(&pool) {
  constexpr std::uint32_t any_cpus = 1'000'000;
  constexpr std::uint64_t any_memory_bytes = std::uint64_t{1} << 60U;
  if (pool.sample) {
    view_ = view_of(*pool.sample);
    view_.closed.clear();
    for (Accelerator& device : view_.accelerators) {
      device.memory_used_bytes.reset();
      device.outside_bytes->reset();
      device.drained = false;
      device.foreign_holds->clear();
    }
  } else {
    view_.host.cpus = static_cast<int>(std::min(pool.expected.cpus.value_or(any_cpus), any_cpus));
    view_.host.memory_bytes = pool.expected.memory_bytes.value_or(any_memory_bytes);
    view_.labels = {{pool_label, pool.definition.name}};
  }
  // No --on can name it, and no job's Python environment comes from it.
  view_.name = view_.id = std::string(1, '\0');
  view_.reported_at = Instant{};
}

Fit FutureWorker::fit(const Requirement& asked, const std::optional<Duration>& time_limit,
                      Instant now) const {
  Fit fit;
  if (pool_->sample) {
    fit = judge(asked, view_, now);
  } else {
    Requirement known;
    known.cpus = asked.cpus;
    known.memory_bytes = asked.memory_bytes;
    known.on = asked.on;
    known.hosts = asked.hosts;
    known.is_exclusive = asked.is_exclusive;
    known.labels = asked.labels;
    fit = judge(known, view_, now);
    if (const auto& gpus = pool_->expected.gpus;
        gpus && gpus_taken_ + static_cast<std::uint64_t>(asked.gpus) > *gpus)
      fit.reasons.push_back({ReasonCode::gpu_count,
                             "GPUs: " + std::to_string(asked.gpus) + " requested, " +
                                 std::to_string(*gpus) + " in each allocation",
                             "gpus", std::to_string(asked.gpus), std::to_string(*gpus)});
  }
  for (Reason& reason : fit.reasons)
    if (reason.code == ReasonCode::other_peer) reason.has.clear();
  if (const auto longest = longest_job_in(*pool_); longest && time_limit > longest)
    fit.reasons.push_back(lack_of_time(*time_limit, *longest));
  if (!fit.reasons.empty()) fit.placement.reset();
  return fit;
}

void FutureWorker::take(JobId job, const Requirement& asked, const Placement& placement) {
  if (pool_->sample) return hold(view_, job, allocation_of(asked, placement, view_));
  const int cpus = *asked.is_exclusive ? view_.host.cpus : asked.cpus.value_or(1);
  hold(view_, job, {cpus, asked.memory_bytes.value_or(0), {}, ""});
  if (!asked.gpu_share) gpus_taken_ += static_cast<std::uint64_t>(asked.gpus);
}

Reason lack_of_time(Duration limit, Duration available) {
  const std::string left =
      format_duration(seconds(std::max<std::int64_t>(available.count_ms / 1000, 0)));
  return {.code = ReasonCode::time_left,
          .text = "time: " + format_duration(limit) + " requested, " + left + " available",
          .subject = "time",
          .asked = format_duration(limit),
          .has = left,
          .remedies = {{"--time-limit is at most " + left,
                        "the job requests " + format_duration(limit), 30}}};
}

}  // namespace gpl
