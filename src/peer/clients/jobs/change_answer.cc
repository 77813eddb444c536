#include <utility>

#include "gpl/posix/clock.h"
#include "peer/clients/answers.h"

namespace gpl::peer {

/// Only who has drawn a request's id knows it.
void withdraw_job(const ChangeContext& context, ClientSession& session,
                  const OpenQuestion& question, const wire::WithdrawJob& asked) {
  Consensus& consensus = context.replicated.consensus();
  if (const auto job = consensus.state() != nullptr ? consensus.state()->find_request(asked.request)
                                                    : std::nullopt)
    if (session.job_for(question, *job, true) == nullptr) return;
  const command::Withdraw word{asked.request, posix::wall_clock()};
  // The kernel would deliver it once a link that is cut is back.
  if (consensus.withdraw(asked.request)) context.mesh.drop_stuck_links();
  consensus.propose(word, session.guarded([&session, question](const Result<Applied>& applied) {
    session.answer(question,
                   applied.ok() ? wire::Answer(wire::Done{}) : not_applied(applied.error()));
  }));
}

void change_job(const ChangeContext& context, ClientSession& session, const OpenQuestion& question,
                JobId job, Command command) {
  if (session.job_for(question, job, true) == nullptr) return;
  context.replicated.propose(std::move(command),
                             session.guarded([&session, question](Result<Applied> applied) {
                               // Nobody leads for a minute. To ask for the same later is harmless.
                               if (!applied.ok() && applied.error().code == Code::busy)
                                 return session.refuse(question, applied.error());
                               if (!applied.ok())
                                 return session.answer(question, not_applied(applied.error()));
                               if (applied.value().refused)
                                 return session.refuse(question, *applied.value().refused);
                               session.answer(question, wire::Done{});
                             }));
}

}  // namespace gpl::peer
