// Removes this peer from its cluster, once it has handed over its data.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "gpl/core/copies.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "peer/clients/answers.h"
#include "peer/results/last_copies.h"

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
        lag_deadline_(context.local.loop.now() + leave_lag_timeout) {}
  ~LeaveAnswer() override {
    if (has_begun_ && !leaves_) context().lender.set_leaving(false);
  }

  void begin() override {
    const ClusterState* state = session().state_for(question());
    if (state == nullptr) return;
    if (const std::vector<JobId> jobs = lost_with_this_peer(context(), *state);
        !jobs.empty() && !ends_jobs_) {
      if (!awaits_record_of_ends()) return refuse_unfinished(jobs);
      again_ = context().local.loop.after(leave_poll_interval, [this] { begin(); });
      return;
    }
    has_begun_ = true;
    context().lender.set_leaving(true);
    for (const command::Cancel& cancel : cancellations(*state))
      if (!may_return(*state, cancel.job))
        context().replicated.propose(cancel, [](const Result<Applied>&) {});
    leave_when_idle();
  }

 private:
  /// Another peer can report the end of a job before this one has applied it.
  bool awaits_record_of_ends() {
    const LocalAttempts& attempts = context().attempts;
    return context().replicated.consensus().may_lag() &&
           context().local.loop.now() < lag_deadline_ &&
           std::ranges::none_of(attempts.live(), [&](const Fence& fence) {
             return attempts.find(fence)->ran_on == PeerId{};
           });
  }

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
        context().replicated.propose(
            command::Cancel{placed.job, placed.tasks.front(), posix::wall_clock()},
            [](const auto&) {});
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
    if (state->peers() == std::vector{self}) return leave();
    const auto remaining = std::make_shared<LastCopies>(self, context().replicator);
    const auto visit = [this, remaining](const JobRecord& job) {
      remaining->add(*context().replicated.known_state(), job);
      if (job.feature_level() < StoredPart::added_in && has_results_here(job.id))
        remaining->add_unrecorded(job.id);
    };
    replicated.walk_jobs(ticket(), visit, [this, remaining](bool is_complete) {
      is_complete && !awaits_copies(*remaining) ? conclude(*remaining)
                                                : hand_over_after(leave_poll_interval);
    });
  }

  void hand_over_after(Duration delay) {
    again_ = context().local.loop.after(delay, [this] { hand_over(); });
  }

  /// Of two peers that leave together, the later one in the log must not rely on the other.
  bool awaits_announcement(const ClusterState& state) const {
    const PeerRecord* self = state.find_peer(context().local.identity.peer);
    return state.feature_level() >= repair_level && self != nullptr && !*self->offer.is_leaving &&
           !context().local.is_ephemeral && context().replicated.consensus().leader() != PeerId{} &&
           context().local.loop.now() < progress_at_ + stall_timeout;
  }

  bool has_results_here(JobId job) const {
    const LocalAttempts& attempts = context().attempts;
    return context().results.has_kept(job) ||
           std::ranges::any_of(attempts.of(job), [&](const Fence& fence) {
             return attempts.find(fence)->out_bytes + attempts.find(fence)->err_bytes > 0;
           });
  }

  bool awaits_copies(const LastCopies& remaining) {
    const HandOverState outlook = remaining.outlook();
    if (outlook == HandOverState::done || outlook == HandOverState::impossible) return false;
    const Moment now = context().local.loop.now();
    if (std::exchange(remaining_items_, remaining.count()) != remaining.count()) {
      progress_at_ = now;
      tell({remaining.count(), {}});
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
                                "or cancel the jobs, or pass --force to delete the data"});
    const std::vector<std::string> lost = remaining.losses();
    for (const std::string& line : lost) context().local.note("deleting the last copy of " + line);
    if (!lost.empty()) tell({0, lost});
    leave();
  }

  void tell(wire::HandingOver progress) {
    if (session().level() >= wire::HandingOver::added_in) answer(std::move(progress));
  }

  void leave() {
    context().leave(guarded([this](const Status& left) {
      if (!left.ok()) return refuse(left.error());
      leaves_ = true;
      answer(wire::Done{});
      session().close_after_writing();
    }));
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
  Moment lag_deadline_;
  bool has_begun_ = false;
  bool leaves_ = false;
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
