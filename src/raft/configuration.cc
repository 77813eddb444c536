#include "gpl/raft/configuration.h"

#include <algorithm>
#include <bit>
#include <functional>
#include <set>
#include <tuple>

#include "gpl/core/bytes.h"

namespace gpl::raft {
namespace {

std::vector<NodeId> ids_at(std::string_view bytes, std::size_t at, std::uint64_t count) {
  std::vector<NodeId> ids;
  ids.reserve(count);
  for (std::uint64_t i = 0; i < count; ++i) ids.push_back(NodeId{read_u64(bytes, at + 8 * i)});
  return ids;
}

bool ascends(const std::vector<NodeId>& ids) {
  return std::adjacent_find(ids.begin(), ids.end(), std::greater_equal<>()) == ids.end() &&
         (ids.empty() || ids.front() != NodeId{});
}

bool is_gone(const MemberFacts& member) { return member.silent_for >= replaced_after; }

/// A voter or a leader gives way to a member for which this is less.
auto handicap(const MemberFacts& member) { return std::pair(member.on_battery, member.is_closed); }

/// Less is fitter.
auto unfitness(const MemberFacts& member) {
  return std::tuple(member.gives_up, is_gone(member), handicap(member), !member.answers,
                    member.wireless, member.process_began, member.id);
}

bool is_ready(const MemberFacts& member) {
  return member.answers && member.caught_up && !member.gives_up;
}

bool stays(const MemberFacts& member) { return !member.gives_up && !is_gone(member); }

/// Makes those members give up that should not vote: sleeping ones, unless the leader may sleep
/// too, and those without a direct link to the leader or to a better member.
std::vector<MemberFacts> without_unsuitable(std::vector<MemberFacts> members, NodeId leader) {
  const auto order = [leader](const MemberFacts& member) {
    return std::tuple(member.id != leader, is_gone(member), handicap(member), !member.is_voter,
                      member.id);
  };
  std::ranges::sort(members, {}, order);
  std::set<NodeId> chosen;
  for (MemberFacts& member : members) {
    const bool is_asleep =
        member.on_battery && member.silent_for >= asleep_after && !members.front().on_battery;
    if (is_asleep ||
        std::ranges::any_of(member.unlinked, [&](NodeId id) { return chosen.contains(id); }))
      member.gives_up = true;
    if (!member.gives_up) chosen.insert(member.id);
  }
  return members;
}

class Choice {
 public:
  Choice(const std::vector<MemberFacts>& members, NodeId leader)
      : members_(members), leader_(leader) {
    for (const MemberFacts& member : members) {
      if (member.is_voter) ++voters_;
      if (member.is_voter && stays(member)) ++staying_;
    }
  }

  VoterStep next() const {
    if (const MemberFacts* heir = this->heir(is_ready)) {
      return {VoterStep::Kind::hand_over, heir->id};
    }
    const MemberFacts* ready =
        fittest([](const MemberFacts& m) { return !m.is_voter && is_ready(m); });
    if (ready != nullptr && (is_missing_one() || replaces_unfit(*ready))) {
      return {VoterStep::Kind::promote, ready->id};
    }
    if (voters_ <= most_kept()) return {};
    // It will have caught up in a moment, and decides then.
    if (heir([](const MemberFacts& m) { return m.answers; }) != nullptr) return {};
    const MemberFacts* least = least_fit();
    return least == nullptr ? VoterStep{} : VoterStep{VoterStep::Kind::demote, least->id};
  }

 private:
  template <class Which>
  std::size_t count(Which which) const {
    return static_cast<std::size_t>(std::count_if(members_.begin(), members_.end(), which));
  }

  template <class Which>
  const MemberFacts* fittest(Which which) const {
    const MemberFacts* best = nullptr;
    for (const MemberFacts& member : members_) {
      if (!which(member)) continue;
      if (best == nullptr || unfitness(member) < unfitness(*best)) best = &member;
    }
    return best;
  }

  /// The fittest voter that should lead instead of one that is about to go or has a handicap, among
  /// those for which `can` holds.
  template <class Can>
  const MemberFacts* heir(Can can) const {
    const auto leader = std::find_if(members_.begin(), members_.end(),
                                     [&](const MemberFacts& m) { return m.id == leader_; });
    if (leader == members_.end()) return nullptr;
    return fittest([&](const MemberFacts& m) {
      return m.is_voter && m.id != leader_ && !m.gives_up && can(m) &&
             (leader->gives_up || handicap(m) < handicap(*leader));
    });
  }

  /// An even number of voters bears no more losses than one less, and stands still more often.
  std::size_t odd_target(std::size_t usable) const {
    const std::size_t present =
        count([](const MemberFacts& m) { return !m.gives_up && (m.is_voter || !is_gone(m)); });
    std::size_t target = wanted_voters(present);
    while (target > 1 && target > usable) target -= 2;
    return target;
  }

