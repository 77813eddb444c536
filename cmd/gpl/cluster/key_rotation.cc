#include "cluster/key_rotation.h"

#include "gpl/client/job_words.h"
#include "gpl/client/submission.h"
#include "gpl/core/text.h"
#include "gpl/startup/enrolment.h"

namespace gpl::cmd {
namespace {

void report_rotation(const wire::Members& members, const client::Voice& voice) {
  std::set<std::string> machines;
  std::set<std::string> people;
  for (const MemberRecord& member : members.roster.members)
    if (member.is_current(members.now))
      member.is_machine() ? machines.insert(printable(member.host)) : people.insert(member.name);
  voice.say("machines with access: " + in_words({machines.begin(), machines.end()}));
  voice.say((people.empty()
                 ? ""
                 : "people with access: " + in_words({people.begin(), people.end()}) + ". ") +
            "Anyone else needs a ticket from 'gpl invite NAME'");
  for (const wire::UnlistedPeer& peer : members.unlisted)
    complain(
        "warning: " + peer.name +
        " was unreachable and is not enrolled. To bring it back, pass the output of 'gpl invite " +
        to_member_name(peer.name) + " --role admin' to 'gpl join' there, and start its worker");
}

}  // namespace

int rotate_shared_key(Call& call, const config::Folders& folders) {
  const auto opened = open_session(call.options, call.voice, client::QueueUse::never);
  if (!opened.ok()) return complain_of(opened.error(), exit_failed);
  client::Session& session = *opened.value();
  const Result<RequestId> request = client::draw_request_id();
  if (!request.ok()) return complain_of(request.error(), 1);
  const auto before = session.ask_for<wire::Members>(wire::AskMembers{});
  if (!before.ok()) return complain_of_answer(before.error(), session);
  const client::NotTaken not_taken(session, nullptr, call.voice);
  const auto result = session.ask_for<wire::Members>(wire::RotateKey{request.value()});
  if (!result.ok()) return complain_of_answer(result.error(), session);
  const wire::Members& members = result.value();
  const std::optional<Instant>& earlier = before.value().roster.key_retired_at;
  call.voice.say(earlier ? "the shared key was already retired on " + client::local_time(*earlier) +
                               ". To remove a member, run 'gpl revoke NAME'"
                         : "retired the shared key, with its client and observer keys");
  report_rotation(members, call.voice);
  const std::optional<client::Proof>& proof = session.proof();
  if (!proof || proof->key.role() != auth::Role::peer) return 0;
  const config::Membership membership{proof->key.derive(auth::Role::member).value(),
                                      members.cluster, members.you,
                                      auth::bytes_of(proof->own.public_half), true};
  if (Status stored = startup::store_membership(membership, members, session, folders);
      !stored.ok())
    return complain_of(stored.error(), 1);
  call.voice.say("this device is now the administrator " + members.you);
  return 0;
}

}  // namespace gpl::cmd
