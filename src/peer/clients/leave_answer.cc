// Removes this peer from its cluster, once it has handed over its data or kept it.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "gpl/core/copies.h"
#include "gpl/core/irreplaceable.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "peer/clients/answers.h"
#include "peer/results/kept_jobs.h"
#include "peer/results/last_copies.h"
#include "peer/results/salvage.h"
#include "peer/results/void_log.h"

namespace gpl::peer {
namespace {

constexpr Duration leave_poll_interval = milliseconds(200);
constexpr Duration announcement_poll_interval = milliseconds(20);
constexpr Duration followers_read_within = seconds(10);
constexpr Duration leave_lag_timeout = seconds(10);
/// The hand-over ends when no data has been requested or recorded for this long.
constexpr Duration stall_timeout = seconds(30);
/// The same if the only peers that are left to try have lacked room before.
constexpr Duration retry_timeout = seconds(3);

bool is_only_member(const LeaveContext& context) {
  const ConsensusFacts facts = context.replicated.consensus().facts();
  return facts.voters.size() + facts.learners.size() <= 1;
}

/// Returns the jobs that run on this peer, and all unfinished jobs if it is the only member.
std::vector<JobId> lost_with_this_peer(const LeaveContext& context, const ClusterState& state) {
  std::set<JobId> jobs;
  for (const AttemptId placed : state.placed_on(context.local.identity.peer))
    jobs.insert(state.find_placed(placed)->job);
  if (is_only_member(context))
    state.for_each_job([&](const JobRecord& job) {
      if (!job.has_ended()) jobs.insert(job.id);
    });
  return {jobs.begin(), jobs.end()};
}

/// Lives until this peer has left. The peer accepts no new work meanwhile, and stays if the client
/// disconnects.
class LeaveAnswer : public AnsweringWith<LeaveContext> {
 public:
  LeaveAnswer(ClientSession& session, const OpenQuestion& question, const LeaveContext& context,
              const wire::LeaveCluster& request)
      : AnsweringWith(session, question, context),
        ends_jobs_(request.end_jobs),
        is_forced_(*request.force),
        last_copies_(context.local.identity.peer, context.replicator) {}
  ~LeaveAnswer() override {
    if (has_begun_) context().lender.end_leaving();
  }

  void begin() override {
    const ClusterState* state = session().state_for(question());
    if (state == nullptr) return;
    if (const std::vector<JobId> jobs = lost_with_this_peer(context(), *state);
        !jobs.empty() && !ends_jobs_)
      return refuse_unfinished(jobs);
    has_begun_ = true;
    context().lender.begin_leaving();
    for (const command::Cancel& each : cancellations(*state))
      if (!may_return(*state, each.job)) cancel(each);
    leave_when_idle();
  }

 private:
  struct Salvaged {
    std::vector<wire::HandingOver::Kept> kept;
    std::set<JobId> values;  ///< the spawned calls among them
  };

  void refuse_unfinished(const std::vector<JobId>& jobs) {
    const std::string others =
        jobs.size() == 1 ? " has" : " and " + std::to_string(jobs.size() - 1) + " more have";
    refuse(Error{Code::busy, "cannot leave the cluster: " + name_of_job(jobs.front()) + others +
                                 " not ended. Wait, or pass --end-jobs to cancel unfinished jobs"});
  }

  /// A job that was assigned ahead goes back to the queue, unless it starts first.
  bool may_return(const ClusterState& state, JobId job) {
    return !is_only_member(context()) &&
           std::ranges::any_of(state.placed_of(job), [&](AttemptId id) {
             return !state.find_placed(id)->slot.is_default() && !state.find_placed(id)->begun;
           });
  }

  void cancel_started_in_slots(const ClusterState& state) {
    for (const AttemptId id : state.placed_on(context().local.identity.peer))
      if (const PlacedTasks& placed = *state.find_placed(id);
          !placed.slot.is_default() && placed.begun && placed.cancelled.empty())
        cancel({placed.job, placed.tasks.front(), posix::wall_clock()});
  }

