#include "gpl/core/command.h"

#include "gpl/core/one_of.h"

namespace gpl {
namespace {

struct Levels {
  using Level = std::uint32_t;
  Level operator()(const command::Submit& c) const { return feature_level_of(c.job.shape); }
  Level operator()(const command::Place&) const { return 1; }
  Level operator()(const command::PlaceGang&) const { return 1; }
  Level operator()(const command::Start&) const { return 1; }
  Level operator()(const command::Report&) const { return 1; }
  Level operator()(const command::Cancel&) const { return 1; }
  Level operator()(const command::Hold&) const { return 1; }
  Level operator()(const command::Release&) const { return 1; }
  Level operator()(const command::PeerUp&) const { return 1; }
  Level operator()(const command::PeerDown&) const { return 1; }
  Level operator()(const command::PeerForgotten&) const { return 1; }
  Level operator()(const command::LeasesOver&) const { return 1; }
  Level operator()(const command::Prune&) const { return 1; }
  Level operator()(const command::SetFeatureLevel&) const { return 1; }
  Level operator()(const command::SetEpoch&) const { return 1; }
  Level operator()(const command::Modify&) const { return 1; }
  Level operator()(const command::Withdraw&) const { return 1; }
  Level operator()(const command::Checkpoint&) const { return 1; }
  Level operator()(const command::GiveUpPeer&) const { return 1; }
};

}  // namespace

std::string_view name_of(const Command& command) { return alternative_name(command); }

std::uint32_t feature_level_of(const Command& command) { return std::visit(Levels{}, command); }

}  // namespace gpl

template class gpl::OneOf<gpl::Commands>;
