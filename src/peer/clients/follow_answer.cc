// The output of jobs, and how they end.
#include <algorithm>
#include <set>
#include <utility>

#include "gpl/core/text.h"
#include "peer/clients/answers.h"
#include "peer/output/follower.h"

namespace gpl::peer {
namespace {

constexpr Duration route_again_after = milliseconds(200);
constexpr int most_rounds = 25;
constexpr int most_rounds_live = 300;  // a minute: a peer may be started again
constexpr std::size_t most_waited_for = 100'000;

/// This peer's state may be behind what the client has been told by another one, or before.
bool is_to_come(const ClientSession& session, JobId job) {
  const Consensus& consensus = *session.parts().consensus;
  const ClusterState* state = consensus.state();
  return !session.caller().is_peer && state != nullptr && !consensus.leads() &&
         state->find_job(job) == nullptr && !is_forgotten(*state, job);
}

/// Finds out which peer has the output, and hands on what that tells. When it breaks off, another
/// one goes on from there.
class FollowAnswer : public Answering {
 public:
  FollowAnswer(ClientSession& session, OpenQuestion question, wire::Follow asked)
      : Answering(session, std::move(question)), asked_(std::move(asked)) {}
  ~FollowAnswer() override {
    parts().far->forget(asked_there_);
    // An attached client has all of it now.
    if (follower_ && follower_->finished() && asked_.attached && asked_.live) {
      follower_.reset();
      parts().ended->delivered(parts().attempts->of(asked_.job));
    }
  }

  void begin() override { route(); }
  void taken(std::uint64_t bytes) override {
    if (follower_) return follower_->taken(bytes);
    parts().far->say(asked_there_, wire::Taken{0, bytes});
  }

 private:
  void route();
  void route_ended();
  void look_elsewhere();
  void route_again();
  void give_up(const JobRecord* job);
  void follow_here();
  void ask(PeerId peer);
  void told(Result<wire::Answer> said);
  bool is_here() const { return !parts().attempts->of(asked_.job, 1).empty(); }

  wire::Follow asked_;  ///< with the positions after what has been handed on
  int rounds_ = 0;
  std::string away_;  ///< who may have its output, and did not answer
  posix::Timer again_;
  FarSessions::Number asked_there_ = 0;
  std::unique_ptr<Follower> follower_;
};

/// To the peer that has its output: that which took the submit has all of it, be it as a copy, but
/// for what ran while it was away. When it is away, to where the job runs, or who has kept some.
void FollowAnswer::route() {
  const ClusterState* state = parts().consensus->state();
  const JobRecord* job = state != nullptr ? state->find_job(asked_.job) : nullptr;
  if (is_to_come(session(), asked_.job)) return route_again();
  const bool is_array = job != nullptr ? is_spread(*job->description) : asked_.tasks.has_value();
  if (is_array) {
    if (!asked_.tasks && job != nullptr) asked_.tasks = tasks_of(job->description->shape);
    return follow_array(session(), question(), std::move(asked_));
  }
  if (session().caller().is_peer || job == nullptr) return follow_here();
  if (rounds_ > 0 && !session().may_change(question(), asked_.job)) return;
  const PeerId home = job->submitter.peer;
  const bool is_home = home == parts().identity.peer;
  if (job->has_ended() && !(is_home && is_here())) return route_ended();
  if (is_home) return follow_here();
  if (parts().mesh->is_up(home)) return ask(home);
  if (is_here()) return follow_here();
  if (const auto worker = session().worker_of(asked_.job, std::nullopt);
      worker && parts().mesh->is_up(*worker))
    return ask(*worker);
  asked_.live ? route_again() : route_ended();
}

/// Whoever has output of it, the peer that took the submit first.
void FollowAnswer::route_ended() {
  const PeerId home = parts().consensus->state()->find_job(asked_.job)->submitter.peer;
  if (!parts().mesh->is_up(home)) return look_elsewhere();
  ask_notes(asked_.job, {home}, [this, home](const Notes& notes) {
    const auto known = notes.find(home);
    known != notes.end() && known->second.has_output ? ask(home) : look_elsewhere();
  });
}

void FollowAnswer::look_elsewhere() {
  if (is_here()) return follow_here();
  ask_notes(asked_.job, parts().mesh->up(), [this](const Notes& notes) {
    for (const auto& [peer, known] : notes)
      if (known.has_output) return ask(peer);
    away_ = session().who_may_have_run(asked_.job, notes);
    away_.empty() ? follow_here() : route_again();
  });
}

void FollowAnswer::route_again() {
  const ClusterState* state = parts().consensus->state();
  const JobRecord* job = state != nullptr ? state->find_job(asked_.job) : nullptr;
  const bool has_leader = parts().consensus->facts().leader != PeerId{};
  const bool may_come = job != nullptr && !job->has_ended() && asked_.live;
  const int most = job != nullptr && asked_.live ? most_rounds_live : most_rounds;
  if (++rounds_ > most && has_leader && !may_come) return give_up(job);
  again_ = parts().loop.after(route_again_after, [this] { route(); });
}

void FollowAnswer::give_up(const JobRecord* job) {
  const std::string name = name_of_job(asked_.job);
  if (job == nullptr) return refuse(Error{Code::not_found, "there is no " + name});
  refuse(
      Error{Code::not_found, "the output of " + name + " is with " +
                                 (away_.empty() ? parts().names.of(job->submitter.peer) : away_) +
                                 ", which cannot be reached now"});
}

void FollowAnswer::ask(PeerId peer) {
  rounds_ = 0;
  asked_there_ =
      parts().far->ask(peer, asked_, [this](Result<wire::Answer> said) { told(std::move(said)); });
}

void FollowAnswer::told(Result<wire::Answer> said) {
  if (!said.ok()) return route_again();
  if (const auto* output = std::get_if<wire::Output>(&said.value())) note_given(asked_, *output);
  answer(std::move(said).value());
}

void FollowAnswer::follow_here() {
  follower_ = std::make_unique<Follower>(parts(), asked_,
                                         [this](wire::Answer told) { answer(std::move(told)); });
  follower_->start();
}

/// Another peer copies the output of an attempt here.
class FollowAttemptAnswer : public Answering {
 public:
  FollowAttemptAnswer(ClientSession& session, OpenQuestion question,
                      const wire::FollowAttempt& asked)
      : Answering(session, std::move(question)),
        follower_(std::make_unique<AttemptFollower>(
            parts(), asked, [this](wire::Answer told) { answer(std::move(told)); })) {}
  ~FollowAttemptAnswer() override {
    if (follower_->told_all()) {
      const Fence attempt = follower_->attempt();
      follower_.reset();
      parts().ended->delivered({attempt});
    } else if (follower_->attached() && session().is_gone()) {
      parts().linger(std::move(follower_));
    }
  }

