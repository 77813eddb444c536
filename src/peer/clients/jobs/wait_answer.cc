// Reports the outcomes of jobs as they end.
#include <cstddef>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "peer/base/job_news.h"
#include "peer/clients/answers.h"
#include "peer/execution/output/job_end.h"

namespace gpl::peer {
namespace {

constexpr std::size_t most_waited_for = 100'000;

class WaitAnswer : public AnsweringWith<WaitContext> {
 public:
  WaitAnswer(ClientSession& session, OpenQuestion question, const WaitContext& context,
             wire::WaitFor asked)
      : AnsweringWith(session, std::move(question), context),
        jobs_(asked.jobs.begin(), asked.jobs.end()),
        tasks_(asked.tasks) {
    news_ = context.news.subscribe_to_any(
        std::move(asked.jobs), [this](const std::set<JobId>& changed) { look(changed); });
  }

  void begin() override {
    context().local.loop.at_end_of_turn(guarded([this] { look({}); }));
  }

 private:
  /// At all where it is not said what has changed: there may be a hundred thousand.
  void look(const std::set<JobId>& changed) {
    const ClusterState* state = context().replicated.state();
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
    answer(job != nullptr ? end_of(state, id, tasks_)
                          : wire::JobEnded{id, std::nullopt,
                                           Lost{"the job is no longer in the cluster's history"}});
    return true;
  }

  std::set<JobId> jobs_;
  std::optional<TaskRange> tasks_;
  JobNews::Subscription news_;
};

}  // namespace

void wait_for_jobs(const WaitContext& context, ClientSession& session, const OpenQuestion& question,
                   wire::WaitFor& asked) {
  if (asked.jobs.size() > most_waited_for)
    return session.refuse(
        question, Error{Code::too_large, "cannot wait for more than " +
                                             std::to_string(most_waited_for) + " jobs at once"});
  if (asked.tasks) {
    const JobRecord* job =
        asked.jobs.size() == 1 ? session.job_for(question, asked.jobs.front(), false) : nullptr;
    if (job == nullptr && asked.jobs.size() == 1) return;
    if (job == nullptr || !are_tasks_of(*job, *asked.tasks))
      return session.refuse(question, Error{Code::not_found, "the job has no such tasks"});
  }
  session.work_on<WaitAnswer>(question, context, std::move(asked));
}

}  // namespace gpl::peer
