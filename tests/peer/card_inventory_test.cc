#include "peer/execution/gpus/card_inventory.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

TEST_SUITE("card inventory") {

using gpl::Accelerator;
using gpl::AcceleratorKind;
using gpl::peer::CardInventory;

namespace {

using CardStates = std::vector<std::string>;

Accelerator listed_card(int index, const std::string& uuid,
                        AcceleratorKind kind = AcceleratorKind::cuda) {
  Accelerator card;
  card.kind = kind;
  card.index = index;
  card.id = gpl::device_id(kind, index);
  card.uuid = uuid;
  card.usable = true;
  return card;
}

Accelerator lost_card(int index) {
  Accelerator card = listed_card(index, "");
  card.usable = false;
  card.problems = {"GPU is lost"};
  return card;
}

std::vector<gpl::ProbeProblem> failing_driver() { return {{"nvidia-smi", 9, "no driver"}}; }

CardStates states_in(const CardInventory& inventory) {
  CardStates states;
  for (const Accelerator& card : inventory.cards()) {
    const std::string outage(gpl::withdrawal_name(card));
    states.push_back(card.id + " " + card.uuid + " " +
                     (card.usable ? "ok" : (outage.empty() ? "unusable" : outage)));
  }
  return states;
}

CardInventory inventory_of_two(AcceleratorKind kind = AcceleratorKind::cuda) {
  CardInventory inventory({}, {});
  inventory.update({listed_card(0, "A", kind), listed_card(1, "B", kind)}, {}, true);
  return inventory;
}

}  // namespace

TEST_CASE("cards stay while the driver fails, and return with it") {
  CardInventory inventory = inventory_of_two();
  inventory.update({}, failing_driver(), true);
  CHECK(states_in(inventory) == CardStates{"cuda:0 A unavailable", "cuda:1 B unavailable"});
  CHECK(inventory.cards()[0].problems == CardStates{"nvidia-smi: no driver"});
  CHECK(inventory.update({listed_card(0, "A"), listed_card(1, "B")}, {}, true).has_recovered);
  CHECK(states_in(inventory) == CardStates{"cuda:0 A ok", "cuda:1 B ok"});
}

TEST_CASE("a lost card keeps its description") {
  CardInventory inventory = inventory_of_two();
  inventory.update({lost_card(0), listed_card(1, "B")}, {}, true);
  CHECK(states_in(inventory) == CardStates{"cuda:0 A faulty", "cuda:1 B ok"});
}

TEST_CASE("a card that never worked has an outage only if it is offered by name") {
  CardInventory inventory({}, {"cuda:1"});
  inventory.update({lost_card(0), lost_card(1)}, {}, true);
  CHECK(states_in(inventory) == CardStates{"cuda:0  unusable", "cuda:1  faulty"});
  CHECK(inventory.working().empty());
}

TEST_CASE("an NVIDIA card keeps its ID when its neighbour vanishes") {
  CardInventory inventory = inventory_of_two();
  CHECK(!inventory.update({listed_card(0, "B")}, {}, true).has_renumbered);
  CHECK(states_in(inventory) == CardStates{"cuda:0 A faulty", "cuda:1 B ok"});
}

TEST_CASE("a new card does not take the ID of a missing one") {
  CardInventory inventory = inventory_of_two();
  inventory.update({listed_card(0, "C"), listed_card(1, "B")}, {}, true);
  CHECK(states_in(inventory) == CardStates{"cuda:0 A faulty", "cuda:1 B ok", "cuda:2 C ok"});
}

TEST_CASE("a card that is selected by index waits for its new ID until no job has a card") {
  constexpr AcceleratorKind xpu = AcceleratorKind::xpu;
  CardInventory inventory = inventory_of_two(xpu);
  inventory.update({listed_card(0, "B", xpu)}, {}, false);
  CHECK(states_in(inventory) == CardStates{"xpu:0 A faulty", "xpu:1 B unavailable"});
  CHECK(inventory.update({listed_card(0, "B", xpu)}, {}, true).has_renumbered);
  CHECK(states_in(inventory) == CardStates{"xpu:0 B ok", "xpu:1 A faulty"});
}

TEST_CASE("partitions that share a UUID stay apart") {
  constexpr AcceleratorKind rocm = AcceleratorKind::rocm;
  CardInventory inventory({}, {});
  inventory.update({listed_card(0, "A", rocm), listed_card(1, "A", rocm)}, {}, true);
  inventory.update({listed_card(1, "A", rocm)}, {}, true);
  CHECK(states_in(inventory) == CardStates{"rocm:0 A faulty", "rocm:1 A ok"});
}

TEST_CASE("after a restart, only a working driver makes the worker forget a card") {
  CardInventory inventory(inventory_of_two().working(), {});
  inventory.update({}, failing_driver(), false);
  CHECK(states_in(inventory) == CardStates{"cuda:0 A unavailable", "cuda:1 B unavailable"});
  CHECK(inventory.update({listed_card(0, "B")}, {}, false).forgotten == CardStates{"cuda:0"});
  CHECK(states_in(inventory) == CardStates{"cuda:1 B ok"});
  inventory.update({listed_card(0, "B")}, {}, true);
  CHECK(states_in(inventory) == CardStates{"cuda:0 B ok"});
}

TEST_CASE("cards are forgotten when nvidia-smi is uninstalled") {
  CardInventory inventory = inventory_of_two();
  inventory.update({}, {}, true);
  CHECK(inventory.cards().empty());
}

}  // TEST_SUITE("card inventory")
