// Every machine is replaced while the real planner keeps two copies of inputs and results.

#include <algorithm>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "gpl/core/copies.h"
#include "gpl/core/irreplaceable.h"
#include "sim/operator.h"
#include "sim/scenarios.h"
#include "sim/stage.h"

namespace gpl::sim {

namespace {

constexpr std::size_t copy_lab_size = 5;

/// Five voters that run jobs. Their disks are sets of names, and a transfer takes one round.
class CopyLab {
 public:
  CopyLab(std::uint64_t seed, bool has_planted_bug, Trace::Mode trace)
      : stage(copy_lab_size, seed, trace, 0,
              [](Setup& setup) {
                setup.campaign = Campaign::fair_share;
                setup.workers = copy_lab_size;
                setup.checks_per_pass = 2000;
                setup.commands_run = true;
                setup.has_slow_files = false;
                setup.records_random_copies = false;
              }),
        operator_(stage.cluster()),
        has_planted_bug_(has_planted_bug) {
    // The first attempts fail, so that the files of earlier attempts need copies too.
    for (const auto& worker : stage.cluster().workers())
      worker->keeper().end_of = [](const AttemptOrder& order) {
        return SimKeeper::End{millis(100), Exited{order.try_number == 1 ? 1 : 0}};
      };
    operator_.start();
    await_members();
    plan_later();
  }

  /// Requires a leader.
  const ClusterState& state() { return stage.replica(stage.cluster().leader() + 1).state(); }

  void submit(std::size_t home, bool is_held) {
    command::Submit submit;
    submit.request = {1, ++requests_};
    submit.submitter.peer = worker(home).peer();
    submit.job.spec.command = {"simulated"};
    submit.job.shape = Array{{TaskId{0}, TaskId{7}}, std::nullopt};
    submit.job.tree = std::string(32, 't');
    // Attached and spawned calls, whose summaries JobChecker compares.
    if (home > 0) submit.job.spec.calls = "";
    if (home > 1) submit.job.spec.outputs = {".gpl/values/result"};
    submit.job.retries = 1;
    submit.job.held = is_held;
    submit.at = worker(home).machine().clock().wall();
    worker(home).propose({std::move(submit)}, [](const auto&) {});
  }

  /// The peer has no room for copies.
  void fill(std::size_t number) { full_.insert(worker(number).peer()); }

  void lose(std::size_t number) {
    const PeerId peer = worker(number).peer();
    operator_.disk_lost(number);
    stage.wait("the peer is forgotten", secs(300),
               [&] { return is_led() && state().find_peer(peer) == nullptr; });
    await_members();
  }

  /// Waits for the hand-over as `gpl leave` does.
  void leave(std::size_t number) {
    const PeerId peer = worker(number).peer();
    worker(number).announce_leaving();
    stage.wait("the peer has handed over its data", secs(60), [&] {
      return is_led() && *state().find_peer(peer)->offer.is_leaving &&
             std::ranges::all_of(items(), [&](const CopyItem& item) {
               return !item.is_held_by(peer) ||
                      hand_over_state(state(), item, peer) == HandOverState::done;
             });
    });
    lose(number);
  }

  /// The invariant, judged by the disks: returns an item that has too few holders, or "".
  std::string find_exposed_item(bool includes_call_values) {
    for (const CopyItem& item : items()) {
      const bool is_call_value =
          item.kind == CopyKind::all_files && is_attached_call(*state().find_job(item.job));
      if (is_call_value && !includes_call_values) continue;
      for (TaskId task = item.tasks.first; task <= item.tasks.last; ++task.value) {
        const auto holders = std::ranges::count_if(
            state().peers(), [&](PeerId peer) { return has(peer, item, task); });
        if (holders < (is_call_value ? 1 : 2))
          return "task " + std::to_string(task.value) + " of job " +
                 std::to_string(item.job.value) + " has " + std::to_string(holders) + " holders";
      }
    }
    return "";
  }

  std::vector<CopyItem> items() {
    std::vector<CopyItem> all;
    state().for_each_job([&](const JobRecord& job) {
      for (CopyItem& item : copy_items(state(), job)) all.push_back(std::move(item));
    });
    return all;
  }

  Stage stage;

 private:
  using Name = std::tuple<PeerId, CopyKind, JobId, Fence>;

  SimWorker& worker(std::size_t number) { return *stage.cluster().workers()[number]; }
  bool is_led() { return stage.cluster().leader() != stage.size(); }

  void await_members() {
    stage.wait("all workers are up", secs(300), [&] {
      return is_led() && operator_.settled() && state().peers().size() == copy_lab_size;
    });
  }

