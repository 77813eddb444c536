#pragma once

#include <string>
#include <vector>

#include "gpl/core/device.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"

namespace gpl {

/// One device as a job gets it: a whole accelerator, or one MIG slice of a card.
struct DeviceChoice {
  AcceleratorKind kind = AcceleratorKind::cuda;
  int index = 0;      ///< Accelerator::index
  std::string slice;  ///< Partition::uuid; "" the whole device
  friend bool operator==(const DeviceChoice&, const DeviceChoice&) = default;
};

/// nullptr: there is none. Of a slice `find_device` gives the card; a whole device has no slice.
const Accelerator* find_device(const std::vector<Accelerator>& devices, const DeviceChoice& choice);
const Partition* find_slice(const Accelerator& device, const DeviceChoice& choice);
/// "cuda:1", "cuda:1 3g.40gb"; of a slice that is not there its UUID.
std::string shown_name(const DeviceChoice& choice, const std::vector<Accelerator>& devices);

/// Changes to a job's environment, in names each once.
struct DeviceEnvironment {
  std::vector<EnvironmentVariable> set;
  std::vector<std::string> unset;  ///< would change the meaning of what is set
  friend bool operator==(const DeviceEnvironment&, const DeviceEnvironment&) = default;
};

/// Whether a job can open the device nodes of cards that it was not given.
enum class OtherCards { accessible, hidden };

/// Sets Accelerator::has_certain_index in the part of the machine's cards that a worker offers.
void mark_certain_indexes(std::vector<Accelerator>& offered, const std::vector<Accelerator>& all);

/// The variables that select `chosen`, and no other of `devices`, in each vendor's runtime.
/// gpl-run(1) lists them. A card is named by its index if all cards before it work and are
/// not in MIG mode, and otherwise by its UUID. With the other cards hidden, runtimes count only the
/// job's own, from 0.
///
/// Code::invalid for devices of several kinds, and for choices that CUDA cannot show: two slices, a
/// slice beside a card, a partitioned card, or one that is not usable or lacks a needed UUID.
Result<DeviceEnvironment> device_environment(const std::vector<DeviceChoice>& chosen,
                                             const std::vector<Accelerator>& devices,
                                             OtherCards others = OtherCards::accessible);

/// Adds the variables for graphics and video APIs, whose indexes differ from the compute runtime's.
/// Requires that `device_environment` accepts `chosen`. `render_nodes` has a path or "" for each.
void add_card_identities(const std::vector<DeviceChoice>& chosen,
                         const std::vector<Accelerator>& devices,
                         const std::vector<std::string>& render_nodes,
                         DeviceEnvironment& environment);

/// The value of DRI_PRIME for a PCI address: "pci-0000_02_00_0".
std::string mesa_device_tag(std::string pci);

}  // namespace gpl
