#include "peer/execution/gpus/probe_schedule.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <vector>

TEST_SUITE("probe schedule") {

using gpl::Moment;
using gpl::seconds;
using gpl::peer::ProbeSchedule;

namespace {

using ProbeTimes = std::vector<std::int64_t>;

/// The seconds at which probes start, if each ends at once.
ProbeTimes probe_times(const ProbeSchedule::Needs& needs, std::int64_t span_s,
                       bool keeps_requesting = false) {
  ProbeSchedule schedule;
  ProbeTimes times;
  for (std::int64_t second = 0; second <= span_s; ++second) {
    const Moment now = Moment{} + seconds(second);
    if (keeps_requesting) schedule.request();
    if (!schedule.is_due(now, needs)) continue;
    times.push_back(second);
    schedule.started();
    schedule.finished(now);
  }
  return times;
}

}  // namespace

TEST_CASE("healthy cards are probed rarely, and more often without a sampler") {
  CHECK(probe_times({}, 600) == ProbeTimes{0, 300, 600});
  CHECK(probe_times({.is_unsampled = true}, 60) == ProbeTimes{0, 30, 60});
}

TEST_CASE("an awaited card is probed within seconds, however long it has been away") {
  const ProbeTimes times = probe_times({.is_awaited = true}, 3600);
  CHECK(times[1] == 2);
  CHECK(times.back() - times[times.size() - 2] == 10);
}

TEST_CASE("a driver that nobody waits for is probed ever less often") {
  const ProbeTimes times = probe_times({.is_abnormal = true}, 3600);
  CHECK(times[1] == 2);
  CHECK(times.back() - times[times.size() - 2] == 300);
}

TEST_CASE("requests are served at a limited rate") {
  CHECK(probe_times({}, 9, true) == ProbeTimes{0, 3, 6, 9});
}

}  // TEST_SUITE("probe schedule")
