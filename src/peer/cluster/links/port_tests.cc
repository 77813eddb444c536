#include "peer/cluster/links/port_tests.h"

#include <algorithm>
#include <utility>
#include "gpl/net/ssh_link.h"

namespace gpl::peer {
namespace {

constexpr Duration port_test_timeout = seconds(2);
constexpr Duration open_port_interval = seconds(300);
constexpr Duration closed_port_interval = seconds(10);
constexpr std::ptrdiff_t max_port_tests = 64;  // at a time

}  // namespace

void PortTests::link_up(const MeshLink& link) {
  Tests& tests = peers_[link.hello->peer];
  if (link.is_relayed()) return;
  if (net::is_ssh_link(link.address)) {
    tests.reaches_this_peer = false;  // This keeps the nodes of a job from using the pair.
    return;
  }
  const bool is_tested = !link.is_ephemeral && !mesh_.options.is_ephemeral &&
                         link.remote.host != link.local.host &&
                         reach_of(link.remote.host) != AddressReach::loopback;
  if (!link.dialled || !is_tested) tests.reaches_this_peer = true;
  if (is_tested && link.address.port != 0)
    tests.next_at = mesh_.loop.now() + (link.dialled ? open_port_interval : Duration{});
}

void PortTests::take(PeerId tester, const wire::PortTested& result) {
  peers_[tester].reaches_this_peer = result.is_open;
}

/// A direct link replaces a relayed one that was made only because a connection was slow.
std::optional<bool> PortTests::is_reachable_from(PeerId peer) const {
  const MeshLink* const link = link_to(links_, peer);
  const auto tests = peers_.find(peer);
  if (link == nullptr || tests == peers_.end()) return std::nullopt;
  if (link->is_relayed() && mesh_.loop.now() - link->up_since >= mesh_.options.pace.relay_after)
    return false;
  return tests->second.reaches_this_peer;
}

void PortTests::tick() {
  auto running =
      std::ranges::count_if(peers_, [](const auto& each) { return each.second.dialer != nullptr; });
  for (auto& [peer, tests] : peers_)
    if (tests.next_at && *tests.next_at <= mesh_.loop.now() && !tests.dialer &&
        running++ < max_port_tests)
      start(*links_.at(peer), tests);
}

void PortTests::start(MeshLink& link, Tests& tests) {
  const PeerId peer = link.hello->peer;
  std::vector<net::PeerAddress> addresses = book_.addresses(peer);
  std::erase(addresses, link.address);
  addresses.insert(addresses.begin(), link.address);
  link.send(wire::Ping{});
  tests.dialer = std::make_unique<FirstDialer>(
      mesh_.loop, std::move(addresses), mesh_.call(auth::Purpose::passage),
      mesh_.weakly([this, peer, key = link.static_key](const Result<FirstDialer::Reached>& result) {
        finish(peer, result.ok() && result.value().socket.session.remote_static == key);
      }),
      port_test_timeout);
}

/// A port counts as closed after two failures, the second while the peer's process responded.
void PortTests::finish(PeerId peer, bool is_open) {
  Tests& tests = peers_.at(peer);
  MeshLink& link = *links_.at(peer);
  tests.dialer.reset();
  const bool had_failed = std::exchange(tests.has_failed, !is_open);
  if (!is_open && !had_failed) return start(link, tests);
  if (!is_open && link.silence > port_test_timeout) return;
  tests.next_at = mesh_.loop.now() + (is_open ? open_port_interval : closed_port_interval);
  link.is_port_closed = !is_open;
  link.send(wire::PortTested{is_open});
}

}  // namespace gpl::peer
