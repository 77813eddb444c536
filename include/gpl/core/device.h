#pragma once

#include <algorithm>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/added.h"
#include "gpl/core/members.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"

namespace gpl {

/// What drives an accelerator: the word after --gpu.
enum class AcceleratorKind { cuda, rocm, mps, xpu };

inline std::string_view name_of(AcceleratorKind kind) { return enumerator_name(kind); }
/// Nothing for a word that is no kind.
std::optional<AcceleratorKind> accelerator_kind(std::string_view word);

/// "cuda:0": how a device is named everywhere. The index is the driver's own.
std::string device_id(AcceleratorKind kind, int index);

/// NVIDIA's compute capability, `9.0`. Compared by number: 12.1 is above 9.0.
struct ComputeCapability {
  int major_number = 0;
  int minor_number = 0;
  friend auto operator<=>(const ComputeCapability&, const ComputeCapability&) = default;
};
/// Code::invalid for what is not MAJOR.MINOR.
Result<ComputeCapability> parse_compute_capability(std::string_view text);
std::string to_string(ComputeCapability capability);

/// One MIG slice of a card.
struct Partition {
  std::string uuid;     ///< MIG-...
  std::string profile;  ///< 3g.40gb
  std::optional<std::uint64_t> memory_bytes;
  std::optional<int> gpu_instance;  ///< slices of one instance share its memory
  friend bool operator==(const Partition&, const Partition&) = default;
};

/// Why a card that is expected to return is unusable for now. Jobs wait for such a card.
enum class DeviceOutage : std::uint8_t {
  none = 0,
  faulty = 1,   ///< the driver reports a fault, or no longer lists the card
  unknown = 2,  ///< the driver fails, does not respond or is not ready
};

/// The worker setting `busy_gpus`: whether a job that needs whole cards takes a busy one.
enum class BusyGpus : std::uint8_t {
  automatic = 0,  ///< only if too few other cards are free or will become free
  wait = 1,
  use = 2,
};

/// Something of a peer that a job has: a whole accelerator, a slice, a part of its memory.
struct DeviceHold {
  AcceleratorKind kind = AcceleratorKind::cuda;
  int index = 0;
  std::string slice;                                 ///< a partition's uuid; "": the card
  std::optional<std::uint64_t> shared_memory_bytes;  ///< nothing: all of it
  std::string holder;                                ///< "job 12", "job 3 of ana"
  std::optional<Instant> since;
  std::optional<Instant> ends_by;  ///< its time limit, if it has one
  friend bool operator==(const DeviceHold&, const DeviceHold&) = default;
};

/// One accelerator as its driver reports it. Unknown is nothing, never 0.
struct Accelerator {  // NOLINT(clang-analyzer-optin.performance.Padding): the order is stored
  std::string id;     ///< "cuda:0": kind and index
  AcceleratorKind kind = AcceleratorKind::cuda;
  std::string vendor;  ///< "nvidia", "amd", "apple", "intel"
  std::string name;
  int index = 0;     ///< by the driver's own count; of NVIDIA in PCI bus order
  std::string uuid;  ///< "" unknown
  std::optional<std::uint64_t> memory_bytes;
  std::optional<std::uint64_t> memory_used_bytes;  ///< by everyone, as the driver says
  bool unified_memory = false;                     ///< shares the host's
  std::optional<ComputeCapability> compute_capability;
  std::string driver;  ///< version; "" unknown
  std::string pci;     ///< 0000:01:00.0 in lower case; "" unknown
  std::optional<bool> mig_mode;
  std::vector<Partition> partitions;
  bool usable = false;
  std::vector<std::string> problems;       ///< for people
  Added<std::string> architecture = {};    ///< AMD's compiler target, such as "gfx1100"
  Added<bool> integrated = {};             ///< part of a desktop or laptop processor
  /// NVIDIA's compute mode allows only one process at a time.
  Added<bool> exclusive = {};
  /// If set, `usable` is false and the first of `problems` is the reason.
  Added<DeviceOutage> outage = {};
  /// Its owner has drained it. It keeps its running jobs, so `usable` is unaffected.
  Added<bool> drained = {};
  /// The memory that programs outside gpl hold. Absent if it is not being measured.
  Added<std::optional<std::uint64_t>> outside_bytes = {};
  Added<BusyGpus> when_busy = {};
  /// The quality of the connection to each card of this kind, by `index`. Higher is better, and 0
  /// or a missing entry is unknown.
  Added<std::vector<std::uint32_t>> links = {};
  /// Some cards before it are not offered, but all of them work, so `index` still selects it.
  Added<bool> has_certain_index = {};
  /// The locks of local runs and of other clusters' jobs, at most one for the card and each slice.
  Added<std::vector<DeviceHold>> foreign_holds = {};
  /// The driver's total is missing (GB10) or includes the kernel's file cache (GH200), so only the
  /// memory of listed processes counts as used.
  Added<bool> counts_processes = {};
  Added<bool> has_display = {};
  friend bool operator==(const Accelerator&, const Accelerator&) = default;
};

/// Whether the card is usable, or is expected to become usable again.
inline bool is_serviceable(const Accelerator& device) {
  return device.usable || *device.outage != DeviceOutage::none;
}
/// Whether the card takes no new jobs for now.
inline bool is_withdrawn(const Accelerator& device) {
  return *device.outage != DeviceOutage::none || *device.drained;
}
/// Whether the card with this ID is drained, or any card if `device` is empty.
inline bool has_drained_card(const std::vector<Accelerator>& cards, const std::string& device) {
  return std::ranges::any_of(cards, [&](const Accelerator& card) {
    return *card.drained && (device.empty() || card.id == device);
  });
}
/// Whether the card's used memory excludes that of CPU jobs.
inline bool has_own_usage(const Accelerator& device) {
  return !device.unified_memory || *device.counts_processes;
}
/// Whether the driver reports more than half of the card's own memory as used, by anyone.
inline bool is_half_full(const Accelerator& device) {
  return device.memory_bytes && device.partitions.empty() && has_own_usage(device) &&
         device.memory_used_bytes.value_or(0) > *device.memory_bytes / 2;
}
/// Whether programs outside gpl hold more than half of the card's memory.
inline bool is_busy(const Accelerator& device) {
  return device.memory_bytes && device.partitions.empty() &&
         device.outside_bytes->value_or(0) > *device.memory_bytes / 2;
}
/// Returns "faulty", "unavailable" or "drained" for a withdrawn card, and "" for any other.
std::string_view withdrawal_name(const Accelerator& device);

/// The names are those of the programs, and appear in JSON output.
enum class ContainerRuntime : std::uint8_t {
  apptainer = 0,
  podman = 1,
  singularity = 2,
  docker = 3
};

/// The machine around them.
struct HostFacts {
  std::string name;
  std::string os;                  ///< "linux"
  std::string arch;                ///< "x86_64"
  std::string kernel;              ///< release
  int cpus = 0;                    ///< that this process may use
  std::uint64_t memory_bytes = 0;  ///< 0: unknown (no /proc)
  std::string libc = {};  ///< the version of its GNU C library, "2.36"; "": unknown, or another one
  Added<std::vector<ContainerRuntime>> container_runtimes = {};  ///< the preferred one first
  /// The kernel starts an emulator for programs of these architectures.
  Added<std::vector<std::string>> emulated_architectures = {};
  /// Those of `container_runtimes` that cannot pass this machine's NVIDIA cards to a container.
  Added<std::vector<ContainerRuntime>> runtimes_without_cuda = {};
  Added<bool> can_mount = {};  ///< its jobs can have mounts of their own
  friend bool operator==(const HostFacts&, const HostFacts&) = default;
};

/// A probe, or what it looked at, that failed.
struct ProbeProblem {
  std::string source;       ///< "nvidia-smi"
  std::optional<int> exit;  ///< its exit status; nothing when it was ended, or is no program
  std::string message;
  friend bool operator==(const ProbeProblem&, const ProbeProblem&) = default;
};

}  // namespace gpl
