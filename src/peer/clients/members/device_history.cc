#include "peer/clients/members/device_history.h"

#include "gpl/core/owner.h"

namespace gpl::peer {

DeviceHistory find_device_history(const ClusterState& state, const std::string& device) {
  constexpr int max_examined_jobs = 100'000;
  DeviceHistory history;
  const Submitter* previous = nullptr;
  const JobRecord* job = state.job_up_to(state.next_job());
  for (int count = 0; job != nullptr && count < max_examined_jobs;
       ++count, job = state.job_up_to(JobId{job->id.value - 1})) {
    const Submitter& each = job->submitter;
    if (device_of(each) != device || (previous != nullptr && each == *previous)) continue;
    previous = &each;
    if (history.person.empty()) history.person = person_of(each, *job->description);
    if (each.client.empty())
      history.logins.insert({"", each.peer, each.uid, each.person, each.account});
  }
  return history;
}

}  // namespace gpl::peer
