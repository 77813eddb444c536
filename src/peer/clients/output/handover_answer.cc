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
  context.adoptions.adopt(
      session.caller().worker, asked,
      session.guarded([&session, &local, question](const Status& adopted) {
        if (adopted.ok()) return session.answer(question, wire::Done{});
        session.refuse(question,
                       {Code::io, "peer " + local.identity.name + ": " + adopted.error().message});
      }));
}

}  // namespace gpl::peer
