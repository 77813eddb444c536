// trace_replay DIRECTORY packing|waiting [SEEDS]: runs public traces through the scheduler and the
// state machine on a simulated clock. The directory has these CSV files, each with a header line:
//   openb_machines.csv  count, thousandths of a CPU, MiB, GPUs
//   openb_jobs.csv      workload, count, thousandths of a CPU, MiB, GPUs, thousandths of each GPU
//   philly_jobs.csv     sample, arrival and run time in minutes, GPUs
// docs/benchmarks.md names their sources.

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <map>
#include <sstream>
#include <string>
#include <vector>

#include "gpl/core/prng.h"
#include "gpl/core/scheduler.h"

namespace gpl {
namespace {

constexpr std::uint64_t card_bytes = 16'000'000'000;
/// gpl has no fractions of CPUs, so one of its CPUs stands for this many thousandths.
constexpr int cpu_unit = 10;

using Rows = std::vector<std::vector<int>>;

[[noreturn]] void give_up(const std::string& message) {
  std::fprintf(stderr, "trace_replay: %s\n", message.c_str());
  std::exit(1);
}

/// Groups the other columns by the first.
std::map<std::string, Rows> read_table(const std::string& path) {
  std::ifstream file(path);
  std::string line;
  if (!std::getline(file, line)) give_up("cannot read " + path);
  std::map<std::string, Rows> table;
  while (std::getline(file, line)) {
    std::ranges::replace(line, ',', ' ');
    std::istringstream fields(line);
    if (std::string key; fields >> key)
      table[key].emplace_back(std::istream_iterator<int>(fields), std::istream_iterator<int>());
  }
  return table;
}

struct TraceCluster {
  ClusterState state;
  Scheduler scheduler;
  Instant now{1};

  void apply(const Command& command) {
    if (const auto error = state.apply(command).refused) give_up(error->message);
  }

  void add_machine(int cpus, int mib, int gpus) {
    const PeerId id{state.peers().size() + 1};
    PeerOffer offer;
    offer.name = "m" + std::to_string(id.value);
    offer.host.cpus = cpus;
    offer.host.memory_bytes = static_cast<std::uint64_t>(mib) << 20U;
    Accelerator card;
    card.usable = true;
    card.memory_bytes = card_bytes;
    for (; card.index < gpus; ++card.index) {
      card.id = device_id(card.kind, card.index);
      offer.accelerators.push_back(card);
    }
    apply(command::PeerUp{id, "life", "", offer, now});
  }

  JobId submit(JobDescription job) {
    const JobId id = state.next_job();
    job.spec.command = {"true"};
    apply(command::Submit{{1, id.value}, {}, std::move(job), {}, now});
    return id;
  }

