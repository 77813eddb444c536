#include "net/mdns_talk.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

TEST_SUITE("mdns talk") {

using namespace gpl;
using namespace gpl::net;

namespace {

MdnsService service(const std::string& instance, const std::string& cluster = "beef") {
  return {instance, 7457, {{"key", cluster}}};
}

MdnsSaid says(const std::string& instance, std::uint8_t number, std::uint32_t ttl_s = 120) {
  return {service(instance), {{false, {10, 0, 0, number}}}, ttl_s};
}

std::vector<PeerAddress> at(std::vector<std::string> hosts) {
  std::vector<PeerAddress> all;
  for (std::string& host : hosts) all.push_back({std::move(host), 7457});
  return all;
}

/// One link with several machines on it, and time that passes only when a test says so. A packet
/// arrives at once, at all: also where it came from.
class Hall {
 public:
  struct Sent {
    Moment at;
    std::size_t from = 0;
    bool question = false;
  };

  /// Nothing announced: it only looks. It has the address 10.0.X.Y.
  std::size_t add(const std::string& announces = "", const std::string& cluster = "beef") {
    const std::size_t number = machines_.size();
    std::optional<MdnsService> own;
    if (!announces.empty()) own = service(announces, cluster);
    machines_.push_back(std::make_unique<MdnsTalk>(number + 1, std::move(own)));
    events_.emplace_back();
    talk(number).set_links({{1, "eth0", {address_of(number)}}}, now);
    pass({});
    return number;
  }
  static IpAddress address_of(std::size_t number) {
    return {false,
            {10, 0, static_cast<std::uint8_t>(number / 200),
             static_cast<std::uint8_t>(number % 200 + 1)}};
  }
  MdnsTalk& talk(std::size_t number) { return *machines_[number]; }

  void pass(Duration time) {
    const Moment end = now + time;
    for (;;) {
      Moment next = end + milliseconds(1);
      for (const auto& machine : machines_)
        if (machine) next = std::min(next, machine->wake().value_or(next));
      if (next > end) break;
      now = std::max(now, next);
      for (const auto& machine : machines_)
        if (machine) machine->tick(now);
      carry();
    }
    now = end;
  }

  void say(const std::string& bytes) {
    for (const auto& machine : machines_)
      if (machine) machine->receive(1, bytes, now);
    carry();
  }

  /// It says goodbye, or is gone without.
  void end(std::size_t number, bool politely) {
    const auto last = std::move(machines_[number]);
    if (politely)
      for (const MdnsTalk::Packet& packet : last->goodbye()) say(packet.bytes);
  }

  std::vector<Sent> take_sent() { return std::exchange(sent_, {}); }
  std::vector<MdnsEvent> take_events(std::size_t number) {
    return std::exchange(events_[number], {});
  }
  /// Those that are found and not gone.
  std::set<std::string> known(std::size_t number) const {
    std::set<std::string> all;
    for (const MdnsEvent& event : events_[number]) {
      if (event.found) all.insert(event.instance);
      if (!event.found) all.erase(event.instance);
    }
    return all;
  }

  Moment now{1'000'000};

 private:
  void carry() {
    std::vector<std::string> packets;
    for (std::size_t from = 0; from < machines_.size(); ++from) {
      if (!machines_[from]) continue;
      for (MdnsEvent& event : machines_[from]->take_events())
        events_[from].push_back(std::move(event));
      for (MdnsTalk::Packet& packet : machines_[from]->take_packets()) {
        sent_.push_back({now, from, read_mdns(packet.bytes)->said.empty()});
        packets.push_back(std::move(packet.bytes));
      }
    }
    for (const std::string& bytes : packets) say(bytes);
  }

  std::vector<std::unique_ptr<MdnsTalk>> machines_;
  std::vector<std::vector<MdnsEvent>> events_;
  std::vector<Sent> sent_;
};

MdnsEvent found(const std::string& instance, std::vector<std::string> hosts) {
  return {instance, MdnsFound{service(instance), at(std::move(hosts))}};
}

using Events = std::vector<MdnsEvent>;

}  // namespace

TEST_CASE("one asks and tells at once, after 1, 3, 9 and 27 s, and then tells once a minute") {
  Hall hall;
  const Moment start = hall.now;
  hall.add("a1");
  hall.pass(seconds(60));
  std::vector<std::int64_t> asked;
  std::vector<std::int64_t> told;
  for (const Hall::Sent& sent : hall.take_sent())
    (sent.question ? asked : told).push_back((sent.at - start).count_ms);
  CHECK(asked == told);  // and nobody answers himself
  REQUIRE(told.size() == 5);
  const std::int64_t least[] = {0, 1000, 4000, 13'000, 40'000};
  for (std::size_t i = 0; i < 5; ++i) {
    CHECK(told[i] >= least[i]);
    CHECK(told[i] <= least[i] * 11 / 10);
  }
  hall.pass(seconds(3600));
  const auto later = hall.take_sent();
  CHECK(later.size() >= 54);
  CHECK(later.size() <= 60);
  CHECK(std::none_of(later.begin(), later.end(), [](const auto& sent) { return sent.question; }));
}

TEST_CASE("who comes late finds those that are there within 120 ms, and is found at once") {
  Hall hall;
  const std::size_t a = hall.add("a1");
  hall.pass(seconds(100));
  const std::size_t b = hall.add("b2");
  CHECK(hall.take_events(a) == Events{found("b2", {"10.0.0.2"})});
  hall.pass(milliseconds(120));
  CHECK(hall.take_events(b) == Events{found("a1", {"10.0.0.1"})});
  hall.pass(seconds(86'400));
  CHECK(hall.take_events(a).empty());
  CHECK(hall.take_events(b).empty());
}

TEST_CASE("a goodbye is told a second later, if nothing new is said until then") {
  Hall hall;
  const std::size_t looker = hall.add();
  const std::size_t a = hall.add("a1");
  hall.pass(seconds(10));
  hall.end(a, true);
  hall.say(mdns_answer(says("b2", 2)));
  hall.say(mdns_answer(says("b2", 2, 0)));
  hall.pass(milliseconds(900));
  CHECK(hall.known(looker) == std::set<std::string>{"a1", "b2"});
  hall.say(mdns_answer(says("b2", 2)));
  hall.pass(milliseconds(200));
  CHECK(hall.known(looker) == std::set<std::string>{"b2"});
}

TEST_CASE("one that was killed is known for four minutes more") {
  Hall hall;
  const std::size_t looker = hall.add();
  const std::size_t a = hall.add("a1");
  hall.pass(milliseconds(100));
  hall.end(a, false);
  hall.pass(seconds(238));
  CHECK(hall.take_events(looker) == Events{found("a1", {"10.0.0.2"})});
  hall.pass(seconds(3));
  CHECK(hall.take_events(looker) == Events{{"a1", std::nullopt}});
}

TEST_CASE("other addresses take the place of the old ones") {
  Hall hall;
  const std::size_t looker = hall.add();
  const std::size_t a = hall.add("a1");
  hall.pass(seconds(10));
  hall.talk(a).set_links({{1, "eth0", {{false, {10, 0, 0, 99}}, {true, {0xfe, 0x80}}}}}, hall.now);
  hall.pass(seconds(2));
  CHECK(hall.take_events(looker) == Events{found("a1", {"10.0.0.2"}),
                                           found("a1", {"10.0.0.2", "10.0.0.99", "fe80::%eth0"}),
                                           found("a1", {"10.0.0.99", "fe80::%eth0"})});
}

TEST_CASE("what a machine says by two ways to the same link is one instance, and stays") {
  Hall hall;
  const std::size_t looker = hall.add();
  for (int i = 0; i < 10; ++i) {
    hall.say(mdns_answer(says("b2", 7)));
    hall.say(mdns_answer(says("b2", 8)));
    hall.pass(seconds(30));
  }
  CHECK(hall.take_events(looker) ==
        Events{found("b2", {"10.0.0.7"}), found("b2", {"10.0.0.7", "10.0.0.8"})});
}

TEST_CASE("with a link goes what was found there alone") {
  MdnsTalk talk(1, std::nullopt);
  const Moment now{1000};
  const Interface first{1, "eth0", {{false, {10, 0, 0, 1}}}};
  const Interface second{2, "eth1", {{false, {10, 1, 0, 1}}}};
  talk.set_links({first, second}, now);
  talk.receive(1, mdns_answer(says("a1", 7)), now);
  talk.receive(2, mdns_answer(says("a1", 8)), now);
  talk.receive(2, mdns_answer(says("b2", 9)), now);
  (void)talk.take_events();
  talk.set_links({first}, now);
  CHECK(talk.take_events() == Events{found("a1", {"10.0.0.7"}), {"b2", std::nullopt}});
}

TEST_CASE("the same instance on another machine is told, the own one by another way is not") {
  Hall hall;
  const std::size_t a = hall.add("a1");
  hall.say(mdns_answer(says("a1", 1)));
  CHECK(hall.take_events(a).empty());
  hall.add("a1");
  CHECK(hall.take_events(a) == Events{found("a1", {"10.0.0.2"})});
}

TEST_CASE("a record is sent at most once a second, however often it is asked for") {
  Hall hall;
  hall.add("a1");
  for (int i = 0; i < 100; ++i) {
    hall.say(mdns_question(0));
    hall.pass(milliseconds(100));
  }
  const auto sent = hall.take_sent();
  const auto answers = std::ranges::count_if(sent, [](const auto& each) { return !each.question; });
  CHECK(answers >= 9);
  CHECK(answers <= 11);
}

TEST_CASE("a question is answered by some of many, and by one if it is about that one") {
  Hall hall;
  for (int i = 0; i < 100; ++i) hall.add("p" + std::to_string(i));
  hall.add("stranger", "cafe");
  hall.pass(seconds(100));
  for (std::size_t i = 0; i < 101; ++i) CHECK(hall.known(i).size() == 100);

  (void)hall.take_sent();
  const std::size_t looker = hall.add();
  hall.pass(milliseconds(500));
  CHECK(hall.known(looker).contains("stranger"));
  const std::size_t answers = hall.take_sent().size() - 1;
  CHECK(answers >= MdnsTalk::enough_answers);
  CHECK(answers <= MdnsTalk::enough_answers + 5);  // others may have told of themselves

  std::string about_one = mdns_question(0);
  about_one.replace(12, 1, std::string("\3p42\4", 5));
  hall.say(about_one);
  hall.pass(milliseconds(1200));
  const auto sent = hall.take_sent();
  CHECK(std::any_of(sent.begin(), sent.end(), [](const auto& each) { return each.from == 42; }));

  hall.pass(seconds(100));
  (void)hall.take_sent();
  hall.pass(seconds(1000));
  CHECK(hall.take_sent().size() <= 550);  // one in two seconds, of all together
}

TEST_CASE("however often one is asked, one tells twice a second at most") {
  Hall hall;
  hall.add("a1");
  hall.pass(seconds(100));
  (void)hall.take_sent();
  for (int i = 0; i < 10'000; ++i) {
    hall.say(mdns_question(0));
    hall.pass(milliseconds(1));
  }
  CHECK(hall.take_sent().size() <= 21);
}

TEST_CASE("a flood of instances is bounded, and those heard of longest ago go first") {
  Hall hall;
  const std::size_t looker = hall.add();
  for (std::size_t i = 0; i < MdnsTable::most_instances + 200; ++i) {
    hall.now = hall.now + milliseconds(1);
    hall.say(mdns_answer(says("x" + std::to_string(i), 1)));
  }
  CHECK(hall.known(looker).size() == MdnsTable::most_instances);
  CHECK(hall.known(looker).count("x1199") == 1);
  CHECK(hall.known(looker).count("x199") == 0);
}

}  // TEST_SUITE("mdns talk")
