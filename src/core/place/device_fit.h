#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/fit.h"

namespace gpl {

/// Something that could be given out: a card, or one slice of one. Points into the PeerView that it
/// was found in.
struct DeviceCandidate {
  const Accelerator* device = nullptr;
  const Partition* slice = nullptr;
  std::optional<std::uint64_t> memory_bytes = {};  ///< the host's, of a card that shares it
  std::vector<ReasonCode> lacks = {};              ///< what no wait mends
  std::optional<Reason> mismatch = {};  ///< from the job's builds or an access rule; among `lacks`
  std::vector<const DeviceHold*> holds = {};    ///< in the way: all of them have to end
  bool memory_is_used = false;                  ///< by sharers, or outside gpl
  std::vector<const DeviceHold*> sharers = {};  ///< jobs that have a part of it
  std::uint64_t outside_bytes = 0;              ///< used by what is no job of gpl's
  /// Why the job must not take it for now, even if no job holds it: gpu_unusable if it is
  /// withdrawn, gpu_memory_used if it is busy, failing, or reserved.
  std::optional<ReasonCode> set_aside = {};
  std::uint32_t failures = 0;  ///< of this job on it, in a row
  Access access = Access::shared;
  std::optional<Reason> reservation = {};  ///< set if it is set aside as reserved

  bool able() const { return lacks.empty(); }
  bool free() const { return holds.empty() && !memory_is_used && !set_aside; }
  DeviceChoice choice() const;
  /// What is left beside the sharers and what is used outside. Requires known memory.
  std::uint64_t left_bytes() const;
  /// "cuda:1", "cuda:1 3g.40gb".
  std::string shown_name() const;
};

/// What a device has, or a slice of it; the host's, where it shares that.
std::optional<std::uint64_t> memory_of(const HostFacts& host, const Accelerator& device,
                                       const Partition* slice);

using Candidates = std::vector<const DeviceCandidate*>;

/// What a peer has of one kind for a job. Moved, never copied: `able` and `ready` point into `all`.
struct KindFit {
  /// `environment` is the job's, or null.
  KindFit(const Requirement& requirement, const PeerView& peer, AcceleratorKind kind,
          const PythonEnvironment* environment, Instant now);
  KindFit(KindFit&&) = default;
  KindFit& operator=(KindFit&&) = default;

  AcceleratorKind kind;
  std::size_t asked;
  std::vector<DeviceCandidate> all;  ///< the least capable first, as the others
  Candidates able;                   ///< serve once they are free
  Candidates ready;                  ///< serve now
};

/// "nvidia-smi: Driver/library version mismatch": what the peer's probe of that kind of device
/// failed of, so that how many there are is unknown. "" when it did not.
std::string probe_failure(const PeerView& peer, AcceleratorKind kind);

/// The entry for a card of the peer, or for the machine if `device` is empty. Null if there is
/// none.
const AvoidedPlace* find_avoided(const Requirement& requirement, const PeerView& peer,
                                 std::string_view device);

/// The host memory that the job's --gpu-memory takes on these devices. Together with its --memory,
/// that is never more than the host has.
std::uint64_t unified_bytes_of(const Requirement& requirement, const PeerView& peer,
                               const std::vector<DeviceChoice>& devices);

/// The devices that a job gets of a peer, into `placement`; or why it gets none, into `fit`.
/// With an `environment`, only cards that its builds support are chosen.
void choose_devices(const Requirement& requirement, const PeerView& peer,
                    const PythonEnvironment* environment, Instant now, Placement& placement,
                    Fit& fit);

/// Whether the device is an integrated GPU that this job must not get: the peer also has a discrete
/// card of an acceptable kind and model.
bool is_unrequested_integrated(const Requirement& requirement, const PeerView& peer,
                               const Accelerator& device);

/// The job's own environment, or the one in `placement`. Null if it has none.
const PythonEnvironment* environment_of(const Requirement& requirement, const PeerView& peer,
                                        const Placement& placement);

/// The environment that a job runs in, into `placement`; or why none does: of the one that comes
/// nearest, every framework that it lacks.
void choose_environment(const Requirement& requirement, const PeerView& peer, Placement& placement,
                        std::vector<Reason>& reasons);

/// Where the peer has GPUs of several kinds, and the chosen environment cannot drive all: the one
/// that the job gets.
std::optional<AcceleratorKind> kind_for_environment(const Requirement& requirement,
                                                    const PeerView& peer,
                                                    const Placement& placement);

}  // namespace gpl
