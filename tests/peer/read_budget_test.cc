#include "peer/clients/read_budget.h"

#include <deque>

#include "run_until.h"

TEST_SUITE("read budget") {

using namespace gpl;
using namespace gpl::peer;

namespace {

/// A connection whose responses stay unanswered until the test finishes them.
struct Reader {
  Reader(posix::Loop& loop, const std::shared_ptr<ReadBudget>& budget, std::uint32_t requests)
      : queue({loop, budget, [] { return std::size_t{0}; },
               [this](ReadQueue::Request&) { ++started; }}) {
    for (std::uint32_t number = 1; number <= requests; ++number)
      queue.add({number, wire::FetchChunks{}});
  }
  int started = 0;
  ReadQueue queue;
};

struct Readers {
  Readers() {
    for (int i = 0; i < 12; ++i) all.emplace_back(*loop, budget, 20);
  }
  std::unique_ptr<posix::Loop> loop = make_loop();
  std::shared_ptr<ReadBudget> budget = std::make_shared<ReadBudget>();
  std::deque<Reader> all;
};

}  // namespace

TEST_CASE_FIXTURE(Readers, "connections share 96 MiB, and get freed room in turn") {
  std::vector<int> started;
  started.reserve(all.size());
  for (const Reader& reader : all) started.push_back(reader.started);
  CHECK(started == std::vector{10, 6, 1, 1, 1, 1, 1, 1, 1, 1, 0, 0});
  all[2].queue.finished(1);
  run_until(*loop, [&] { return all[10].started > 0; });
  CHECK(all[2].started == 1);
  CHECK(all[11].started == 0);
}

TEST_CASE_FIXTURE(Readers, "a closed connection returns its room") {
  all.pop_front();
  CHECK(budget->used_bytes == std::size_t{56} << 20U);
  run_until(*loop, [&] { return all.back().started > 0; });
}

TEST_CASE_FIXTURE(Readers, "stalled connections do not hold up the others") {
  run_until(*loop, [&] { return all.back().started > 0; });
  CHECK(all.front().started == 10);
}

}  // TEST_SUITE("read budget")