  void cancel(command::Cancel command) {
    command.by = actor_for(context().local, session(), context().replicated.known_job(command.job));
    context().replicated.propose(std::move(command), [](const Result<Applied>&) {});
  }

  /// A machine with the role worker may cancel only its own tasks.
  std::vector<command::Cancel> cancellations(const ClusterState& state) const {
    std::vector<command::Cancel> all;
    if (session().has_every_right()) {
      for (const JobId job : lost_with_this_peer(context(), state))
        all.push_back({job, std::nullopt, posix::wall_clock()});
      return all;
    }
    for (const AttemptId id : state.placed_on(context().local.identity.peer))
      for (const TaskRange& tasks : state.find_placed(id)->tasks)
        all.push_back({state.find_placed(id)->job, tasks, posix::wall_clock()});
    return all;
  }

  void leave_when_idle() {
    const ClusterState* state = context().replicated.state();
    if (state != nullptr && ends_jobs_) cancel_started_in_slots(*state);
    // A cancelled job queues its notification, which the last peer would wait for and never start.
    if (state != nullptr && !state->queued_notifications().empty())
      for (const JobId job : lost_with_this_peer(context(), *state))
        if (state->queued_notifications().contains(job))
          context().replicated.propose(command::Cancel{job, std::nullopt, posix::wall_clock()},
                                       [](const auto&) {});
    if (state == nullptr || !lost_with_this_peer(context(), *state).empty() || awaits_followers()) {
      again_ = context().local.loop.after(leave_poll_interval, [this] { leave_when_idle(); });
      return;
    }
    progress_at_ = context().local.loop.now();
    hand_over();
  }

  /// Waits while other peers copy what only this one has.
  void hand_over() {
    ReplicatedState& replicated = context().replicated;
    const ClusterState* state = replicated.known_state();
    if (state == nullptr || awaits_announcement(*state))
      return hand_over_after(announcement_poll_interval);
    const PeerId self = context().local.identity.peer;
    const auto remaining = std::make_shared<LastCopies>(self, context().replicator);
    if (state->peers() == std::vector{self}) return conclude(*remaining);
    const auto visit = [this, remaining](const JobRecord& job) {
      remaining->add(*context().replicated.known_state(), job);
      if (!job.has_ended()) add_unreported(*remaining, job.id);
      if (!job.rules->has_no_rows) return;
      if (context().results.has_kept(job.id)) remaining->add_unrecorded(job.id, CopyKind::files);
      if (has_output_here(job.id)) remaining->add_unrecorded(job.id, CopyKind::output);
    };
    replicated.walk_jobs(ticket(), visit, [this, remaining](bool is_complete) {
      is_complete && !awaits_copies(*remaining) ? conclude(*remaining)
                                                : hand_over_after(leave_poll_interval);
    });
  }

  void add_unreported(LastCopies& remaining, JobId job) const {
    const ClusterState& state = *context().replicated.known_state();
    for (const AttemptResults* files : context().results.of_job(job))
      if (files->is_adopted && state.find_under_way(files->attempt) != nullptr)
        remaining.add_unreported(job, CopyKind::files);
    const bool is_value = may_be_spawned(*state.find_job(job));
    for (const Fence& fence : context().attempts.of(job))
      if (const LocalAttempt& log = *context().attempts.find(fence);
          log.is_adopted && log.outcome && log.out_bytes + log.err_bytes > 0 &&
          state.find_under_way(fence) != nullptr)
        remaining.add_unreported(job, is_value ? CopyKind::files : CopyKind::output);
  }

  void hand_over_after(Duration delay) {
    again_ = context().local.loop.after(delay, [this] { hand_over(); });
  }

