#include "gpl/transfer/fetch_scheduler.h"

#include <doctest/doctest.h>

#include <deque>
#include <memory>
#include <utility>

TEST_SUITE("fetch scheduler") {

using namespace gpl;
using transfer::FetchScheduler;

TEST_CASE("nothing more is requested while the disk is stalled") {
  const std::unique_ptr<posix::Loop> loop = posix::Loop::create().value();
  std::deque<FetchScheduler::Response> open;
  std::deque<FetchScheduler::Task> stalled;
  std::size_t cancelled = 0;
  FetchScheduler scheduler(
      {*loop,
       [&](PeerId, const wire::FetchChunks&, FetchScheduler::Response respond) {
         open.push_back(std::move(respond));
         return [&] { ++cancelled; };
       },
       [&](const FetchScheduler::Task&, FetchScheduler::Task done) {
         stalled.push_back(std::move(done));
       },
       [&] {
         return transfer::BundleOrder{
             PeerId{2}, {}, {}, {}, [&](const transfer::FetchedBundle&) { scheduler.fill(); }};
       }});
  scheduler.fill();
  for (; !open.empty() && stalled.size() < 100; open.pop_front()) open.front()(wire::ChunksAre{});
  CHECK(stalled.size() <= FetchScheduler::max_window + 16);
  CHECK_FALSE(scheduler.is_idle());
  for (const FetchScheduler::Task& done : stalled) done();
  CHECK(open.size() == scheduler.window());
  CHECK(scheduler.withdraw(PeerId{2}).size() == open.size());
  CHECK(cancelled == open.size());
  CHECK(scheduler.is_idle());
}

}  // TEST_SUITE("fetch scheduler")
