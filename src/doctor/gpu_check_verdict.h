#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/peer_view.h"
#include "gpl/probe/framework_check.h"

namespace gpl::doctor {

/// The result of one check of `gpl doctor --gpus`.
struct GpuCheck {
  /// The names appear in JSON output.
  enum class Status : std::uint8_t { passed, failed, skipped, not_checked };

  Status status = Status::failed;
  std::string summary;      ///< gpl's own words, which contain nothing private
  std::string detail = {};  ///< the words of another program, which may
  std::string name = {};    ///< "job", "identity", "all-reduce" or a framework
  std::vector<std::string> cards = {};
  std::optional<std::size_t> environment = {};  ///< an index into GpuCheckResults::environments
  friend bool operator==(const GpuCheck&, const GpuCheck&) = default;
};

/// What gpl assigns to a job: a whole card, or one of its MIG slices.
struct CheckedCard {
  std::string id;  ///< as in $GPL_GPUS
  std::string uuid;
  Accelerator device;
  std::optional<GpuCheck> obstacle;  ///< why it must be left alone; absent if it is free

  bool is_slice() const { return !device.partitions.empty(); }
};

std::vector<CheckedCard> list_checked_cards(const PeerView& machine);

// These set only the status, the summary and the detail.

/// Judges the response of probe::runtime_probe in a job that was assigned these cards.
GpuCheck judge_identity(const std::vector<CheckedCard>& assigned,
                        const probe::FrameworkProbeAnswer& answer);

/// Judges the computation of a framework in such a job. `assigned` must not be empty.
GpuCheck judge_computation(const std::vector<CheckedCard>& assigned, const FrameworkBuild& build,
                           const probe::FrameworkProbeAnswer& answer);

}  // namespace gpl::doctor
