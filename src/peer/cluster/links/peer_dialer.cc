#include "peer/cluster/links/peer_dialer.h"

#include <algorithm>
#include <utility>

namespace gpl::peer {
namespace {

constexpr std::ptrdiff_t most_mesh_dials = 64;  // at a time

}  // namespace

PeerDialer::PeerDialer(MeshBase& mesh, AddressBook& book, std::uint64_t random, Told told)
    : mesh_(mesh), book_(book), told_(std::move(told)), random_(random) {}

/// Twice as long after each failure, and not at the same time as others that failed likewise.
Duration PeerDialer::pause_after(unsigned failures) {
  const std::int64_t least = mesh_.options.pace.least_pause.count_ms;
  const std::int64_t longest = mesh_.options.pace.longest_pause.count_ms;
  const std::int64_t whole = std::min(longest, least << std::min(failures, 16U));
  const std::int64_t half = whole / 2;
  return Duration{half + static_cast<std::int64_t>(
                             random_.below(static_cast<std::uint64_t>(whole - half) + 1))};
}

/// None: it need not be dialled.
std::vector<net::PeerAddress> PeerDialer::addresses_of(const Goal& goal) const {
  if (!told_.should_dial(goal)) return {};
  if (const auto* seed = std::get_if<std::size_t>(&goal)) {
    if (met_seeds_.contains(*seed)) return {};
    return {mesh_.options.seeds[*seed]};
  }
  return book_.addresses(std::get<PeerId>(goal));
}

void PeerDialer::redial(Goal goal, Duration pause) {
  if (addresses_of(goal).empty()) {
    stop(goal);
  } else {
    targets_[goal].next = mesh_.loop.after(pause, mesh_.weakly([this, goal] { dial(goal); }));
  }
}

/// The first of its addresses that answers as a peer does.
void PeerDialer::dial(Goal goal) {
  std::vector<net::PeerAddress> addresses = addresses_of(goal);
  if (addresses.empty()) return stop(goal);
  Target& target = targets_[goal];
  if (target.dialer || told_.is_greeting(goal)) return;
  if (std::count_if(targets_.begin(), targets_.end(), [](const auto& one) {
        return one.second.dialer != nullptr;
      }) >= most_mesh_dials)
    return redial(goal, mesh_.options.pace.least_pause);
  target.last = mesh_.loop.now();
  target.dialer = std::make_unique<FirstDialer>(
      mesh_.loop, std::move(addresses), mesh_.call(auth::Purpose::link),
      mesh_.weakly([this, goal](Result<FirstDialer::Reached> result) {
        targets_[goal].dialer.reset();
        if (!result.ok()) return not_reached(goal, result.error());
        if (!told_.reached(goal, std::move(result).value())) retry(goal);
      }));
}

void PeerDialer::not_reached(const Goal& goal, const Error& error) {
  if (const auto* seed = std::get_if<std::size_t>(&goal)) {
    mesh_.note_once(net::to_text(mesh_.options.seeds[*seed]) + " is not reachable yet (" +
                    error.message + "). Retrying");
  } else if (error.code != Code::not_found) {
    mesh_.note_once(error.message);
  }
  // Who is said to be this peer is looked for once each time that it is said.
  const PeerId own = mesh_.options.identity.peer;
  if (goal == Goal(own))
    for (const net::PeerAddress& address : book_.addresses(own)) book_.wrong(own, address);
  retry(goal);
}

void PeerDialer::retry(Goal goal) { redial(goal, pause_after(++targets_[goal].failures)); }

void PeerDialer::hint(PeerId peer) {
  Target& target = targets_[peer];
  target.failures = 0;
  redial(peer,
         std::max(Duration{}, target.last + mesh_.options.pace.least_pause - mesh_.loop.now()));
}

void PeerDialer::lost(PeerId peer) { redial(peer, pause_after(0)); }

void PeerDialer::dial_seeds() {
  met_seeds_.clear();
  for (std::size_t i = 0; i < mesh_.options.seeds.size(); ++i) dial(i);
}

void PeerDialer::met(const Goal& goal) {
  if (const auto* seed = std::get_if<std::size_t>(&goal)) met_seeds_.insert(*seed);
}

void PeerDialer::close() {
  for (auto& [goal, target] : targets_) target.next.cancel();
}

}  // namespace gpl::peer