  /// Returns the jobs that were assigned.
  std::vector<JobId> schedule() {
    const Scheduler::Pass pass = scheduler.pass(state, now, 100'000'000);
    std::vector<JobId> jobs;
    const auto assign = [&](const auto& command) {
      apply(command);
      jobs.push_back(command.job);
    };
    std::ranges::for_each(pass.places, assign);
    std::ranges::for_each(pass.gangs, assign);
    return jobs;
  }
};

/// Random jobs arrive until 130% of the GPUs are requested. None ends, and none waits.
double allocated_percent(const std::map<std::string, Rows>& machines, const Rows& jobs, Prng dice) {
  TraceCluster cluster;
  int capacity = 0;
  for (const auto& [count, rows] : machines)
    for (const auto& row : rows)
      for (int left = std::stoi(count); left > 0; --left) {
        cluster.add_machine(row.at(0) / cpu_unit, row.at(1), row.at(2));
        capacity += 1000 * row[2];
      }
  Rows pool;
  for (const auto& row : jobs) pool.insert(pool.end(), static_cast<std::size_t>(row.at(0)), row);

  int allocated = 0;
  for (int requested = 0; requested < capacity / 10 * 13;) {
    const auto& row = pool[dice.below(pool.size())];
    const int demand = row.at(3) * row.at(4);
    JobDescription job;
    job.requirement.cpus = std::max(row[1] / cpu_unit, 1);
    if (row[2] > 0) job.requirement.memory_bytes = static_cast<std::uint64_t>(row[2]) << 20U;
    job.requirement.gpus = row[3];
    job.requirement.gpu_share = demand % 1000 != 0;
    if (job.requirement.gpu_share)
      job.requirement.gpu_memory_bytes = card_bytes / 1000 * static_cast<std::uint64_t>(demand);
    const JobId id = cluster.submit(job);
    requested += demand;
    if (cluster.schedule().empty())
      cluster.apply(command::Cancel{id, {}, cluster.now});
    else
      allocated += demand;
  }
  return 100.0 * allocated / capacity;
}

struct SizeClass {
  const char* name;
  int max_gpus;
  double hours = 0;
  int jobs = 0;
};
using SizeClasses = std::array<SizeClass, 4>;

/// Runs one sample on 8-GPU machines at 80% load. A small change moves the means of a single run by
/// tens of percent, so each seed varies the run times by up to 10%.
void add_waits(const Rows& jobs, Prng dice, SizeClasses& classes) {
  TraceCluster cluster;
  double machines = 0;
  for (const auto& row : jobs) machines += row.at(1) * row.at(2) / (0.8 * 8 * jobs.back()[0]);
  for (int added = 0; added + 0.5 < machines; ++added) cluster.add_machine(64, 0, 8);

  // An event without a job is the next arrival.
  std::multimap<Instant, JobId> events;
  std::vector<Duration> lengths;
  for (const auto& row : jobs) {
    events.emplace(cluster.now + seconds(std::int64_t{60} * row[0]), JobId{});
    lengths.push_back(
        milliseconds(row[1] * static_cast<std::int64_t>(dice.between(54'000, 66'000))));
  }
  for (auto arrival = jobs.begin(); !events.empty();) {
    const auto event = events.extract(events.begin());
    cluster.now = event.key();
    if (event.mapped() == JobId{}) {
      const int gpus = (*arrival++)[2];
      JobDescription job;
      job.requirement.gpus = std::min(gpus, 8);
      if (gpus > 8) job.shape = Gang{static_cast<std::uint32_t>(gpus / 8), ""};
      cluster.submit(job);
    }
    for (const AttemptId id : cluster.state.placed_of(event.mapped()))
      if (const PlacedTasks* placed = cluster.state.find_placed(id))
        cluster.apply(
            command::Report{placed->name, {{placed->tasks[0], Exited{0}}}, {}, {}, cluster.now});
    for (const JobId id : cluster.schedule()) {
      events.emplace(cluster.now + lengths[id.value - 1], id);
      SizeClass& size =
          *std::ranges::lower_bound(classes, jobs[id.value - 1][2], {}, &SizeClass::max_gpus);
      size.hours +=
          static_cast<double>((cluster.now - cluster.state.find_job(id)->submitted_at).count_ms) /
          3.6e6;
      ++size.jobs;
    }
  }
  if (!cluster.state.placeable().empty()) give_up("some jobs never started");
}

void print_packing(const std::string& directory, std::uint64_t seeds) {
  const auto machines = read_table(directory + "/openb_machines.csv");
  for (const auto& [workload, jobs] : read_table(directory + "/openb_jobs.csv")) {
    double sum = 0;
    for (std::uint64_t seed = 1; seed <= seeds; ++seed)
      sum += allocated_percent(machines, jobs, Prng(seed));
    std::printf("%-12s %.2f%% allocated\n", workload.c_str(), sum / static_cast<double>(seeds));
  }
}

void print_waiting(const std::string& directory, std::uint64_t seeds) {
  SizeClasses classes = {{{"1 GPU", 1}, {"2 or 4 GPUs", 4}, {"8 GPUs", 8}, {"more", 1 << 30}}};
  for (const auto& [sample, jobs] : read_table(directory + "/philly_jobs.csv"))
    for (std::uint64_t seed = 1; seed <= seeds; ++seed) add_waits(jobs, Prng(seed), classes);
  for (const SizeClass& size : classes)
    std::printf("%-12s %.2f hours of waiting\n", size.name, size.hours / std::max(size.jobs, 1));
}

}  // namespace
}  // namespace gpl

int main(int argc, char** argv) {
  const std::string mode = argc > 2 ? argv[2] : "";
  const std::uint64_t seeds = argc > 3 ? std::strtoull(argv[3], nullptr, 10) : 1;
  if (seeds == 0 || (mode != "packing" && mode != "waiting")) {
    std::puts("usage: trace_replay DIRECTORY packing|waiting [SEEDS]");
    return argc > 1 ? 2 : 0;  // scripts/bench has no traces
  }
  (mode == "packing" ? gpl::print_packing : gpl::print_waiting)(argv[1], seeds);
}
