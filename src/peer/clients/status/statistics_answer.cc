// Counts the jobs in each state, a batch in each iteration of the loop.
#include <algorithm>
#include <utility>

#include "gpl/core/call_grants.h"
#include "gpl/posix/clock.h"
#include "peer/base/pool.h"
#include "peer/clients/answers.h"
#include "peer/results/replicator.h"

namespace gpl::peer {
namespace {

class StatisticsAnswer : public AnsweringWith<StatisticsContext> {
 public:
  using AnsweringWith::AnsweringWith;

  void begin() override {
    if (session().complete_state_for(question()) == nullptr) return;
    statistics_ = context().counters.counts();
    statistics_.source = context().local.identity.name;
    statistics_.background_tasks = context().pool.pending() + context().replicator.pending();
    context().replicated.walk_jobs(
        ticket(), [this](const JobRecord& job) { count(job); },
        [this](bool is_complete) {
          is_complete ? answer(std::move(statistics_)) : answer(wire::Again{});
        });
  }

 private:
  void count(const JobRecord& job) {
    if (job.has_ended()) {
      ++statistics_.ended;
      return;
    }
    if (*job.service && job.service_state().is_idle) return;
    const ClusterState& state = *context().replicated.state();
    const bool is_placeable = state.is_placeable({job.description->priority, job.id});
    if (is_placeable && !*job.service) statistics_.queued_tasks += job.waiting_count;
    if (job.under_way_count > 0 && !is_queued_call(state, job)) {
      ++statistics_.running;
    } else if (job.held) {
      ++statistics_.held;
    } else if (!state.blocked_by(job.id).empty()) {
      ++statistics_.blocked;
    } else {
      ++statistics_.queued;
      if (has_never_run(job) && !*job.is_deferred)
        statistics_.longest_wait = std::max(statistics_.longest_wait, now_ - job.submitted_at);
    }
  }

  wire::QueueStatistics statistics_;
  Instant now_ = posix::wall_clock();
};

}  // namespace

void report_statistics(const StatisticsContext& context, ClientSession& session,
                       const OpenQuestion& question) {
  session.work_on<StatisticsAnswer>(question, context);
}

}  // namespace gpl::peer
