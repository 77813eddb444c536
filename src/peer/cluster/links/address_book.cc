#include "peer/cluster/links/address_book.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/net/address.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"
#include "gpl/posix/network_interfaces.h"
#include "gpl/posix/record.h"
#include "gpl/posix/socket.h"

namespace gpl::peer {
namespace {

std::string numeric(const sockaddr* address) {
  const socklen_t size = address->sa_family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
  char host[NI_MAXHOST];
  if (::getnameinfo(address, size, host, sizeof host, nullptr, 0, NI_NUMERICHOST) != 0) return "";
  return host;
}

/// Where a datagram to there would come from: connecting a UDP socket only looks at the routes.
std::string source_towards(const sockaddr* there, socklen_t size) {
  const posix::Fd socket = posix::make_socket(there->sa_family, SOCK_DGRAM);
  sockaddr_storage own = {};
  socklen_t own_size = sizeof own;
  sockaddr* const own_address = reinterpret_cast<sockaddr*>(&own);
  if (!socket.valid() || ::connect(socket.get(), there, size) != 0 ||
      ::getsockname(socket.get(), own_address, &own_size) != 0)
    return "";
  const std::string host = numeric(own_address);
  return reach_of(host) == AddressReach::wide ? host : "";
}

// Of blocks for documentation (RFC 5737, RFC 3849): only the default route leads there.
std::string of_default_route() {
  sockaddr_in v4 = {};
  v4.sin_family = AF_INET;
  v4.sin_port = htons(9);
  ::inet_pton(AF_INET, "203.0.113.1", &v4.sin_addr);
  std::string found = source_towards(reinterpret_cast<const sockaddr*>(&v4), sizeof v4);
  if (!found.empty()) return found;
  sockaddr_in6 v6 = {};
  v6.sin6_family = AF_INET6;
  v6.sin6_port = htons(9);
  ::inet_pton(AF_INET6, "2001:db8::1", &v6.sin6_addr);
  return source_towards(reinterpret_cast<const sockaddr*>(&v6), sizeof v6);
}

/// The lower the better. A bridge is the last choice: docker0 has the same address everywhere.
int rank(const ifaddrs& entry, AddressReach reach) {
  int points = 0;
  if (posix::is_bridge(entry.ifa_name)) points += 8;
  if ((entry.ifa_flags & IFF_RUNNING) == 0) points += 4;
  if (reach != AddressReach::wide) points += 2;
  if (entry.ifa_addr->sa_family != AF_INET) points += 1;
  return points;
}

constexpr std::int64_t book_form = 1;  ///< of the file
constexpr std::size_t most_book_name_bytes = 255;
constexpr std::size_t most_file_bytes = std::size_t{8} << 20;

std::string book_file(const std::string& state) { return state + "/peer/peers"; }

std::string scope_of(const std::string& host) {
  const std::size_t at = host.find('%');
  return at == std::string::npos ? "" : host.substr(at);
}

std::string without_scope(const std::string& host) { return host.substr(0, host.find('%')); }

AddressReach reach_of_v4(const in_addr& address) {
  const std::uint32_t number = ntohl(address.s_addr);
  if (number >> 24 == 127) return AddressReach::loopback;
  const bool is_one_machine = number >> 24 != 0 && number < 0xe0000000;
  return is_one_machine ? AddressReach::wide : AddressReach::nowhere;
}

AddressReach reach_of_v6(const in6_addr& address) {
  if (IN6_IS_ADDR_LOOPBACK(&address)) return AddressReach::loopback;
  if (IN6_IS_ADDR_LINKLOCAL(&address)) return AddressReach::link_local;
  const bool is_none = IN6_IS_ADDR_UNSPECIFIED(&address) || IN6_IS_ADDR_MULTICAST(&address) ||
                       IN6_IS_ADDR_V4MAPPED(&address) || IN6_IS_ADDR_V4COMPAT(&address);
  return is_none ? AddressReach::nowhere : AddressReach::wide;
}

}  // namespace

std::vector<std::string> interface_addresses() {
  ifaddrs* all = nullptr;
  if (::getifaddrs(&all) != 0) return {};
  const std::unique_ptr<ifaddrs, decltype(&::freeifaddrs)> owner(all, &::freeifaddrs);
  std::multimap<int, std::string> ranked;
  for (const ifaddrs* entry = all; entry != nullptr; entry = entry->ifa_next) {
    if (entry->ifa_addr == nullptr || (entry->ifa_flags & IFF_UP) == 0) continue;
    const int family = entry->ifa_addr->sa_family;
    if (family != AF_INET && family != AF_INET6) continue;
    const std::string host = numeric(entry->ifa_addr);
    const AddressReach reach = reach_of(host);
    if (reach == AddressReach::wide || reach == AddressReach::link_local)
      ranked.emplace(rank(*entry, reach), host);
  }
  std::vector<std::string> hosts;
  hosts.reserve(ranked.size());
  for (auto& [points, host] : ranked) hosts.push_back(std::move(host));
  return hosts;
}

std::string own_address() {
  if (std::string found = of_default_route(); !found.empty()) return found;
  const std::vector<std::string> hosts = interface_addresses();
  return hosts.empty() ? "" : hosts.front();
}

AddressReach reach_of(const std::string& host) {
  in_addr v4;
  if (::inet_pton(AF_INET, host.c_str(), &v4) == 1) return reach_of_v4(v4);
  in6_addr v6;
  if (::inet_pton(AF_INET6, without_scope(host).c_str(), &v6) == 1) return reach_of_v6(v6);
  return AddressReach::nowhere;
}

AddressBook::AddressBook(std::string state) : state_(std::move(state)) {}

Status AddressBook::load() {
  if (state_.empty()) return success();
  const std::string path = book_file(state_);
  const Result<std::string> bytes = posix::read_file_at(AT_FDCWD, path, most_file_bytes);
  if (!bytes.ok() && bytes.error().code == Code::not_found) return success();
  // Another time it may be read: it is not written over.
  is_unread_ = !bytes.ok() && bytes.error().code != Code::too_large;
  if (!bytes.ok()) return bytes.error();
  const Result<posix::Record> record = posix::Record::decode(bytes.value());
  if (!record.ok() || record.value().number("form") != book_form)
    return Error{Code::invalid, path +
                                    " is damaged or was written by a newer gpl. The addresses of "
                                    "other peers will be discovered again"};
  PeerId peer;
  std::string name;
  for (const auto& [key, value] : record.value().pairs()) {
    if (key == "peer") {
      peer = PeerId{number_in<std::uint64_t>(value).value_or(0)};
      name.clear();
    } else if (key == "name") {
      name = value;
    } else if (key == "address" && peer.value != 0) {
      const Result<net::PeerAddress> address = net::parse_peer_address(value);
      if (address.ok() && reach_of(address.value().host) != AddressReach::nowhere)
        put(peer, name, {address.value(), true}, false);
    }
  }
  changed_ = false;
  return success();
}

Status AddressBook::save() {
  const std::function<Status()> write = take_save();
  Status written = write ? write() : success();
  if (!written.ok()) mark_unsaved();
  return written;
}

std::function<Status()> AddressBook::take_save() {
  if (is_unread_ || state_.empty() || !std::exchange(changed_, false)) return {};
  posix::Record record;
  record.add("form", book_form);
  for (const auto& [peer, entry] : entries_) {
    if (entry.known.empty() || !entry.known.front().own) continue;
    record.add("peer", static_cast<std::int64_t>(peer.value));
    record.add("name", entry.name);
    for (const Known& known : entry.known)
      if (known.own) record.add("address", net::to_text(known.address));
  }
  return [directory = state_ + "/peer", bytes = record.encode()]() -> Status {
    const Result<posix::Fd> folder = posix::open_folder(directory);
    return folder.ok() ? posix::replace_file_at(folder.value().get(), "peers", bytes)
                       : folder.error();
  };
}

void AddressBook::worked(PeerId peer, const std::string& name, const net::PeerAddress& address) {
  remember(peer);
  put(peer, name, {address, true}, true);
}

bool AddressBook::seen(PeerId peer, const std::string& name, const net::PeerAddress& address) {
  return put(peer, name, {address, true}, false);
}

bool AddressBook::hinted(PeerId peer, const net::PeerAddress& address) {
  const AddressReach reach = reach_of(address.host);
  if (reach == AddressReach::nowhere || reach == AddressReach::loopback) return false;
  return put(peer, "", {address, false}, false);
}

bool AddressBook::told(const wire::KnownPeer& known, const net::PeerAddress& from) {
  bool is_news = false;
  std::size_t taken = 0;
  for (const std::string& text : known.addresses) {
    if (++taken > most_addresses) break;
    Result<net::PeerAddress> address = net::parse_peer_address(text);
    if (!address.ok() || !scope_of(address.value().host).empty()) continue;
    const AddressReach reach = reach_of(address.value().host);
    if (reach == AddressReach::nowhere) continue;
    if (reach == AddressReach::loopback && reach_of(from.host) != AddressReach::loopback) continue;
    if (reach == AddressReach::link_local) {
      if (reach_of(from.host) != AddressReach::link_local) continue;
      address.value().host += scope_of(from.host);
    }
    is_news = put(known.peer, known.name, {std::move(address).value(), false}, false) || is_news;
  }
  return is_news;
}

void AddressBook::wrong(PeerId peer, const net::PeerAddress& address) {
  const auto found = entries_.find(peer);
  if (found == entries_.end()) return;
  auto& known = found->second.known;
  const auto gone = std::remove_if(known.begin(), known.end(),
                                   [&](const Known& one) { return one.address == address; });
  if (gone == known.end()) return;
  known.erase(gone, known.end());
  if (known.empty()) entries_.erase(found);
  changed_ = true;
}

void AddressBook::erase(PeerId peer) {
  if (entries_.erase(peer) > 0) changed_ = true;
}

void AddressBook::forget(PeerId peer) {
  erase(peer);
  if (forgotten_.size() >= most_peers) forgotten_.erase(forgotten_.begin());
  forgotten_.insert(peer);
}

std::vector<PeerId> AddressBook::peers() const {
  std::vector<PeerId> all;
  for (const auto& [peer, entry] : entries_) all.push_back(peer);
  return all;
}

std::vector<net::PeerAddress> AddressBook::addresses(PeerId peer) const {
  std::vector<net::PeerAddress> all;
  const auto found = entries_.find(peer);
  if (found == entries_.end()) return all;
  for (const Known& known : found->second.known) all.push_back(known.address);
  return all;
}

std::optional<wire::KnownPeer> AddressBook::telling(PeerId peer, const net::PeerAddress& to) const {
  const auto found = entries_.find(peer);
  if (found == entries_.end()) return std::nullopt;
  std::vector<std::string> wide;
  std::vector<std::string> on_link;
  for (const Known& known : found->second.known) {
    if (!known.own) continue;
    const auto& [host, port] = known.address;
    switch (reach_of(host)) {
      case AddressReach::nowhere:
        break;
      case AddressReach::loopback:
        if (reach_of(to.host) == AddressReach::loopback)
          wide.push_back(net::to_text(known.address));
        break;
      case AddressReach::link_local:
        if (reach_of(to.host) == AddressReach::link_local && scope_of(host) == scope_of(to.host))
          on_link.push_back(net::to_text({without_scope(host), port}));
        break;
      case AddressReach::wide:
        wide.push_back(net::to_text(known.address));
        break;
    }
  }
  std::vector<std::string>& chosen = wide.empty() ? on_link : wide;
  if (chosen.empty()) return std::nullopt;
  return wire::KnownPeer{peer, found->second.name, std::move(chosen)};
}

/// Room for it, or nothing: who is only hearsay makes way for who was found.
AddressBook::Entry* AddressBook::entry(PeerId peer, bool own) {
  const auto found = entries_.find(peer);
  if (found != entries_.end()) return &found->second;
  if (entries_.size() >= most_peers) {
    const auto hearsay = std::find_if(entries_.begin(), entries_.end(), [](const auto& one) {
      return !one.second.known.front().own;
    });
    if (!own || hearsay == entries_.end()) return nullptr;
    entries_.erase(hearsay);
  }
  return &entries_[peer];
}

bool AddressBook::put(PeerId peer, const std::string& name, Known known, bool first) {
  if (peer.value == 0 || forgotten_.contains(peer)) return false;
  Entry* const entry = this->entry(peer, known.own);
  if (entry == nullptr) return false;
  if (!name.empty() && (known.own || entry->name.empty()) && entry->name != name) {
    entry->name = name.substr(0, most_book_name_bytes);
    changed_ = true;
  }
  auto& all = entry->known;
  const auto there = std::find_if(all.begin(), all.end(),
                                  [&](const Known& one) { return one.address == known.address; });
  const bool is_news = there == all.end();
  if (!is_news) {
    if ((there->own || !known.own) && (!first || there == all.begin())) return false;
    all.erase(there);
  }
  // The one that worked last, of which the first is, is never crowded out.
  if (all.size() == most_addresses && !known.own) return false;
  if (all.size() == most_addresses) all.pop_back();
  const auto place =
      first       ? all.begin()
      : known.own ? std::find_if(all.begin(), all.end(), [](const Known& one) { return !one.own; })
                  : all.end();
  all.insert(place, std::move(known));
  changed_ = true;
  return is_news;
}

}  // namespace gpl::peer
