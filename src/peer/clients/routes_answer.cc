// Keeps a forward informed of where its connections may go.
#include <optional>
#include <utility>
#include <vector>

#include "gpl/core/service.h"
#include "gpl/posix/clock.h"
#include "peer/clients/answers.h"
#include "peer/execution/services/routes.h"

namespace gpl::peer {
namespace {

class RoutesAnswer : public AnsweringWith<RoutesContext> {
 public:
  RoutesAnswer(ClientSession& session, OpenQuestion question, const RoutesContext& context,
               wire::WatchRoutes request)
      : AnsweringWith(session, std::move(question), context), request_(std::move(request)) {}

  void begin() override {
    subscription_ = context().news.subscribe(JobNews::any_job, guarded([this] { update(); }));
    update();
  }

 private:
  void update() {
    const ClusterState* state = context().replicated.known_state();
    // After a restart without a leader, the forward's routes are newer than this peer's state.
    if (state == nullptr || !context().replicated.consensus().has_caught_up()) return;
    std::vector<const JobRecord*> jobs = active_versions(*state, request_.service);
    if (request_.service.empty()) {
      const auto tasks =
          request_.task ? std::optional(TaskRange{*request_.task, *request_.task}) : std::nullopt;
      if (!have_ended(state, request_.job, tasks)) jobs = {state->find_job(request_.job)};
    }
    for (const JobRecord* job : jobs)
      if (job == nullptr || !session().may_use(question(), *job)) return;
    wire::Routes routes = routes_to(*state, jobs, request_.task);
    for (wire::Route& route : routes.routes)
      if (const auto address = context().mesh.address_of(route.peer))
        route.address = net::to_text(*address);
    if (std::exchange(sent_, routes) != routes) answer(std::move(routes));
  }

  wire::WatchRoutes request_;
  std::optional<wire::Routes> sent_;
  JobNews::Subscription subscription_;
};

}  // namespace

void watch_routes(const RoutesContext& context, ClientSession& session,
                  const OpenQuestion& question, wire::WatchRoutes& asked) {
  if (!asked.service.empty())
    if (const Status valid = validate_service_name(asked.service); !valid.ok())
      return session.refuse(question, valid.error());
  session.work_on<RoutesAnswer>(question, context, std::move(asked));
}

void wake_service(const RoutesContext& context, ClientSession& session,
                  const OpenQuestion& question, const wire::WakeService& asked) {
  const JobRecord* job = session.job_for(question, asked.job, false);
  if (job == nullptr || !session.may_use(question, *job)) return;
  context.replicated.propose(command::Wake{asked.job, posix::wall_clock()},
                             session.guarded([&session, question](const Result<Applied>& applied) {
                               applied.ok() ? session.answer(question, wire::Done{})
                                            : session.refuse(question, applied.error());
                             }));
}

}  // namespace gpl::peer
