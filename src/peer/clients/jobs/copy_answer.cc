#include <utility>

#include "peer/clients/answers.h"

namespace gpl::peer {

void keep_copy(const CopyContext& context, ClientSession& session, const OpenQuestion& question,
               const wire::KeepCopy& asked) {
  context.trees.keep_copy(asked, session.guarded([&session, question](const Status& kept) {
    kept.ok() ? session.answer(question, wire::Done{}) : session.refuse(question, kept.error());
  }));
}

void tell_secrets(const CopyContext& context, ClientSession& session, const OpenQuestion& question,
                  const wire::AskSecrets& asked) {
  Result<std::vector<wire::Secret>> found = context.secrets.find(asked.request);
  if (!found.ok()) return session.refuse(question, found.error());
  session.answer(question, wire::SecretsAre{std::move(found).value()});
}

}  // namespace gpl::peer
