#include "peer/cluster/links/relay_dialer.h"

#include <sys/socket.h>

#include <algorithm>
#include <cstddef>
#include <utility>

namespace gpl::peer {
namespace {

constexpr std::size_t max_asked_relays = 4;  // at a time
constexpr std::ptrdiff_t max_attempts_per_relay = 64;

}  // namespace

void RelayDialer::search(const std::vector<PeerId>& missing) {
  const Moment now = mesh_.loop.now();
  const MeshPace& pace = mesh_.options.pace;
  std::map<PeerId, Search> before = std::exchange(searches_, {});
  for (const PeerId peer : missing) {
    // The lower ID goes first, because its link would be kept anyway.
    const Duration delay = peer < mesh_.options.identity.peer ? pace.relay_after : Duration{};
    Search& search = searches_[peer] =
        before.try_emplace(peer, Search{now, now + pace.relay_after + delay}).first->second;
    if (now < search.next_at || search.is_dialling) continue;
    search.next_at =
        now + std::min(pace.longest_pause, milliseconds((now - search.since).count_ms / 8));
    search.asked = ask_relays(peer);
  }
}

void RelayDialer::link_up() {
  const Moment now = mesh_.loop.now();
  for (auto& [peer, search] : searches_) {
    search.since = now;
    search.next_at = std::min(search.next_at, now + mesh_.options.pace.relay_after);
  }
}

std::vector<PeerId> RelayDialer::ask_relays(PeerId peer) {
  std::vector<PeerId> asked;
  auto next = links_.upper_bound(last_asked_);
  for (std::size_t seen = 0; seen < links_.size() && asked.size() < max_asked_relays;
       ++seen, ++next) {
    if (next == links_.end()) next = links_.begin();
    MeshLink& link = *next->second;
    if (link.address.port == 0 || link.is_port_closed || link.is_ephemeral) continue;
    link.send(wire::RelayStep{wire::RelayStep::Kind::ask, peer});
    last_asked_ = asked.emplace_back(next->first);
  }
  return asked;
}

void RelayDialer::take(const MeshLink& relay, const wire::RelayStep& step) {
  const PeerId via = relay.hello->peer;
  const auto is_via = [via](const auto& attempt) { return attempt.second.relay == via; };
  if (relay.is_relayed() || std::ranges::count_if(attempts_, is_via) >= max_attempts_per_relay)
    return;
  if (step.kind == wire::RelayStep::Kind::call) return respond(via, step.peer);
  const auto search = searches_.find(step.peer);
  if (search == searches_.end() || std::ranges::count(search->second.asked, via) == 0 ||
      links_.contains(step.peer))
    return;
  search->second.asked.clear();
  search->second.is_dialling = true;
  dial(via, step.peer, auth::Purpose::link,
       [this, via, peer = step.peer](Result<net::SecureSocket> socket) {
         if (const auto still = searches_.find(peer); still != searches_.end())
           still->second.is_dialling = false;
         if (socket.ok()) callbacks_.reached(via, peer, std::move(socket).value());
       });
}

void RelayDialer::open_passage(PeerId relay, PassageHeader header, Opened opened) {
  const std::uint64_t number = ++last_attempt_;
  attempts_[number].relay = relay;
  const Error lost{Code::not_found, "the relay is no longer connected"};
  const MeshLink* const link = link_to(links_, relay);
  if (link == nullptr || link->address.port == 0) {
    attempts_[number].failure = mesh_.loop.after(
        {}, mesh_.weakly([number, lost, opened = std::move(opened)] { opened(number, lost); }));
    return;
  }
  attempts_[number].to_relay.emplace(
      mesh_.loop, link->address, mesh_.call(auth::Purpose::passage),
      mesh_.options.pace.connects_within,
      mesh_.weakly([number, lost, key = link->static_key, bytes = header.encode(),
                    opened = std::move(opened)](Result<net::SecureSocket> result) {
        // The send buffer of a new connection has room for the header.
        if (result.ok() && (result.value().session.remote_static != key ||
                            ::send(result.value().socket.get(), bytes.data(), bytes.size(),
                                   MSG_NOSIGNAL) != std::ssize(bytes)))
          result = lost;
        opened(number, std::move(result));
      }));
}

void RelayDialer::dial(PeerId relay, PeerId peer, auth::Purpose purpose, Mesh::Dialled done) {
  open_passage(relay, {peer, true},
               [this, purpose, done = std::move(done)](std::uint64_t number,
                                                       Result<net::SecureSocket> passage) {
                 auto finish = mesh_.weakly([this, number, done](Result<net::SecureSocket> result) {
                   const auto attempt = attempts_.extract(number);
                   done(std::move(result));
                 });
                 if (!passage.ok()) return finish(std::move(passage));
                 attempts_.at(number).to_peer.emplace(
                     mesh_.loop, std::move(passage.value().socket), passage.value().remote,
                     mesh_.call(purpose), mesh_.options.pace.connects_within, std::move(finish));
               });
}

void RelayDialer::respond(PeerId relay, PeerId caller) {
  open_passage(relay, {caller, false},
               [this, relay](std::uint64_t number, Result<net::SecureSocket> passage) {
                 const auto attempt = attempts_.extract(number);
                 if (!passage.ok()) return;
                 net::Gate::Told told;
                 told.entered = mesh_.weakly([this, relay](net::SecureSocket socket) {
                   callbacks_.entered(relay, std::move(socket));
                 });
                 gates_
                     .try_emplace(relay, mesh_.loop,
                                  auth::Answering{mesh_.options.key, mesh_.options.own},
                                  net::GateLimits{}, std::move(told))
                     .first->second.take(std::move(passage.value().socket), passage.value().remote);
               });
}

void RelayDialer::close() {
  attempts_.clear();
  gates_.clear();
}

}  // namespace gpl::peer
