#include <utility>

#include "peer/clients/answers.h"

namespace gpl::peer {
namespace {

void send_unsealed(const CopyContext& context, ClientSession& session, const OpenQuestion& question,
                   const wire::AskSecrets& asked) {
  const ClusterState* state = session.state_for(question);
  if (state == nullptr) return;
  const std::optional<JobId> job = state->find_request(asked.request);
  if (!job) return session.refuse(question, Error{Code::not_found, "there is no such job"});
  JobSpec spec = state->find_job(*job)->description->spec;
  if (*asked.wants_variables ? spec.variables_tree->empty() : spec.sealed->empty())
    return session.refuse(question, {Code::not_found, "the job has no encrypted values"});
  if (*asked.wants_variables)
    return context.variables.find(
        *state->find_job(*job), false,
        session.guarded([&session, question](const Result<std::string>& plain) {
          if (!plain.ok()) return session.refuse(question, plain.error());
          session.answer(question, wire::SecretsAre{{{"", plain.value()}}});
        }));
  if (!context.log_keys.unseal(*state, spec))
    return session.refuse(question, Error{Code::not_found, "the peer lacks the key"});
  session.answer(question, wire::SecretsAre{{{"", take_values(spec)}}});
}

}  // namespace

void keep_copy(const CopyContext& context, ClientSession& session, const OpenQuestion& question,
               const wire::KeepCopy& asked) {
  context.trees.keep_copy(asked, session.guarded([&session, question](const Status& kept) {
    kept.ok() ? session.answer(question, wire::Done{}) : session.refuse(question, kept.error());
  }));
}

void tell_secrets(const CopyContext& context, ClientSession& session, const OpenQuestion& question,
                  const wire::AskSecrets& asked) {
  if (*asked.unseals || *asked.wants_variables)
    return send_unsealed(context, session, question, asked);
  Result<std::vector<wire::Secret>> found = context.secrets.find(asked.request);
  if (!found.ok()) return session.refuse(question, found.error());
  session.answer(question, wire::SecretsAre{std::move(found).value()});
}

}  // namespace gpl::peer