  void begin() override { follower_->start(); }
  void taken(std::uint64_t bytes) override { follower_->taken(bytes); }

 private:
  std::unique_ptr<AttemptFollower> follower_;
};

class WaitAnswer : public Answering {
 public:
  WaitAnswer(ClientSession& session, OpenQuestion question, wire::WaitFor asked)
      : Answering(session, std::move(question)),
        jobs_(asked.jobs.begin(), asked.jobs.end()),
        tasks_(asked.tasks) {
    news_ = parts().news->subscribe_to_any(
        std::move(asked.jobs), [this](const std::set<JobId>& changed) { look(changed); });
  }

  void begin() override {
    parts().loop.at_end_of_turn(guarded([this] { look({}); }));
  }

 private:
  /// At all where it is not said what has changed: there may be a hundred thousand.
  void look(const std::set<JobId>& changed) {
    const ClusterState* state = parts().consensus->state();
    if (state == nullptr) return;
    if (changed.empty())
      std::erase_if(jobs_, [&](JobId id) { return tell_end(*state, id); });
    else
      for (const JobId id : changed)
        if (jobs_.contains(id) && tell_end(*state, id)) jobs_.erase(id);
    if (jobs_.empty()) answer(wire::Done{});
  }

  /// If it has ended. A job that is not known any more has.
  bool tell_end(const ClusterState& state, JobId id) {
    const JobRecord* job = state.find_job(id);
    if (job == nullptr && !is_forgotten(state, id)) return false;
    if (job != nullptr && !have_ended(&state, id, tasks_)) return false;
    answer(job != nullptr
               ? end_of(state, id, tasks_)
               : wire::JobEnded{id, std::nullopt, Lost{"the job is not known any more"}});
    return true;
  }

  std::set<JobId> jobs_;
  std::optional<TaskRange> tasks_;
  JobNews::Subscription news_;
};

}  // namespace

void follow_job(ClientSession& session, const OpenQuestion& question, wire::Follow& asked) {
  // While the log is closed the job goes on, and so does who follows it.
  const bool waits = session.parts().consensus->state() == nullptr && session.has_every_right();
  if (!waits && !is_to_come(session, asked.job) && !session.may_change(question, asked.job)) return;
  session.work_on<FollowAnswer>(question, std::move(asked));
}

void follow_attempt(ClientSession& session, const OpenQuestion& question,
                    wire::FollowAttempt& asked) {
  session.work_on<FollowAttemptAnswer>(question, asked);
}

void wait_for_jobs(ClientSession& session, const OpenQuestion& question, wire::WaitFor& asked) {
  if (asked.jobs.size() > most_waited_for)
    return session.refuse(question,
                          Error{Code::too_large, "at most " + std::to_string(most_waited_for) +
                                                     " jobs can be waited for at once"});
  if (asked.tasks) {
    const JobRecord* job =
        asked.jobs.size() == 1 ? session.job_for(question, asked.jobs.front(), false) : nullptr;
    if (job == nullptr && asked.jobs.size() == 1) return;
    if (job == nullptr || !are_tasks_of(*job, *asked.tasks))
      return session.refuse(question, Error{Code::not_found, "there are no such tasks"});
  }
  session.work_on<WaitAnswer>(question, std::move(asked));
}

}  // namespace gpl::peer
