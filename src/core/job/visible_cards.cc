#include "gpl/core/visible_cards.h"

#include <algorithm>
#include <optional>

#include "gpl/core/text.h"

namespace gpl {
namespace {

std::optional<ListedDevice> resolve_device_entry(std::string_view entry,
                                                 const std::vector<ListedDevice>& cards) {
  if (const auto index = number_in<std::size_t>(entry)) {
    for (std::size_t position = 0; position < cards.size(); ++position) {
      // nvidia-smi's indexes have gaps where a card has failed.
      const Accelerator& card = *cards[position].card;
      const bool is_nvidia = card.kind == AcceleratorKind::cuda;
      if (*index == (is_nvidia ? static_cast<std::size_t>(card.index) : position))
        return ListedDevice{&card, cards[position].name, true};
    }
    return std::nullopt;
  }
  if (!entry.starts_with("GPU-") && !entry.starts_with("MIG-")) return std::nullopt;
  std::vector<ListedDevice> found;
  for (const ListedDevice& whole : cards) {
    if (whole.card->uuid.starts_with(entry)) found.push_back({whole.card, whole.name});
    for (const Partition& slice : whole.card->partitions) {
      const bool is_legacy_name =
          slice.gpu_instance && entry.starts_with("MIG-" + whole.card->uuid + "/" +
                                                  std::to_string(*slice.gpu_instance) + "/");
      if (slice.uuid == entry) return ListedDevice{whole.card, slice.uuid};
      if (slice.uuid.starts_with(entry) || is_legacy_name)
        found.push_back({whole.card, slice.uuid});
    }
  }
  return found.size() == 1 ? std::optional(found.front()) : std::nullopt;
}

std::vector<std::string> names_visible_to_cuda(std::string_view value,
                                               const std::vector<Accelerator>& devices) {
  std::vector<ListedDevice> cards;
  for (const Accelerator& card : devices)
    if (card.kind == AcceleratorKind::cuda) cards.push_back({&card, card.id});
  const std::vector<ListedDevice> listed = resolve_device_list(value, cards);
  std::vector<std::string> names;
  for (const ListedDevice& each : listed) {
    if (each.is_by_index != listed.front().is_by_index) break;
    if (std::ranges::count(names, each.name) > 0) return {};
    names.push_back(each.name);
  }
  return names;
}

}  // namespace

std::vector<ListedDevice> resolve_device_list(std::string_view list,
                                              const std::vector<ListedDevice>& cards) {
  std::vector<ListedDevice> listed;
  for (const std::string_view entry : split(list, ',')) {
    std::optional<ListedDevice> device = resolve_device_entry(trimmed(entry), cards);
    if (!device) break;
    listed.push_back(std::move(*device));
  }
  return listed;
}

void keep_visible_cards(std::string_view value, std::vector<Accelerator>& cards) {
  if (value.empty()) return;
  const std::vector<std::string> names = names_visible_to_cuda(value, cards);
  const auto is_named = [&](const std::string& name) {
    return std::ranges::count(names, name) > 0;
  };
  const auto is_excluded = [&](const Accelerator& card) {
    return card.kind == AcceleratorKind::cuda && !is_named(card.id);
  };
  for (Accelerator& card : cards)
    if (is_excluded(card))
      std::erase_if(card.partitions, [&](const Partition& slice) { return !is_named(slice.uuid); });
  std::erase_if(
      cards, [&](const Accelerator& card) { return is_excluded(card) && card.partitions.empty(); });
}

}  // namespace gpl
