#include "gpl/core/bursts.h"

#include <doctest/doctest.h>

#include <map>
#include <string>
#include <vector>

#include "gpl/attempt/task_lines.h"
#include "gpl/wire/codec.h"
#include "peer/cluster/log/proposals.h"

TEST_SUITE("bursts") {

using namespace gpl;
using namespace gpl::peer;

namespace {

command::Submit burst_call(std::uint64_t number, const std::string& argument = "x") {
  command::Submit submit;
  submit.request = {1, number};
  submit.job.spec.calls = attempt::encode_lines({"{}", std::string(1000, 'f'), argument});
  return submit;
}

/// A leader's own proposals. Each call becomes the job with its own number.
struct BurstDesk {
  Moment now{1000};
  std::vector<std::vector<Command>> log;
  std::map<std::uint64_t, std::uint64_t> jobs;  ///< by call; 0 if it failed
  Proposals proposals{PeerId{1},
                      {[this](const std::vector<Command>& commands) -> Result<Replica::Proposed> {
                         log.push_back(commands);
                         return Replica::Proposed{log.size(), 1};
                       },
                       {}}};

  BurstDesk() { proposals.leader_is(now, PeerId{1}); }
  void add(std::uint64_t number, const std::string& argument = "x") {
    proposals.add_to_burst(now, burst_call(number, argument),
                           [this, number](const Result<Applied>& result) {
                             jobs[number] = result.ok() ? result.value().job->value : 0;
                           });
  }
  void wait() { proposals.tick(now = now + milliseconds(10)); }
  void apply_all() {
    for (std::size_t i = 0; i < log.size(); ++i) {
      AppliedEntry entry{i + 1, 1, log[i], {}};
      expand_burst(entry.commands);
      for (const Command& each : entry.commands)
        entry.results.emplace_back().job = JobId{std::get<command::Submit>(each).request.low};
      proposals.applied(now, entry);
    }
    for (auto& [done, result] : proposals.take_finished()) done(result);
  }
};

}  // namespace

TEST_CASE("a burst stores the function once for each description, and expands to the same calls") {
  command::Submit urgent = burst_call(4);
  urgent.job.priority = 1;
  std::vector<Command> calls = {burst_call(1), burst_call(2, "longer"), burst_call(3, ""), urgent};
  for (const char* sealed : {"one", "another"}) {
    urgent.job.spec.calls.emplace();
    *urgent.job.spec.sealed = sealed;
    calls.emplace_back(urgent);
  }
  std::vector<Command> packed = pack_burst(calls);
  CHECK(wire::encode(packed).size() < 3000);
  CHECK(name_of(packed.back()) == "repeat submit");
  expand_burst(packed);
  CHECK(packed == calls);
}

TEST_CASE("a repeated submission that follows no call is not expanded") {
  std::vector<Command> entry = {command::Submit{}, command::RepeatSubmit{}};
  expand_burst(entry);
  CHECK(name_of(entry.back()) == "repeat submit");
}

TEST_CASE("withdrawing a call, before or after it is proposed, spares the rest of its burst") {
  BurstDesk desk;
  for (std::uint64_t number = 1; number <= 4; ++number) desk.add(number);
  CHECK(desk.proposals.withdraw({1, 1}));
  desk.wait();
  REQUIRE(desk.log.size() == 1);
  CHECK(desk.log.front().size() == 3);
  CHECK(desk.proposals.withdraw({1, 3}));
  desk.apply_all();
  CHECK(desk.jobs == decltype(desk.jobs){{1, 0}, {2, 2}, {3, 0}, {4, 4}});
}

TEST_CASE("a burst is split at the size limit of an entry") {
  BurstDesk desk;
  for (std::uint64_t number = 1; number <= 20; ++number)
    desk.add(number, std::string(5000, static_cast<char>(number)));
  desk.wait();
  CHECK(desk.log.size() == 2);
  for (const auto& entry : desk.log) CHECK(wire::encode(entry).size() < raft::entry_limit_bytes);
  desk.apply_all();
  CHECK(desk.jobs.size() == 20);
}

TEST_CASE("a single submission neither waits for a burst nor overtakes it") {
  BurstDesk desk;
  desk.add(1);
  desk.proposals.add(desk.now, {burst_call(2)}, [](const Result<Applied>&) {});
  desk.proposals.tick(desk.now);
  REQUIRE(desk.log.size() == 2);
  CHECK(desk.log.front().front() == Command(burst_call(1)));
}

}  // TEST_SUITE("bursts")
