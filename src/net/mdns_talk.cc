#include "net/mdns_talk.h"

#include <algorithm>
#include <array>

namespace gpl::net {
namespace {

// What is taken back stays for a second, in which it may be said again (RFC 6762 section 10.1); and
// what was said in the last second stands beside the new (section 10.2): a machine with two ways to
// the same link tells of each apart.
constexpr Duration taken_back_after = seconds(1);
constexpr std::uint32_t longest_s = 7200;
constexpr std::size_t most_places = 2 * most_mdns_addresses;

constexpr std::array first_pauses = {seconds(1), seconds(3), seconds(9), seconds(27), seconds(60)};
// The shortest interval between two multicasts of a record on one link (RFC 6762 section 6).
constexpr Duration rest = seconds(1);
constexpr Duration shortest_pace = seconds(60);
constexpr Duration longest_pace = seconds(1800);
// What is said is true for so many paces: three of them may be lost.
constexpr std::int64_t paces_true = 4;

std::string cluster_of(const MdnsService& service) {
  const auto key = service.text.find("key");
  return key == service.text.end() ? "" : key->second;
}

}  // namespace

void MdnsTable::take(const MdnsSaid& said, unsigned link, const std::string& interface,
                     Moment now) {
  auto at = instances_.find(said.service.instance);
  if (at == instances_.end()) {
    if (said.ttl_s == 0) return;
    if (instances_.size() >= most_instances) {
      const auto oldest = std::min_element(
          instances_.begin(), instances_.end(),
          [](const auto& a, const auto& b) { return a.second.heard < b.second.heard; });
      oldest->second.places.clear();
      settle(oldest);
    }
    at = instances_.emplace(said.service.instance, Instance()).first;
  }
  Instance& instance = at->second;
  const Moment soon = now + taken_back_after;
  const bool goodbye = said.ttl_s == 0;
  if (!goodbye) {
    instance.service = said.service;
    instance.heard = now;
  }
  for (auto& [where, place] : instance.places) {
    const bool again = std::find(said.addresses.begin(), said.addresses.end(), where.second) !=
                       said.addresses.end();
    if (where.first != link || (goodbye ? !again : again || now - place.heard <= taken_back_after))
      continue;
    place.until = std::min(place.until, soon);
    due(place.until);
  }
  for (const IpAddress& address : said.addresses) {
    const std::pair where(link, address);
    if (goodbye || (instance.places.size() >= most_places && !instance.places.contains(where)))
      continue;
    const Moment until = now + seconds(std::min(said.ttl_s, longest_s));
    instance.places[where] = {to_text(address, interface), now, until};
    due(until);
  }
  settle(at);
}

void MdnsTable::drop(unsigned link) {
  for (auto at = instances_.begin(); at != instances_.end();) {
    std::erase_if(at->second.places, [&](const auto& each) { return each.first.first == link; });
    at = settle(at);
  }
}

void MdnsTable::tick(Moment now) {
  if (!wake_ || *wake_ > now) return;
  wake_.reset();
  for (auto at = instances_.begin(); at != instances_.end();) {
    std::erase_if(at->second.places, [&](const auto& each) { return each.second.until <= now; });
    for (const auto& [where, place] : at->second.places) due(place.until);
    at = settle(at);
  }
}

void MdnsTable::due(Moment at) {
  if (!wake_ || at < *wake_) wake_ = at;
}

MdnsTable::Instances::iterator MdnsTable::settle(Instances::iterator at) {
  Instance& instance = at->second;
  if (instance.places.empty()) {
    if (instance.told) events_.push_back({at->first, std::nullopt});
    return instances_.erase(at);
  }
  MdnsFound found{instance.service, {}};
  // Those of one link only last: programs that take an address without its scope cannot use them.
  for (const bool local : {false, true}) {
    for (const auto& [where, place] : instance.places) {
      const PeerAddress address{place.text, instance.service.port};
      const bool known = std::find(found.addresses.begin(), found.addresses.end(), address) !=
                         found.addresses.end();
      if (link_local(where.second) == local && !known) found.addresses.push_back(address);
    }
  }
  if (instance.told != found) events_.push_back({at->first, found});
  instance.told = std::move(found);
  return std::next(at);
}

MdnsTalk::MdnsTalk(std::uint64_t seed, std::optional<MdnsService> service)
    : prng_(seed),
      id_(static_cast<std::uint16_t>(prng_.between(1, 0xffff))),
      service_(std::move(service)) {}

void MdnsTalk::set_links(const std::vector<Interface>& interfaces, Moment now) {
  std::map<unsigned, Link> links;
  for (const Interface& interface : interfaces) {
    const auto known = links_.find(interface.index);
    if (known != links_.end() && known->second.interface == interface) {
      links[interface.index] = std::move(known->second);
    } else {
      links[interface.index] = {interface, 0, now, {}, {}, false, {}};
    }
  }
  for (const auto& [index, link] : links_)
    if (!links.contains(index)) table_.drop(index);
  links_ = std::move(links);
}

void MdnsTalk::begin(Moment now) {
  for (auto& [index, link] : links_) {
    link.turns = 0;
    link.next_turn = now;
  }
}

void MdnsTalk::receive(unsigned index, std::string_view bytes, Moment now) {
  const auto link = links_.find(index);
  if (link == links_.end()) return;
  std::optional<MdnsPacket> packet = read_mdns(bytes);
  if (!packet) return;
  if (service_ && packet->id != id_) hear_question(link->second, *packet, now);
  for (MdnsSaid& said : packet->said) hear_answer(link->second, std::move(said), now);
}

void MdnsTalk::hear_question(Link& link, const MdnsPacket& packet, Moment now) {
  const MdnsNames names(service_->instance);
  bool about_all = false;
  bool about_this = false;
  for (const std::string& name : packet.questions) {
    about_all = about_all || name == MdnsNames::type || name == MdnsNames::types;
    about_this = about_this || name == names.instance || name == names.host;
  }
  if (!about_all && !about_this) return;
  if (link.answer_at) {
    link.asked_about_all = link.asked_about_all && !about_this;
    return;
  }
  // Spread, so that not all speak at once: the more there are the more.
  const auto delay = static_cast<std::int64_t>(prng_.between(20, 120 + table_.size() / 2));
  link.answer_at = now + milliseconds(delay);
  if (link.told) link.answer_at = std::max(*link.answer_at, *link.told + rest);
  link.asked_about_all = !about_this;
  link.answered.clear();
}

void MdnsTalk::hear_answer(Link& link, MdnsSaid said, Moment now) {
  if (service_ && said.service.instance == MdnsNames(service_->instance).label) {
    // This machine's own words, perhaps by way of another link, or those of a twin.
    std::erase_if(said.addresses, [&](const IpAddress& address) {
      return std::any_of(links_.begin(), links_.end(), [&](const auto& own) {
        const auto& addresses = own.second.interface.addresses;
        return std::find(addresses.begin(), addresses.end(), address) != addresses.end();
      });
    });
    if (said.addresses.empty()) return;
  } else if (link.answer_at && link.asked_about_all && said.ttl_s > 0 &&
             cluster_of(said.service) == cluster_of(*service_)) {
    link.answered.insert(said.service.instance);
    if (link.answered.size() >= enough_answers) link.answer_at.reset();
  }
  table_.take(said, link.interface.index, link.interface.name, now);
}

void MdnsTalk::tick(Moment now) {
  table_.tick(now);
  for (auto& [index, link] : links_) {
    const bool turn = link.next_turn <= now;
    if (turn) {
      const bool first = link.turns < first_pauses.size();
      if (first) packets_.push_back({index, mdns_question(id_)});
      const Duration pause = first ? first_pauses[link.turns++] : pace();
      const auto spread = static_cast<std::uint64_t>(pause.count_ms / 10);
      link.next_turn = now + pause + milliseconds(static_cast<std::int64_t>(prng_.below(spread)));
    }
    if (!service_ || (!turn && (!link.answer_at || *link.answer_at > now))) continue;
    if (link.told && now < *link.told + rest) {
      link.answer_at = *link.told + rest;
      link.asked_about_all = false;
      continue;
    }
    const auto ttl_s = static_cast<std::uint32_t>(pace().count_ms / 1000 * paces_true);
    packets_.push_back({index, mdns_answer({*service_, link.interface.addresses, ttl_s})});
    link.told = now;
    link.answer_at.reset();
  }
}

std::optional<Moment> MdnsTalk::wake() const {
  std::optional<Moment> next = table_.wake();
  for (const auto& [index, link] : links_) {
    next = std::min(next.value_or(link.next_turn), link.next_turn);
    next = std::min(*next, link.answer_at.value_or(*next));
  }
  return next;
}

std::vector<MdnsTalk::Packet> MdnsTalk::goodbye() const {
  std::vector<Packet> packets;
  for (const auto& [index, link] : links_)
    if (service_ && link.told)
      packets.push_back({index, mdns_answer({*service_, link.interface.addresses, 0})});
  return packets;
}

Duration MdnsTalk::pace() const {
  const Duration shared = seconds(2 * static_cast<std::int64_t>(table_.size()));
  return std::clamp(shared, shortest_pace, longest_pace);
}

}  // namespace gpl::net
