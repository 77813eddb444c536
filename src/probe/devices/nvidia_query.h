#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/device.h"

namespace gpl::probe {

/// What a run of nvidia-smi told of the cards, in its order, and everything else that it said, a
/// line each.
struct NvidiaCards {
  std::vector<Accelerator> cards;
  std::vector<std::string> notes;
};

/// Reads `nvidia-smi -L`: index, name, UUID, and of slices UUID and profile (of old drivers the GPU
/// instance too). A line that is neither card nor slice stands for a card when an index is missing
/// there, or when it speaks of a device's handle or a PCI address; else it is a note.
NvidiaCards parse_nvidia_list(std::string_view text);

/// A card that cannot be reached: the message is what there is of it.
Accelerator bad_nvidia_card(int index, const std::string& message);

/// Whether a message speaks of one card that cannot be reached, not of the driver.
bool names_a_bad_card(std::string_view message);

/// Whether the line is the driver's verdict on a card. Unlike `names_a_bad_card`, it is false for
/// warnings and events, which also contain PCI addresses.
bool is_card_verdict(std::string_view line);

/// Whether nvidia-smi's exit status, which is NVML's return code, applies to every card.
bool is_driver_wide_status(int exit_status);

/// Returns why the cells of a CSV row show a faulty card, or "" if they do not.
std::string nvidia_fault_in(const std::vector<std::string>& fields,
                            const std::vector<std::string_view>& cells);

/// Reads `nvidia-smi -q -x` of any version, of any bytes: the cards with their slices, of which it
/// tells all but the UUID, in the order of -L. A document that breaks off gives the cards that are
/// whole.
std::vector<Accelerator> parse_nvidia_xml(std::string_view text);

/// The newest field that is queried. Drivers before 565 do not know it.
inline constexpr std::string_view recovery_action_field = "gpu_recovery_action";
/// The registration of a card with the NVLink fabric, from Hopper on.
inline constexpr std::string_view fabric_field = "fabric.state";
/// Whether a card has a coherent link to the CPU, over which the kernel uses its memory.
inline constexpr std::string_view c2c_field = "c2c.mode";

/// The fields to ask `nvidia-smi --query-gpu` for. `name` is last: cells are split by ", " and
/// never quoted, so that only there a comma would do no harm. pstate, temperature and utilization
/// are asked because a card that needs a reset or is lost shows in them.
std::vector<std::string> nvidia_query_fields();

/// Reads the answer to a query for `fields` in CSV, with units or without. A row is a line of as
/// many cells with an index, a UUID or a PCI address in its place; the other lines are notes. Of
/// any bytes: cells that are not understood are unknown, and an index that it does not say is -1.
NvidiaCards parse_nvidia_query(std::string_view text, const std::vector<std::string>& fields);

/// The field that this driver's tool does not know, by its message: one such fails the whole query.
std::optional<std::string> unknown_nvidia_field(std::string_view text);

inline bool is_video_field(std::string_view field) {
  return field == "utilization.encoder" || field == "utilization.decoder";
}

/// Removes the field that `message` calls unknown. The video fields are removed together. With any
/// other, the fields that such a driver probably lacks are removed too, which saves runs. Returns
/// whether the query is worth repeating.
bool drop_unknown_nvidia_field(std::string_view message, std::vector<std::string>& fields);

/// A PCI address as sysfs writes it: `00000000:3A:00.0` is `0000:3a:00.0`. "" for what is none.
std::string normalised_pci_address(std::string_view text);

/// The first PCI address in a message, normalised: "handle for GPU0000:17:00.0: ..."; "" none.
std::string pci_address_in(std::string_view text);

/// Bytes of `16376` or `16376 MiB`; nothing for 0 and for what is no such number.
std::optional<std::uint64_t> parse_mebibytes(std::string_view text);

}  // namespace gpl::probe