  /// Of two peers that leave together, the later one in the log must not rely on the other.
  bool awaits_announcement(const ClusterState& state) const {
    const PeerRecord* self = state.find_peer(context().local.identity.peer);
    return self != nullptr && !*self->offer.is_leaving && !context().local.is_ephemeral &&
           context().replicated.consensus().leader() != PeerId{} &&
           context().local.loop.now() < progress_at_ + stall_timeout;
  }

  bool has_output_here(JobId job) const {
    const LocalAttempts& attempts = context().attempts;
    return std::ranges::any_of(attempts.of(job), [&](const Fence& fence) {
      return attempts.find(fence)->out_bytes + attempts.find(fence)->err_bytes > 0;
    });
  }

  bool awaits_copies(const LastCopies& remaining) {
    const HandOverState outlook = remaining.outlook();
    if (outlook == HandOverState::done || outlook == HandOverState::impossible) return false;
    const Moment now = context().local.loop.now();
    if (std::exchange(remaining_items_, remaining.count()) != remaining.count()) {
      progress_at_ = now;
      answer(wire::HandingOver{remaining.count(), {}});
    }
    progress_at_ = std::max(progress_at_, context().replicator.served_at());
    return now < progress_at_ + (outlook == HandOverState::awaited ? stall_timeout : retry_timeout);
  }

  void conclude(const LastCopies& remaining) {
    if (const std::vector<std::string> needed = remaining.needed_losses();
        !needed.empty() && !is_forced_)
      return refuse(
          Error{Code::busy, "cannot leave the cluster: unfinished jobs would lose " +
                                joined(needed, "; ") +
                                ". No other machine could take a copy. Add one, free space on one "
                                "or cancel the jobs, or pass --force to delete the data, and all "
                                "results that only this machine has"});
    last_copies_ = remaining;
    is_forced_ ? leave() : find_salvage();
  }

  void find_salvage() {
    // Not knowing what is stored here must not pass for having nothing.
    if (context().replicated.known_state()->job_count() > 0 &&
        (!context().attempts.complete() || !context().trees.is_restored())) {
      if (context().local.loop.now() < progress_at_ + leave_lag_timeout)
        return hand_over_after(leave_poll_interval);
      return refuse_salvage("the worker has not caught up with its keeper and its cluster");
    }
    if (has_held_items(context().local.state_folder)) {
      if (context().local.loop.now() < progress_at_ + leave_lag_timeout)
        return hand_over_after(leave_poll_interval);
      return refuse_salvage(
          "the worker has not yet saved the results from before the cluster's recovery");
    }
    holdings_.clear();
    const auto visit = [this](const JobRecord& job) { add_holdings(job.id); };
    context().replicated.walk_jobs(ticket(), visit, [this](bool is_complete) {
      if (!is_complete) return hand_over_after(leave_poll_interval);
      for (const JobId job : context().results.jobs())
        if (context().replicated.known_job(job) == nullptr) add_holdings(job);
      holdings_.empty() ? salvaged(Salvaged()) : identify_spawned_calls();
    });
  }

  void add_holdings(JobId job) {
    const SalvageSources sources{context().local, context().results, context().attempts,
                                 context().trees};
    if (auto held = find_holdings(sources, *context().replicated.known_state(), job))
      holdings_.push_back(*std::move(held));
  }

  /// With JobRules::hides_spawn, only a call's full description says whether it was spawned.
  void identify_spawned_calls() {
    std::vector<JobId> calls;
    for (const JobHoldings& held : holdings_)
      if (!held.value_directory.empty() && held.job.rules->hides_spawn)
        calls.push_back(held.job.id);
    if (calls.empty()) return salvage();
    read_descriptions(calls, [this](const JobHistory::Descriptions& whole) {
      for (JobHoldings& held : holdings_)
        if (whole.contains(held.job.id) && !is_spawned_call(whole.at(held.job.id).spec))
          held.value_directory.clear();
      salvage();
    });
  }

