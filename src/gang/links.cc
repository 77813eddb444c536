#include "gang/links.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netdb.h>

#include <algorithm>
#include <bit>

#include "gpl/core/text.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/tcp_options.h"
#include "gpl/posix/tcp_sockets.h"
#include "gpl/wire/codec.h"

namespace gpl::gang {
namespace {

constexpr std::uint32_t meeting_ports = 4;
constexpr Duration connects_within = seconds(5);

std::vector<wire::NodeSite> own_sites() {
  std::vector<wire::NodeSite> sites;
  ifaddrs* all = nullptr;
  if (::getifaddrs(&all) != 0) return sites;
  for (const ifaddrs* each = all; each != nullptr; each = each->ifa_next) {
    char text[NI_MAXHOST];
    if (each->ifa_addr == nullptr || each->ifa_netmask == nullptr) continue;
    const int family = each->ifa_addr->sa_family;
    const socklen_t size = family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
    if ((family != AF_INET && family != AF_INET6) ||
        ::getnameinfo(each->ifa_addr, size, text, sizeof text, nullptr, 0, NI_NUMERICHOST) != 0)
      continue;
    sites.push_back({text, each->ifa_name, ""});
    if (family != AF_INET) continue;
    const in_addr_t mask = reinterpret_cast<const sockaddr_in*>(each->ifa_netmask)->sin_addr.s_addr;
    const in_addr network{reinterpret_cast<const sockaddr_in*>(each->ifa_addr)->sin_addr.s_addr &
                          mask};
    sites.back().subnet = std::string(::inet_ntop(AF_INET, &network, text, sizeof text)) + "/" +
                          std::to_string(std::popcount(mask));
  }
  ::freeifaddrs(all);
  return sites;
}

/// As long as the job's own connections are: what a lost node means is the cluster's to say.
void be_patient(int socket) {
  posix::set_unacknowledged_timeout(socket, 0);
  posix::set_keep_alive(socket, {.idle_s = 60, .interval_s = 30, .probes = 30});
}

}  // namespace

net::Connection::Told told_words(std::function<void(wire::GangMessage)> message,
                                 std::function<void()> closed) {
  return {[message = std::move(message)](std::string_view bytes) {
            if (auto read = wire::decode<wire::GangMessage>(bytes); read.ok())
              message(std::move(read).value());
          },
          [closed = std::move(closed)](const net::Closing&) { closed(); },
          {}};
}

wire::NodeSite site_of(const std::string& address, bool by_ipv4) {
  const std::vector<wire::NodeSite> sites = own_sites();
  const auto own = std::find_if(sites.begin(), sites.end(),
                                [&](const auto& site) { return site.address == address; });
  if (own == sites.end()) return {address, address.starts_with("127.") ? "lo" : "", ""};
  for (const wire::NodeSite& site : sites)
    if (by_ipv4 && own->subnet.empty() && site.interface == own->interface && !site.subnet.empty())
      return site;
  return *own;
}

Links::Links(posix::Loop& loop, const wire::GangPlan& plan, auth::Key key, Told told)
    : loop_(loop),
      plan_(plan),
      call_{std::move(key), auth::Role::peer, auth::draw_key_pair(), auth::Purpose::link},
      told_(std::move(told)) {}

/// Below those that the kernel gives to connections.
std::uint16_t Links::port_number(std::uint32_t which) const {
  const std::string digits = auth::digest_name(call_.key.fingerprint() + std::to_string(which));
  return static_cast<std::uint16_t>(20'000 +
                                    number_in<std::uint64_t>(digits, 16).value_or(0) % 10'000);
}

Result<net::Listener> Links::listen(std::uint16_t port, net::Listener::Told told) {
  Result<net::Listener> made = net::Listener::listen_tcp(loop_, {plan_.host, port}, told);
  if (made.ok() || plan_.host != "::" || made.error().code == Code::busy) return made;
  return net::Listener::listen_tcp(loop_, {"0.0.0.0", port}, std::move(told));
}

Status Links::open() {
  if (plan_.node != 0) {
    dial(0);
    return success();
  }
  send({wire::in_gang::Here{}});
  gate_.emplace(
      loop_, auth::Answering{call_.key, call_.own}, net::GateLimits{},
      net::Gate::Told{[this](net::SecureSocket socket) { adopt(std::move(socket)); }, {}});
  for (std::uint32_t which = 0; !listener_; ++which) {
    Result<net::Listener> made = listen(
        port_number(which),
        {[this](posix::Fd socket, const auto& from) { gate_->take(std::move(socket), from); }, {}});
    if (made.ok())
      listener_ = std::move(made).value();
    else if (which + 1 == meeting_ports)
      return made.error();
  }
  return success();
}

/// Mostly the first port: the others may be anyone's.
void Links::dial(std::uint32_t tries) {
  const std::uint32_t which = tries % 16 == 15 ? 1 + tries / 16 % (meeting_ports - 1) : 0;
  dialer_.emplace(loop_, net::PeerAddress{plan_.host, port_number(which)}, call_, connects_within,
                  [this, tries](Result<net::SecureSocket> socket) {
                    if (socket.ok()) return adopt(std::move(socket).value());
                    again_ = loop_.after(milliseconds(std::min(5 + tries, 200U)),
                                         [this, tries] { dial(tries + 1); });
                  });
}

void Links::adopt(net::SecureSocket socket) {
  const auto link = links_.insert(links_.end(), {std::nullopt, socket.local.host, std::nullopt});
  const auto heard = [this, link](wire::GangMessage message) {
    if (message.from >= plan_.peers.size()) return;
    if (!link->node) by_node_[*(link->node = message.from)] = &*link;
    if (message.to == plan_.node) return told_.message(std::move(message));
    if (has(message.to)) by_node_[message.to]->connection->send(wire::encode(message));
  };
  const auto closed = [this, link] {
    if (link->node && by_node_.erase(*link->node) > 0) told_.lost(*link->node);
  };
  Result<net::Connection> made =
      net::Connection::adopt(loop_, std::move(socket), word_limits, told_words(heard, closed));
  if (!made.ok()) return;  // it is named as missing
  link->connection = std::move(made).value();
  be_patient(link->connection->descriptor());
  if (plan_.node == 0) return;
  by_node_[*(link->node = 0)] = &*link;
  send({wire::in_gang::Here{}});
}

void Links::send(wire::GangMessage message) {
  message.from = plan_.node;
  if (message.to == plan_.node)
    return loop_.post(
        [this, message = std::move(message)]() mutable { told_.message(std::move(message)); });
  const std::uint32_t next = plan_.node == 0 ? message.to : 0;
  if (has(next)) by_node_[next]->connection->send(wire::encode(message));
}

/// Not every framework speaks IPv6.
std::vector<std::string> Links::own_addresses() const {
  std::set<std::string> reached;
  for (const auto& [node, link] : by_node_) reached.insert(link->own_address);
  std::vector<std::string> all;
  for (const bool by_ipv4 : {true, false})
    for (const std::string& address : reached) all.push_back(site_of(address, by_ipv4).address);
  if (all.empty()) all.emplace_back("127.0.0.1");
  std::stable_partition(all.begin(), all.end(), [](const std::string& each) {
    return !each.starts_with("127.") && each != "::1";
  });
  return all;
}

Result<std::uint16_t> Links::hold_port() {
  port_gate_.emplace(loop_, auth::Answering{call_.key, call_.own}, net::GateLimits{},
                     net::Gate::Told{[](const net::SecureSocket&) {}, {}});
  const auto accepted = [this](posix::Fd socket, const net::PeerAddress& from) {
    const linger no_time_wait{1, 0};  // which would keep the port from the job
    ::setsockopt(socket.get(), SOL_SOCKET, SO_LINGER, &no_time_wait, sizeof no_time_wait);
    port_gate_->take(std::move(socket), from);
  };
  for (int left = 100;; --left) {
    Result<net::Listener> made =
        listen(port_number(meeting_ports + ports_tried_++), {accepted, {}});
    if (made.ok()) return port_.emplace(std::move(made).value()).address().port;
    if (left == 0) return made.error();
  }
}

void Links::free_port() {
  port_.reset();
  port_gate_.reset();
  listener_.reset();
}

bool is_taken_by_stranger(std::uint16_t port) {
  std::vector<posix::TcpListener> listeners = posix::tcp_listeners();
  std::erase_if(listeners, [&](const auto& each) { return each.port != port; });
  // A socket that is not visible counts as foreign. A wrong guess costs one restart of the ranks.
  if (listeners.empty()) return !posix::can_see_all_sockets() && posix::is_port_bound(port);
  const auto own = posix::sockets_of(posix::descendants(false));
  return std::ranges::any_of(listeners,
                             [&](const auto& each) { return !own.contains(each.inode); });
}

void Links::try_port(const net::PeerAddress& address,
                     std::function<void(wire::in_gang::Reached)> done) {
  dialer_.emplace(
      loop_, address, call_, connects_within,
      [done = std::move(done)](const Result<net::SecureSocket>& socket) {
        done({socket.ok() ? std::optional(site_of(socket.value().local.host)) : std::nullopt});
      });
}

}  // namespace gpl::gang
