#include "peer/execution/gpus/card_inventory.h"

#include <algorithm>
#include <array>
#include <set>
#include <tuple>
#include <utility>

#include "gpl/peer/offer.h"

namespace gpl::peer {
namespace {

using CardTest = bool (*)(const Accelerator&, const Accelerator&);

bool share_uuid(const Accelerator& a, const Accelerator& b) {
  return !a.uuid.empty() && a.uuid == b.uuid;
}

bool either_lacks_uuid(const Accelerator& a, const Accelerator& b) {
  return a.uuid.empty() || b.uuid.empty();
}

/// From the best evidence to the weakest. The partitions of an AMD card can share a UUID, and of a
/// lost card the driver may report only the PCI address or the index.
constexpr std::array<CardTest, 4> same_card_tests = {
    [](const Accelerator& a, const Accelerator& b) {
      return share_uuid(a, b) && a.index == b.index;
    },
    share_uuid,
    [](const Accelerator& a, const Accelerator& b) {
      return either_lacks_uuid(a, b) && !a.pci.empty() && a.pci == b.pci;
    },
    [](const Accelerator& a, const Accelerator& b) {
      return either_lacks_uuid(a, b) && (a.pci.empty() || b.pci.empty()) && a.index == b.index;
    }};

/// Jobs select any other card by its index, which must therefore be the driver's.
bool is_selected_by_uuid(const Accelerator& card) {
  return card.kind == AcceleratorKind::cuda && !card.uuid.empty();
}

Accelerator with_outage(Accelerator card, DeviceOutage outage, std::string reason) {
  card.usable = false;
  card.outage = outage;
  card.problems = {std::move(reason)};
  return card;
}

}  // namespace

CardInventory::CardInventory(std::vector<Accelerator> remembered, std::vector<std::string> named)
    : named_(std::move(named)) {
  for (Accelerator& card : remembered) {
    cards_.push_back(with_outage(card, DeviceOutage::unknown, "the driver has not responded yet"));
    known_.push_back({std::move(card)});
  }
}

std::vector<CardInventory::Match> CardInventory::match(
    const std::vector<Accelerator>& listed) const {
  std::vector<Match> matches;
  matches.reserve(known_.size() + listed.size());
  for (const Known& known : known_) matches.push_back({&known});
  std::vector<const Accelerator*> rest;
  rest.reserve(listed.size());
  for (const Accelerator& card : listed) rest.push_back(&card);
  for (const CardTest is_same : same_card_tests) {
    for (Match& each : matches) {
      if (each.listed != nullptr) continue;
      const auto found = std::ranges::find_if(rest, [&](const Accelerator* card) {
        return card->kind == each.known->card.kind && is_same(*card, each.known->card);
      });
      if (found == rest.end()) continue;
      each.listed = *found;
      rest.erase(found);
    }
  }
  for (const Accelerator* card : rest) matches.push_back({nullptr, card});
  return matches;
}

/// While a card is missing, the others keep their IDs if they can: it will probably return.
bool CardInventory::wants_renumbering(const std::vector<Match>& matches) {
  const auto is_missing = [](const Match& each) { return each.listed == nullptr; };
  const auto needs_its_index = [](const Match& each) {
    return each.listed != nullptr && each.listed->usable && each.listed->index != each.index &&
           !is_selected_by_uuid(*each.listed);
  };
  return std::ranges::none_of(matches, is_missing) || std::ranges::any_of(matches, needs_its_index);
}

void CardInventory::assign_indexes(std::vector<Match>& matches, bool follows_driver) {
  std::set<std::pair<AcceleratorKind, int>> taken;
  const auto claim = [&](Match& each, int index) {
    if (each.index < 0 && taken.emplace(each.card().kind, index).second) each.index = index;
  };
  for (Match& each : matches) each.index = -1;
  for (const bool by_driver : {follows_driver, !follows_driver}) {
    for (Match& each : matches) {
      if (by_driver && each.listed != nullptr) claim(each, each.listed->index);
      if (!by_driver && each.known != nullptr) claim(each, each.known->card.index);
    }
  }
  for (Match& each : matches)
    for (int index = 0; each.index < 0; ++index) claim(each, index);
}

Accelerator CardInventory::describe(const Match& match, const std::string& failure) const {
  if (match.listed == nullptr) {
    const Accelerator& last = match.known->card;
    return last.kind == AcceleratorKind::cuda && !failure.empty()
               ? with_outage(last, DeviceOutage::unknown, failure)
               : with_outage(last, DeviceOutage::faulty, "the driver no longer lists it");
  }
  Accelerator card = *match.listed;
  if (!card.usable && *card.outage == DeviceOutage::unknown) return card;
  card.outage = DeviceOutage::none;
  if (card.usable) {
    if (card.index == match.index || is_selected_by_uuid(card)) return card;
    return with_outage(std::move(card), DeviceOutage::unknown,
                       "its index has changed. It returns when the machine's GPU jobs have ended");
  }
  if (match.known == nullptr && std::ranges::count(named_, card.id) == 0) return card;
  return with_outage(match.known != nullptr ? match.known->card : card, DeviceOutage::faulty,
                     card.problems.empty() ? "the driver reports a fault" : card.problems.front());
}

CardInventory::Update CardInventory::update(const std::vector<Accelerator>& listed,
                                            const std::vector<ProbeProblem>& problems,
                                            bool is_idle) {
  Update update;
  const std::string failure = nvidia_failure(listed, problems);
  const bool has_tool = has_nvidia_tool(listed, problems);
  std::vector<Match> matches = match(listed);
  std::erase_if(matches, [&](const Match& each) {
    if (each.listed != nullptr) return false;
    const bool is_cuda = each.card().kind == AcceleratorKind::cuda;
    const bool may_return =
        is_cuda ? has_tool && (each.known->was_listed || !failure.empty()) : each.known->was_listed;
    if (!may_return) update.forgotten.push_back(each.card().id);
    return !may_return;
  });
  assign_indexes(matches, false);
  if (is_idle && wants_renumbering(matches)) assign_indexes(matches, true);
  is_shifted_ = std::ranges::any_of(matches, [](const Match& each) {
    return each.listed != nullptr && each.listed->index != each.index;
  });
  std::ranges::sort(matches, {}, [](const Match& each) {
    // The order of a probe's report.
    const AcceleratorKind kind = each.card().kind;
    return std::tuple(kind == AcceleratorKind::mps, kind, each.index);
  });

  std::vector<Known> known;
  std::vector<Accelerator> cards;
  for (const Match& each : matches) {
    const auto numbered = [&](Accelerator card) {
      card.index = each.index;
      card.id = device_id(card.kind, card.index);
      if (is_shifted_) card.links->clear();
      return card;
    };
    const Accelerator& card = cards.emplace_back(numbered(describe(each, failure)));
    const auto before = std::ranges::find(cards_, card.id, &Accelerator::id);
    if (card.usable && before != cards_.end() && !before->usable) update.has_recovered = true;
    if (each.known != nullptr && each.known->card.index != each.index) update.has_renumbered = true;
    if (each.listed != nullptr && each.listed->usable)
      known.push_back({numbered(*each.listed), true});
    else if (each.known != nullptr)
      known.push_back(
          {numbered(each.known->card), each.known->was_listed || each.listed != nullptr});
  }
  for (Known& each : known) each.card.memory_used_bytes.reset();
  known_ = std::move(known);
  cards_ = std::move(cards);
  return update;
}

std::vector<Accelerator> CardInventory::working() const {
  std::vector<Accelerator> cards;
  cards.reserve(known_.size());
  for (const Known& known : known_) cards.push_back(known.card);
  return cards;
}

}  // namespace gpl::peer
