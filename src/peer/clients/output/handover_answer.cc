// Accepts the output and output files that an ephemeral worker hands over.
#include "peer/clients/answers.h"

namespace gpl::peer {

void adopt_results(const HandoverContext& context, ClientSession& session,
                   const OpenQuestion& question, const wire::HandOver& asked) {
  const LocalPeer& local = context.local;
  if (context.mesh.roster().is_worker(local.identity.peer))
    return session.refuse(
        question,
        {Code::denied,
         "permission denied: a machine with the role worker stores no results of others"});
  // A leaving peer may already have listed the results that it must pass on.
  const Error leaving{Code::busy, "peer " + local.identity.name + " is leaving the cluster"};
  const Lender& lender = context.lender;
  if (lender.is_leaving()) return session.refuse(question, leaving);
  context.adoptions.adopt(
      session.caller().worker, asked,
      session.guarded([&session, &local, &lender, question, leaving](const Status& adopted) {
        if (lender.is_leaving()) return session.refuse(question, leaving);
        if (adopted.ok()) return session.answer(question, wire::Done{});
        session.refuse(question,
                       {Code::io, "peer " + local.identity.name + ": " + adopted.error().message});
      }));
}

}  // namespace gpl::peer
