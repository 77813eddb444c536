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

TEST_CASE("a shared bundle goes to one connection at a time") {
  const std::unique_ptr<posix::Loop> loop = make_loop();
  const auto budget = std::make_shared<ReadBudget>();
  Reader first(*loop, budget, 0);
  const Reader second(*loop, budget, 0);
  const wire::FetchChunks shared{{"a"}, {}, {}, true};
  first.queue.add({1, shared});
  CHECK(second.queue.declines(shared));
  CHECK_FALSE(second.queue.declines(wire::FetchChunks{{"a"}}));
  CHECK_FALSE(second.queue.declines(wire::FetchChunks{{"b"}, {}, {}, true}));
  first.queue.finished(1);
  run_until(*loop, [&] { return !second.queue.declines(shared); });
}

TEST_CASE("shared bundles go to four connections at a time") {
  const std::unique_ptr<posix::Loop> loop = make_loop();
  const auto budget = std::make_shared<ReadBudget>();
  std::deque<Reader> readers;
  for (const char* chunk : {"a", "b", "c", "d"})
    readers.emplace_back(*loop, budget, 0).queue.add({1, wire::FetchChunks{{chunk}, {}, {}, true}});
  const Reader fifth(*loop, budget, 0);
  const wire::FetchChunks next{{"e"}, {}, {}, true};
  CHECK(fifth.queue.declines(next));
  CHECK_FALSE(readers.back().queue.declines(next));
  readers.pop_front();
  CHECK_FALSE(fifth.queue.declines(next));
}

}  // TEST_SUITE("read budget")
