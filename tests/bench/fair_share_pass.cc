// Times scheduling passes with 100,000 queued jobs on 100 machines with 8 GPUs each. All GPUs are
// busy and CPUs are free, so a pass cannot stop early. One job ends before each pass.

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <deque>
#include <string>
#include <vector>

#include "gpl/core/prng.h"
#include "gpl/core/scheduler.h"

namespace gpl {
namespace {

struct Workload {
  const char* name;
  std::uint64_t people;
  bool has_caps = false;  ///< 4 GPUs each, and every tenth job is preemptible
  /// One rule on each machine, for half of the people: none, the machine, or one of its cards.
  const char* reserved_device = nullptr;
};

class PassBench {
 public:
  explicit PassBench(const Workload& workload) : workload_(workload) {
    if (workload.has_caps) apply(command::SetQuota{{std::nullopt, {.gpus = 4}}, now_});
    for (std::uint64_t peer = 1; peer <= 100; ++peer) add_machine(PeerId{peer});
    for (int job = 0; job < 101'000; ++job) submit();
  }

  void run() {
    std::vector<double> times;
    for (int pass = 0; pass < 1000; ++pass) {
      now_ = now_ + seconds(1);
      if (pass >= 200) end_oldest();
      times.push_back(timed_pass());
    }
    std::ranges::sort(times);
    std::printf("%-32s median %.2f ms, p99 %.2f ms, max %.2f ms (%zu queued)\n", workload_.name,
                times[500], times[990], times.back(), state_.placeable().size());
  }

 private:
  void apply(const Command& command) {
    const Applied applied = state_.apply(command);
    running_.insert(running_.end(), applied.placed.begin(), applied.placed.end());
    if (!applied.refused) return;
    std::fprintf(stderr, "refused: %s\n", applied.refused->message.c_str());
    std::exit(1);
  }

  void add_machine(PeerId peer) {
    PeerOffer offer;
    offer.name = "lab" + std::to_string(peer.value);
    offer.host.cpus = 64;
    for (int index = 0; index < 8; ++index) {
      Accelerator& card = offer.accelerators.emplace_back();
      card.index = index;
      card.id = "cuda:" + std::to_string(index);
      card.usable = true;
    }
    apply(command::PeerUp{peer, "life", "", offer, now_});
    if (workload_.reserved_device == nullptr) return;
    AccessRule rule{0, workload_.reserved_device, {}, now_};
    for (std::uint64_t person = peer.value % 2; person < workload_.people; person += 2)
      rule.people.push_back("person" + std::to_string(person));
    apply(command::ChangeRules{peer, {}, rule, now_});
  }

  void submit() {
    JobDescription job;
    job.spec.command = {"train"};
    job.submitted_by = "person" + std::to_string(dice_.below(workload_.people));
    job.requirement.gpus = 1 << dice_.below(3);
    job.requirement.cpus = 1 << dice_.below(3);
    job.preemptible = workload_.has_caps && dice_.one_in(10);
    apply(command::Submit{{1, state_.next_job().value}, {}, job, {}, now_});
  }

  void end(AttemptId id, const Outcome& outcome) {
    if (const PlacedTasks* placed = state_.find_placed(id))
      apply(command::Report{placed->name, {{placed->tasks.front(), outcome}}, {}, {}, now_});
  }

  void end_oldest() {
    end(running_.front(), Exited{0});
    running_.pop_front();
    submit();
  }

  /// Returns the CPU time in milliseconds.
  double timed_pass() {
    constexpr std::size_t checks = 2000;  // as in peer/execution/placer.cc
    const std::clock_t start = std::clock();
    const Scheduler::Pass pass = scheduler_.pass(state_, now_, checks);
    const std::clock_t elapsed = std::clock() - start;
    for (const command::Place& place : pass.places) apply(place);
    for (const command::Preempt& preempt : pass.preemptions) {
      apply(preempt);
      end(preempt.placing.attempt, Cancelled{});
    }
    return 1000.0 * static_cast<double>(elapsed) / CLOCKS_PER_SEC;
  }

  Workload workload_;
  ClusterState state_;
  Scheduler scheduler_;
  Instant now_{1'000'000};
  Prng dice_{1};
  std::deque<AttemptId> running_;
};

}  // namespace
}  // namespace gpl

int main() {
  using gpl::Workload;
  for (const Workload& workload :
       {Workload{"100 people", 100}, Workload{"100 people, caps and preemption", 100, true},
        Workload{"100 people, 100 machine rules", 100, false, ""},
        Workload{"100 people, 100 card rules", 100, false, "cuda:0"}})
    gpl::PassBench(workload).run();
}
