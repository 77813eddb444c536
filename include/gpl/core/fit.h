#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/device_visibility.h"
#include "gpl/core/members.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/requirement.h"

namespace gpl {

/// Why a peer does not do for a job: stable names for programs.
enum class ReasonCode {
  other_peer,  ///< --on names another, or --exclude names this one
  label,       ///< --label
  unreachable,
  closed,        ///< it takes nothing new
  not_reported,  ///< nothing is known of it yet
  cpus,
  cpus_held,
  memory,
  memory_held,
  gpu_none,      ///< no device of the kind
  gpu_count,     ///< fewer devices do than are asked for
  gpu_unusable,  ///< or a job cannot be made to see it alone
  gpu_sliced,    ///< several are asked for, and of slices CUDA shows a job one
  gpu_model,
  gpu_memory,
  gpu_memory_unknown,
  gpu_compute_capability,
  gpu_compute_capability_unknown,
  gpu_held,             ///< enough do, but jobs have them
  gpu_memory_used,      ///< enough do, but their memory is used outside gpl or by sharers
  environment_missing,  ///< --environment names none here
  environment_without_python,
  framework_missing,
  framework_version,
  framework_backend,   ///< the build cannot drive that kind of device
  framework_device,    ///< no device of that kind is usable
  environment_stayed,  ///< the job's own is not here, and was not taken along
  environment_architecture,
  environment_libc,
  environment_interpreter,  ///< no Python of its minor version
  framework_driver,         ///< the build needs a newer driver
  framework_architecture,   ///< the build has no code for the card
  gpu_integrated,           ///< beside a discrete card, and not requested by its model
  time_left,                ///< an ephemeral worker ends before the job's time limit
  pool,                     ///< a pool has requested an allocation
  platform,                 ///< of --platform, or of the job's program
  container_runtime,
  failing,  ///< the job's tasks keep failing there, and not elsewhere
  same_path,
  reserved,  ///< by an AccessRule
};
inline std::string_view name_of(ReasonCode code) { return enumerator_name(code); }

/// What would have to be otherwise, to be read after "fits if": "jax >=0.4.30".
struct Remedy {
  std::string change;
  std::string now = {};  ///< how it is: "it has 0.4.26"; "" goes without saying
  /// To compare by: 10 is another word or version, 20 an install, 30 to 40 less to ask for, by how
  /// much; from `out_of_reach` on nobody is helped by being told.
  int effort = 10;
  static constexpr int out_of_reach = 90;
  /// That of being content with `has` where more was asked for: 30 to 40. Requires `asked` > 0.
  static int effort_of_less(std::uint64_t has, std::uint64_t asked) {
    return 40 - static_cast<int>(10.0 * static_cast<double>(has) / static_cast<double>(asked));
  }
  friend bool operator==(const Remedy&, const Remedy&) = default;
};

/// One check that failed: what was asked, what is there, and who has what is not free.
struct Reason {
  ReasonCode code = ReasonCode::other_peer;
  std::string text = {};              ///< for people: "jax 0.4.26 does not satisfy >=0.4.30"
  std::string subject = {};           ///< "cuda", "cuda:1", "jax", "cpus"
  std::string asked = {};             ///< a number of bytes, devices, cpus; a version, a name
  std::string has = {};               ///< "" nothing; "unknown" is told apart from "0"
  std::string free = {};              ///< of what can be held
  std::string holder = {};            ///< of several: "job 12, job 13"
  bool passes = false;                ///< it will be over by itself, or by a job's end
  std::vector<Remedy> remedies = {};  ///< none: another reason's cover it
  friend bool operator==(const Reason&, const Reason&) = default;
};

/// What the job gets on the peer.
struct Placement {
  std::vector<DeviceChoice> devices;
  std::optional<std::uint64_t> shared_memory_bytes;  ///< of each device, with --gpu-share
  std::optional<std::size_t> environment;            ///< in PeerView::environments
  friend bool operator==(const Placement&, const Placement&) = default;
};

/// Whether a job can run on a peer. It is the placing itself: with `placement` it does, now; else
/// `reasons` has every check that failed, and when all of them pass by themselves it will.
struct Fit {
  std::optional<Placement> placement;
  std::vector<Reason> reasons;  ///< none with a placement
  /// When jobs' time limits will have made it fit, if that is all it waits for and all have one.
  std::optional<Instant> free_by;

  bool fits() const { return placement.has_value(); }
  /// Could, if nothing were held there, it answered and took new work.
  bool will_fit() const;
};

/// Decides whether a job fits one peer. Requires a valid requirement. `now` is used for the ages in
/// the reasons. Among the devices that meet the requirement and that the job's framework builds
/// support, it picks those on which the job has failed least, then the least used, then the
/// smallest memory, the lowest capability, the best connection and the lowest index. An unknown
/// value sorts first. If no kind is requested, it uses the kind that a framework needs, or else the
/// first of cuda, rocm, mps and xpu that fits.
Fit judge(const Requirement& requirement, const PeerView& peer, Instant now);

/// Whether the job's own Python is there without travelling.
bool has_python(const PeerView& peer, const JobPython& python);
/// Whether nothing of one of the requirement's data sets has to travel there.
bool has_data(const PeerView& peer, const Requirement& requirement, const DataSet& set);
/// Of all of them that it has not.
std::uint64_t lacking_bytes(const PeerView& peer, const Requirement& requirement);

/// Glob without case over a device's name: `*` and `?`.
bool matches_model(std::string_view glob, std::string_view name);

}  // namespace gpl
