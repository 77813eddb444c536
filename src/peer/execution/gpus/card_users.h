#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "gpl/core/device.h"
#include "gpl/probe/gpu_sampler.h"

/// Tells gpl's use of a card from that of other programs. These functions read files, so call them
/// on the pool.
namespace gpl::peer {

/// The cards that a job or a warm interpreter of any user has reserved.
class ReservedCards {
 public:
  explicit ReservedCards(const std::vector<Accelerator>& cards);

  bool contains(const Accelerator& card) const;
  bool empty() const { return names_.empty(); }

 private:
  std::set<std::string> names_;
};

/// Accelerator::foreign_holds, by Accelerator::id.
using ForeignHolds = std::map<std::string, std::vector<DeviceHold>>;
ForeignHolds find_foreign_holds(const std::vector<Accelerator>& cards,
                                const std::string& state_directory);

/// Publishes a card's holds once successive polls have found it held for a while, by any jobs. The
/// short tasks that follow do not each change the result. Does no I/O.
class ForeignHoldFilter {
 public:
  /// Takes the holds that exist at the start, and publishes all of them.
  ForeignHolds start(const ForeignHolds& found, Moment now);
  /// Takes the result of a poll, and returns the holds to publish.
  ForeignHolds update(const ForeignHolds& found, Moment now);

 private:
  struct Card {
    Moment due_at;
    Moment changed_at;
    std::vector<DeviceHold> seen = {};
    std::vector<DeviceHold> published = {};
  };
  std::map<std::string, Card> cards_;
};

/// The memory of those processes that certainly do not belong to a gpl job.
std::uint64_t foreign_gpu_bytes(const std::vector<probe::GpuProcess>& processes);
/// Whether the list can attribute memory. That of a container or of WSL lacks PIDs or sizes.
bool can_attribute(const std::vector<probe::GpuProcess>& processes);

}  // namespace gpl::peer
