#pragma once

/// Measures how much of a machine's free GPUs the likely next jobs could use. The method is that of
/// Weng et al., "Beware of Fragmentation" (USENIX ATC 2023): see docs/internals/scheduler.md.

#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/requirement.h"

namespace gpl {

/// The amounts that a GPU job requests on one machine.
struct GpuRequest {
  std::int64_t gpus = 1;
  std::int64_t cpus = 1;
  std::uint64_t memory_bytes = 0;
  std::uint64_t gpu_memory_bytes = 0;
  bool is_share = false;

  friend auto operator<=>(const GpuRequest&, const GpuRequest&) = default;
};

/// The requests of the latest GPU jobs. They are not replicated: after a snapshot, only those of
/// unfinished jobs are known.
class RecentRequests {
 public:
  static constexpr std::size_t max_jobs = 256;

  /// Ignores a job without GPUs.
  void add(const Requirement& requirement);
  /// The default request always counts once, so that a new cluster has a measure too.
  const std::map<GpuRequest, std::int64_t>& counts() const { return counts_; }

 private:
  std::deque<GpuRequest> jobs_;
  std::map<GpuRequest, std::int64_t> counts_ = {{GpuRequest{}, 1}};
};

/// The resources of a machine that are free beside its jobs and one more allocation.
class FreeCapacity {
 public:
  static constexpr std::int64_t whole_gpu = 1000;

  FreeCapacity(const PeerView& view, const Allocation& allocation);

  /// In thousandths of a card.
  std::int64_t gpus() const;
  /// The part of `gpus` that each recent job could use, summed over those jobs.
  std::int64_t usable_gpus(const RecentRequests& recent) const;

 private:
  /// A card or a MIG slice that no job holds exclusively.
  struct Card {
    std::int64_t free = 0;  ///< in thousandths of a card
    std::uint64_t free_bytes = 0;
    std::uint64_t memory_bytes = 0;
    bool is_shared = false;
  };

  void add_card(const PeerView& view, const Allocation& allocation, const Accelerator& device,
                const Partition* slice);
  std::int64_t usable_by(const GpuRequest& request) const;

  std::int64_t cpus_;
  std::uint64_t memory_bytes_;
  std::vector<Card> cards_;
  std::int64_t offered_ = 0;  ///< the number of cards, free or not
};

}  // namespace gpl