  bool is_missing_one() const {
    const std::size_t usable =
        count([](const MemberFacts& m) { return m.is_voter ? !m.gives_up : is_ready(m); });
    return staying_ < odd_target(usable);
  }

  /// A machine that stays on or accepts connections, in the place of one that does not.
  bool replaces_unfit(const MemberFacts& ready) const {
    if (voters_ != staying_) return false;
    return std::any_of(
               members_.begin(), members_.end(),
               [&](const MemberFacts& m) { return m.is_voter && handicap(ready) < handicap(m); }) &&
           voters_ == odd_target(voters_);
  }

  /// A learner that is behind for a moment is no reason for fewer voters.
  std::size_t most_kept() const {
    return odd_target(
        count([](const MemberFacts& m) { return !m.gives_up && (m.is_voter || !is_gone(m)); }));
  }

  /// The others can still commit without it.
  bool is_dispensable(const MemberFacts& voter) const {
    const std::size_t answering =
        count([&](const MemberFacts& m) { return m.is_voter && m.answers && m.id != voter.id; });
    return answering >= (voters_ - 1) / 2 + 1;
  }

  const MemberFacts* least_fit() const {
    const MemberFacts* least = nullptr;
    for (const MemberFacts& member : members_) {
      if (!member.is_voter || member.id == leader_ || !is_dispensable(member)) continue;
      if (least == nullptr || unfitness(*least) < unfitness(member)) least = &member;
    }
    return least;
  }

  const std::vector<MemberFacts>& members_;
  NodeId leader_;
  std::size_t voters_ = 0;
  std::size_t staying_ = 0;
};

}  // namespace

bool Configuration::is_voter(NodeId id) const {
  return std::binary_search(voters.begin(), voters.end(), id);
}

bool Configuration::is_learner(NodeId id) const {
  return std::binary_search(learners.begin(), learners.end(), id);
}

bool is_valid(const Configuration& configuration) {
  return ascends(configuration.voters) && ascends(configuration.learners) &&
         std::none_of(configuration.learners.begin(), configuration.learners.end(),
                      [&](NodeId id) { return configuration.is_voter(id); });
}

std::string encode(const Configuration& configuration) {
  std::string bytes;
  bytes.reserve(8 + 8 * (configuration.voters.size() + configuration.learners.size()));
  append_le(bytes, configuration.voters.size(), 4);
  append_le(bytes, configuration.learners.size(), 4);
  for (const NodeId id : configuration.voters) append_le(bytes, id.value, 8);
  for (const NodeId id : configuration.learners) append_le(bytes, id.value, 8);
  return bytes;
}

Result<Configuration> decode_configuration(std::string_view bytes) {
  if (bytes.size() < 8) return Error{Code::invalid, "the configuration is shorter than 8 bytes"};
  const std::uint64_t voters = read_u32(bytes, 0);
  const std::uint64_t learners = read_u32(bytes, 4);
  if (bytes.size() % 8 != 0 || bytes.size() / 8 != 1 + voters + learners) {
    return Error{Code::invalid, "the configuration's length does not match its member counts"};
  }
  Configuration configuration;
  configuration.voters = ids_at(bytes, 8, voters);
  configuration.learners = ids_at(bytes, 8 + 8 * voters, learners);
  if (!is_valid(configuration)) {
    return Error{Code::invalid, "the configuration's node IDs are unsorted or duplicated"};
  }
  return configuration;
}

std::size_t wanted_voters(std::size_t members) { return members < 3 ? 1 : members < 7 ? 3 : 5; }

VoterStep next_voter_step(const std::vector<MemberFacts>& members, NodeId leader) {
  return Choice(without_unsuitable(members, leader), leader).next();
}

std::size_t tolerated_losses(const std::vector<MemberFacts>& voters) {
  constexpr std::size_t max_voters = 12;  // a cluster has at most six
  std::vector<MemberFacts> live = voters;
  std::erase_if(live, [](const MemberFacts& voter) { return !voter.answers; });
  live.resize(std::min(live.size(), max_voters));
  const auto can_be_elected = [&](std::size_t candidate, unsigned failed) {
    std::size_t votes = 0;
    for (std::size_t i = 0; i < live.size(); ++i)
      if ((failed >> i & 1U) == 0 && !std::ranges::contains(live[candidate].unlinked, live[i].id))
        ++votes;
    return (failed >> candidate & 1U) == 0 && votes > voters.size() / 2;
  };
  std::size_t fatal = live.size();
  for (unsigned failed = 0; failed < 1U << live.size(); ++failed) {
    bool has_leader = false;
    for (std::size_t i = 0; i < live.size(); ++i)
      has_leader = has_leader || can_be_elected(i, failed);
    if (!has_leader) fatal = std::min(fatal, static_cast<std::size_t>(std::popcount(failed)));
  }
  return std::max<std::size_t>(fatal, 1) - 1;
}

}  // namespace gpl::raft
