#include "peer/clients/jobs/service_owners.h"

#include <algorithm>
#include <utility>

#include "gpl/core/service.h"
#include "gpl/core/text.h"

namespace gpl::peer {
namespace {

/// A name collision must not replace another user's service, or give that user the new secrets.
bool require_own_service(ClientSession& session, const OpenQuestion& question,
                         const ClusterState& state, const JobDescription& job) {
  const std::vector<const JobRecord*> versions = active_versions(state, job.spec.name);
  if (versions.empty() || session.owns(*versions.back())) return true;
  session.refuse(
      question,
      Error{Code::denied, "service " + job.spec.name + " (" + name_of_job(versions.back()->id) +
                              ") was started by another user or from another machine. Choose "
                              "another name, or update it with 'gpl serve --everyone'"});
  return false;
}

}  // namespace

bool set_service_owners(ClientSession& session, const OpenQuestion& question,
                        const ClusterState& state, JobDescription& job) {
  const auto find_owner = [&](const std::string& name, Submitter& owner) {
    const std::vector<const JobRecord*> versions = active_versions(state, name);
    const ServiceOptions* current =
        versions.empty() ? nullptr : service_of(*versions.back()->description);
    owner = current != nullptr ? current->owner : session.submitter();
    return versions.empty() || session.may_use(question, *versions.back());
  };
  for (ServiceUse& use : *job.services)
    if (!find_owner(use.name, use.owner)) return false;
  auto* service = std::get_if<Service>(&job.shape);
  if (service == nullptr || !*service->options) return true;
  service->peak_replicas = 0;
  for (const JobRecord* old : active_versions(state, job.spec.name)) {
    if (const JobOversight* oversight = old->oversight->get();
        oversight != nullptr && !session.has_every_right() &&
        (oversight->is_hold_locked || oversight->ceilings != JobChange())) {
      session.refuse(question,
                     Error{Code::denied, "an administrator has locked " + name_of_job(old->id) +
                                             ", so only an administrator can update it"});
      return false;
    }
    if (std::ranges::count(job.after, old->id, &Dependency::job) == 0) continue;
    session.refuse(
        question,
        Error{Code::invalid,
              "an update cannot wait for " + name_of_job(old->id) +
                  ", which it replaces. Download its files with 'gpl get', or cancel it first"});
    return false;
  }
  ServiceOptions& options = **service->options;
  return find_owner(job.spec.name, options.owner) &&
         (std::exchange(options.updates_any_owner, false) ||
          require_own_service(session, question, state, job));
}

}  // namespace gpl::peer