  bool is_running(PeerId peer) {
    return std::ranges::any_of(stage.cluster().workers(), [&](const auto& each) {
      return each->peer() == peer && each->machine().up();
    });
  }

  bool has(PeerId peer, const CopyItem& item, TaskId task) const {
    const auto is_stored = [&](CopyKind kind) {
      return disks_.contains({peer, kind, item.job, item.attempt_at(task)});
    };
    return peer == item.origin || is_stored(item.kind) ||
           (item.kind == CopyKind::files && is_stored(CopyKind::all_files));
  }

  void plan_later() {
    stage.world().after(millis(500), [this] {
      for (const auto& each : stage.cluster().workers())
        if (each->machine().up() && is_running(each->peer())) carry_out_plans(*each);
      plan_later();
    });
  }

  /// Each peer plans from its own replica, which may lag.
  void carry_out_plans(SimWorker& peer) {
    const ClusterState& known = peer.machine().replica().state();
    const PeerId self = peer.peer();
    const CopyView view{self, PeerId{peer.machine().replica().node().leader().value},
                        peer.machine().clock().wall(),
                        [this](PeerId other) { return is_running(other); },
                        [&](const CopyItem& item, TaskId task) {
                          return has(self, item, task) ? Holding::whole : Holding::absent;
                        }};
    std::vector<command::Copied> records;
    known.for_each_job([&](const JobRecord& job) {
      for (const CopyItem& item : copy_items(known, job)) {
        CopyPlan plan = plan_copies(known, item, view);
        // The planted bug: copies come only from the peer that produced them.
        if (has_planted_bug_)
          std::erase_if(plan.sources, [&](PeerId source) { return source != item.origin; });
        for (command::Copied& record : copy_records(item, plan, view))
          records.push_back(std::move(record));
        if (!plan.fetch.empty() && full_.contains(self))
          records.push_back({job.id, {}, {}, item.kind, self, false, view.now, {}, true});
        else if (!plan.sources.empty())
          fetch(self, item, plan);
      }
    });
    for (command::Copied& record : records) peer.propose({std::move(record)}, [](const auto&) {});
  }

  void fetch(PeerId self, const CopyItem& item, const CopyPlan& plan) {
    for (const TaskRange& tasks : plan.fetch)
      for (TaskId task = tasks.first; task <= tasks.last; ++task.value)
        if (stage.expect(has(plan.sources.front(), item, task), "a source has what is on record"))
          disks_.emplace(self, item.kind, item.job, item.attempt_at(task));
  }

  Operator operator_;
  bool has_planted_bug_;
  std::uint64_t requests_ = 0;
  std::set<Name> disks_;
  std::set<PeerId> full_;
};

enum class Replacement { leaving, loss, loss_with_planted_bug };

Played replace_all_machines(Replacement how, Trace::Mode trace) {
  const bool has_bug = how == Replacement::loss_with_planted_bug;
  std::size_t items = 0;
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    CopyLab lab(seed, has_bug, trace);
    if (lab.stage.failure()) return {lab.stage.failure(), ""};
    lab.fill(seed);
    for (std::size_t home = 0; home < copy_lab_size; ++home)
      for (const bool is_held : {false, true}) lab.submit(home, is_held);
    lab.stage.run(secs(30));
    std::set<CopyKind> kinds;
    for (const CopyItem& item : lab.items()) kinds.insert(item.kind);
    lab.stage.expect(kinds.size() == 4, "there are inputs, output, and both kinds of files");
    std::string exposed = lab.find_exposed_item(true);
    for (std::size_t number = 0; number < copy_lab_size && exposed.empty(); ++number) {
      how == Replacement::leaving ? lab.leave(number) : lab.lose(number);
      if (lab.stage.failure()) return {lab.stage.failure(), ""};
      lab.stage.run(secs(10));
      exposed = lab.find_exposed_item(how == Replacement::leaving);
    }
    lab.stage.expect(exposed.empty() != has_bug,
                     has_bug ? "the planted bug is found" : "no item is exposed, but " + exposed);
    if (lab.stage.failure() || has_bug) return {lab.stage.failure(), exposed};
    items += lab.items().size();
  }
  return {std::nullopt, std::to_string(items) + " items outlived all their first holders"};
}

}  // namespace

std::vector<Scenario> copy_scenarios() {
  return {{"all-machines-leave",
           [](Trace::Mode mode) { return replace_all_machines(Replacement::leaving, mode); }},
          {"all-machines-are-lost",
           [](Trace::Mode mode) { return replace_all_machines(Replacement::loss, mode); }},
          {"planted-single-source", [](Trace::Mode mode) {
             return replace_all_machines(Replacement::loss_with_planted_bug, mode);
           }}};
}

}  // namespace gpl::sim
