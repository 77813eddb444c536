#include <doctest/doctest.h>

#include "gpl/core/text.h"
#include "peer/execution/measurement/gpu_history.h"
#include "peer/execution/measurement/job_meter.h"
#include "peer/execution/measurement/resource_store.h"
#include "run_until.h"
#include "temporary_folder.h"

namespace gpl::peer::measurement_test {

TEST_SUITE("measurement") {

namespace {

constexpr Fence first_attempt{0, AttemptId{1}};

Instant at_second(std::int64_t second) { return Instant{second * 1000}; }

JobMeter::HeldGpus one_card(std::optional<std::uint32_t> percent, bool is_shared = false) {
  return {{"cuda:0", {{percent, 1000}, is_shared}}};
}

wire::ResourceRecord record_with_points(std::size_t points) {
  wire::ResourceRecord record;
  record.resources.history_step = seconds(2);
  record.resources.history.resize(points);
  return record;
}

}  // namespace

TEST_CASE("a GPU history is bounded, covers a day, and leaves a pause unknown") {
  GpuHistory history;
  constexpr std::int64_t hour = 3600;
  for (std::int64_t second = 0; second < 48 * hour; second += 2)
    if (second < 30 * hour - 60 || second >= 31 * hour)
      history.add(Moment{second * 1000}, {static_cast<std::uint32_t>(second / hour)});
  CHECK(history.size() < 3300);
  const std::vector<GpuReading> hours =
      history.series(Moment{48 * hour * 1000}, seconds(24 * hour), 24);
  CHECK(hours.front().utilization_percent == 24U);
  CHECK(hours[6] == GpuReading());
  CHECK(hours.back() == GpuReading{47});
}

TEST_CASE("a job's history stays bounded and keeps its means and its peak") {
  JobMeter meter({}, at_second(0), seconds(60));
  for (std::uint64_t step = 1; step <= 5000; ++step) {
    meter.count({first_attempt, step * 3000, step * 2000});
    meter.add_memory(step == 3 ? 900 : 100);
    meter.close_interval(at_second(static_cast<std::int64_t>(2 * step)),
                         one_card(step % 2 == 0 ? 0U : 80U));
  }
  const wire::MachineResources& resources = meter.record().resources;
  CHECK(resources.history.size() == 79);
  CHECK(resources.history_step == seconds(128));
  CHECK(resources.history.front() == wire::ResourceSample{150, 900, 40, 1000});
  CHECK(resources.history.back() == wire::ResourceSample{150, 100, 40, 1000});
  CHECK(resources.totals.gpu_busy_ms * 100 / resources.totals.gpu_ms == 40);
}

TEST_CASE("a resumed record does not count an attempt twice") {
  JobMeter before({}, at_second(0), seconds(60));
  before.count({first_attempt, 2000, 2000});
  before.close_interval(at_second(2), {});
  JobMeter after(before.record(), at_second(0), seconds(60));
  after.count({first_attempt, 8000, 8000});
  after.close_interval(at_second(8), {});
  CHECK(after.record().resources.totals.cpu_ms == 8000);
  CHECK(after.record().resources.current->cpu_percent <= 100U);
}

TEST_CASE("a GPU is idle only after an unbroken run of known, low readings") {
  JobMeter meter({}, at_second(0), seconds(4));
  std::string flags;
  const std::vector<std::optional<std::uint32_t>> readings = {0, 2, 0, 3, 0, 0, {}, {}, {}, 0};
  std::int64_t second = 0;
  for (const auto percent : readings) {
    meter.close_interval(at_second(second += 2), one_card(percent));
    flags += meter.record().resources.idle.empty() ? '.' : 'i';
  }
  CHECK(flags == "..i.......");
}

TEST_CASE("a resumed record keeps a GPU idle") {
  JobMeter before({}, at_second(0), seconds(4));
  for (const std::int64_t second : {2, 4, 6}) before.close_interval(at_second(second), one_card(0));
  JobMeter after(before.record(), at_second(0), seconds(4));
  after.close_interval(at_second(8), one_card(0));
  CHECK(after.record().resources.idle.size() == 1);
}

TEST_CASE("a late measurement does not inflate the CPU rate") {
  JobMeter meter({}, at_second(0), seconds(60));
  meter.close_interval(at_second(3), {});
  meter.count({first_attempt, 4000, 4000});
  meter.close_interval(at_second(4), {});
  CHECK(meter.record().resources.current->cpu_percent == 100U);
}

TEST_CASE("a reading of the card's previous holder is not attributed to a job") {
  JobMeter meter({}, at_second(0), seconds(60));
  meter.close_interval(at_second(1), {{"cuda:0", {{99, 9000}, false, seconds(2)}}});
  meter.close_interval(at_second(3), {{"cuda:0", {{10, 1000}, false, seconds(2)}}});
  CHECK(meter.record().resources.totals.peak_gpu_memory_bytes == 1000U);
  CHECK(meter.record().resources.totals.gpu_busy_ms == 200);
}

TEST_CASE("the load of a shared card is not attributed to a job") {
  JobMeter meter({}, at_second(0), seconds(60));
  meter.close_interval(at_second(2), one_card(90, true));
  CHECK(meter.record().resources.current == wire::ResourceSample());
  CHECK(meter.record().resources.totals.gpu_ms == 0);
}

TEST_CASE("the store keeps the newest records of each kind, and skips foreign and damaged ones") {
  const TemporaryFolder state;
  state.write("peer/resources/9." + hex(0), "damaged");
  const auto loop = make_loop();
  const LocalPeer local{*loop, {}, state.path()};
  Pool pool(*loop);
  ResourceStore store(local, pool, 2);
  store.restore();
  CHECK(store.load(JobId{9}, {}).empty());
  for (std::uint64_t job = 1; job <= 6; ++job)
    store.save(JobId{job}, record_with_points(job <= 3 ? 1 : 0));
  std::string kept;
  for (std::uint64_t job = 1; job <= 6; ++job)
    kept += std::to_string(store.load(JobId{job}, {}).size());
  CHECK(kept == "011011");
  CHECK(store.load(JobId{2}, RequestId{1, 1}).empty());
  store.forget(JobId{2});
  run_until(*loop, [&] {
    return !state.read("peer/resources/3." + hex(0)).empty() &&
           std::ranges::distance(std::filesystem::directory_iterator(state / "peer/resources")) ==
               1;
  });
}

}  // TEST_SUITE("measurement")

}  // namespace gpl::peer::measurement_test