  void salvage() {
    context().pool.ask(
        ticket(),
        [holdings = std::exchange(holdings_, {}), &store = context().store,
         directory = context().local.state_folder,
         self = context().local.identity.peer]() -> Result<Salvaged> {
          const auto jobs = select_salvage(holdings, store);
          if (!jobs.ok()) return jobs.error();
          if (jobs.value().empty()) return Salvaged();
          const Result<std::vector<JobId>> ids = keep_jobs(directory, self, jobs.value());
          if (!ids.ok()) return ids.error();
          Salvaged result;
          for (const attempt::SalvagedJob& job : jobs.value()) {
            const bool has_value = job.files.contains(attempt::spawned_answer_path);
            result.kept.push_back({ids.value()[result.kept.size()], job.label, has_value});
            if (has_value) result.values.insert(job.job);
          }
          return result;
        },
        [this](const Result<Salvaged>& result) { salvaged(result); }, Pool::Length::lengthy);
  }

  void salvaged(const Result<Salvaged>& result) {
    if (!result.ok()) return refuse_salvage(result.error().message);
    kept_ = result.value().kept;
    last_copies_.exclude_salvaged(result.value().values);
    const ClusterState* state = context().replicated.state();
    if (state != nullptr && lost_with_this_peer(context(), *state).empty()) return leave();
    leave_when_idle();
  }

  void refuse_salvage(const std::string& reason) {
    refuse(
        Error{Code::busy,
              "cannot leave the cluster: the results that only this machine has cannot be kept (" +
                  reason + "). Try again when that is fixed, or pass --force to delete them"});
  }

  void leave() {
    context().leave(guarded([this](const Status& left) {
      if (!left.ok()) return stay(left.error());
      const std::vector<std::string> lost = last_copies_.losses();
      for (const std::string& line : lost)
        context().local.note("deleting the last copy of " + line);
      if (!lost.empty() || !kept_.empty()) answer(wire::HandingOver{0, lost, kept_});
      answer(wire::Done{});
      session().close_after_writing();
    }));
  }

  /// The cluster still has the originals of the kept jobs.
  void stay(const Error& error) {
    context().pool.submit(
        ticket(),
        [directory = context().local.state_folder, kept = kept_] {
          for (const auto& job : kept) remove_kept_jobs(directory, {job.id});
        },
        [this, error] { refuse(error); }, Pool::Length::lengthy);
  }

  /// The output of an array may have no copy yet.
  bool awaits_followers() {
    if (context().far_followers() == 0) return false;
    if (!goes_at_) goes_at_ = context().local.loop.now() + followers_read_within;
    context().news.all_changed();
    return context().local.loop.now() < *goes_at_;
  }

  bool ends_jobs_;
  bool is_forced_;
  LastCopies last_copies_;
  std::vector<JobHoldings> holdings_;
  std::vector<wire::HandingOver::Kept> kept_;
  bool has_begun_ = false;
  std::uint64_t remaining_items_ = 0;
  Moment progress_at_;
  std::optional<Moment> goes_at_;
  posix::Timer again_;
};

}  // namespace

void leave_cluster(const LeaveContext& context, ClientSession& session,
                   const OpenQuestion& question, const wire::LeaveCluster& asked) {
  const ClusterState* state = session.state_for(question);
  if (state == nullptr) return;
  if (!session.came_from_here())
    return session.refuse(
        question,
        Error{Code::denied,
              "a peer cannot be made to leave remotely. Run 'gpl leave' on its own machine"});
  std::vector<PeerId> others = state->peers();
  std::erase(others, context.local.identity.peer);
  if (!others.empty() &&
      std::ranges::all_of(others, [&](PeerId peer) { return state->roster().is_worker(peer); }))
    return session.refuse(
        question, Error{Code::busy,
                        "cannot leave the cluster: the other machines have the role worker and "
                        "cannot take over. Add one with the role admin, or remove them first"});
  session.work_on<LeaveAnswer>(question, context, asked);
}

}  // namespace gpl::peer
