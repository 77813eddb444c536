#include "gpl/core/owner.h"

#include "gpl/core/job.h"
#include "gpl/core/text.h"

namespace gpl {

std::string owner_of(const Submitter& submitter) {
  if (!submitter.person->empty()) return "member:" + *submitter.person;
  if (!submitter.client.empty()) return "client:" + submitter.client;
  return (submitter.account->empty() ? "user:" + hex(submitter.peer.value)
                                     : "account:" + *submitter.account) +
         ":" + std::to_string(submitter.uid);
}

const std::string& device_of(const Submitter& submitter) {
  return submitter.client.empty() ? *submitter.device : submitter.client;
}

bool is_same_owner(const Submitter& one, const Submitter& other) {
  if ((!one.device->empty() || !other.device->empty()) && device_of(one) == device_of(other))
    return true;
  if (!one.person->empty() && !other.person->empty()) return one.person == other.person;
  if (!one.account->empty() && one.account == other.account && one.uid == other.uid) return true;
  // A device that becomes a member keeps the jobs that it submitted before.
  return one.client == other.client &&
         (!one.client.empty() || (one.peer == other.peer && one.uid == other.uid));
}

std::string_view person_of(const Submitter& submitter, const JobDescription& job) {
  if (!submitter.counted_as->empty()) return *submitter.counted_as;
  if (!submitter.person->empty()) return *submitter.person;
  const std::string_view login = *job.submitted_by;
  return login.substr(0, login.find('@'));
}

}  // namespace gpl
