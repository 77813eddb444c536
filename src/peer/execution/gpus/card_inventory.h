#pragma once

#include <string>
#include <vector>

#include "gpl/core/device.h"

namespace gpl::peer {

/// The cards of a machine over a series of probes. A card that has worked stays listed, with an
/// outage, when a later probe misses it or finds it unusable. No two cards have the same ID.
class CardInventory {
 public:
  struct Update {
    bool has_renumbered = false;         ///< an ID now means another card
    bool has_recovered = false;          ///< an outage has ended
    std::vector<std::string> forgotten;  ///< the IDs of the cards that are taken to be gone
  };

  /// `remembered` is the result of `working` in an earlier process. Those cards have an outage
  /// until the first probe. Cards whose IDs are in `named` are expected even if they never worked.
  CardInventory(std::vector<Accelerator> remembered, std::vector<std::string> named);

  /// Takes the result of a probe. A card is forgotten if a working driver has never listed it to
  /// this process, or if nvidia-smi is no longer installed. Cards keep their IDs when the driver's
  /// indexes shift, and take the new ones only while `is_idle`, meaning that no job has a card.
  Update update(const std::vector<Accelerator>& listed, const std::vector<ProbeProblem>& problems,
                bool is_idle);

  /// By kind and index.
  const std::vector<Accelerator>& cards() const { return cards_; }
  /// The cards that have worked, as they were last seen working.
  std::vector<Accelerator> working() const;
  /// Whether an ID differs from the driver's index.
  bool is_shifted() const { return is_shifted_; }

 private:
  struct Known {
    Accelerator card;
    bool was_listed = false;  ///< to this process
  };
  struct Match {
    const Known* known = nullptr;
    const Accelerator* listed = nullptr;
    int index = -1;

    const Accelerator& card() const { return listed != nullptr ? *listed : known->card; }
  };

  std::vector<Match> match(const std::vector<Accelerator>& listed) const;
  static bool wants_renumbering(const std::vector<Match>& matches);
  static void assign_indexes(std::vector<Match>& matches, bool follows_driver);
  Accelerator describe(const Match& match, const std::string& failure) const;

  std::vector<std::string> named_;
  std::vector<Known> known_;
  std::vector<Accelerator> cards_;
  bool is_shifted_ = false;
};

}  // namespace gpl::peer
