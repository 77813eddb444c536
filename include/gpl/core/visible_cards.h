#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/device.h"

/// The meaning of CUDA_VISIBLE_DEVICES and of similar lists.
namespace gpl {

/// A card, or one of its MIG slices.
struct ListedDevice {
  const Accelerator* card = nullptr;
  std::string name;  ///< the card's ID, or the slice's UUID
  bool is_by_index = false;
};

/// Resolves a list of indexes, UUIDs and unambiguous UUID prefixes among `cards`, which are of one
/// kind. The list ends at its first invalid entry, such as "-1". Repeated entries are kept.
std::vector<ListedDevice> resolve_device_list(std::string_view list,
                                              const std::vector<ListedDevice>& cards);

/// Removes the CUDA cards and MIG slices that a value of CUDA_VISIBLE_DEVICES does not select. As
/// in CUDA, indexes and UUIDs do not mix, and a repeated card selects nothing. An empty value
/// stands for an unset variable, and removes nothing.
void keep_visible_cards(std::string_view value, std::vector<Accelerator>& cards);

}  // namespace gpl
