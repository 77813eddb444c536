#include "gpl/wire/course.h"

#include "gpl/core/one_of.h"

namespace gpl::wire {

Course::Course(const Question& question) {
  if (const auto* submit = std::get_if<SubmitJob>(&question)) {
    follows_submit_ = goes_on_ = ends_with_job_ = submit->attached;
  } else if (const auto* follow = std::get_if<Follow>(&question)) {
    goes_on_ = true;
    ends_with_job_ = follow->live;
  } else {
    goes_on_ = std::holds_alternative<FollowAttempt>(question) ||
               std::holds_alternative<ExecInTask>(question) ||
               std::holds_alternative<WatchRoutes>(question) ||
               std::holds_alternative<OpenTunnel>(question) ||
               std::holds_alternative<WaitFor>(question);
  }
  again_ = !std::holds_alternative<ExecInTask>(question) &&
           !std::holds_alternative<OpenTunnel>(question);
  silent_ = std::holds_alternative<ProveDevice>(question) ||
            std::holds_alternative<TunnelData>(question) ||
            std::holds_alternative<PutChunks>(question) ||
            std::holds_alternative<PutManifest>(question) ||
            std::holds_alternative<Taken>(question) || std::holds_alternative<SignalExec>(question);
}

bool Course::is_last(const Answer& answer) const {
  return std::visit(Overloaded{[](const Hello&) { return true; },
                               [](const Output&) { return false; },
                               [](const TaskEnded&) { return false; },
                               [](const Routes&) { return false; },
                               [](const HandingOver&) { return false; },
                               [](const TunnelData&) { return false; },
                               [](const InputTaken&) { return false; },
                               [&](const JobEnded&) { return ends_with_job_; },
                               [&](const Submitted&) { return !follows_submit_; },
                               [](const JobList& list) { return list.last; },
                               [](const Done&) { return true; },
                               [](const Refused&) { return true; },
                               [](const Again&) { return true; },
                               [](const ChunksMissing&) { return true; },
                               [](const TreeKept&) { return true; },
                               [](const ClusterStatus&) { return true; },
                               [](const Explained&) { return true; },
                               [](const ExecEnded&) { return true; },
                               [](const Results& page) { return !*page.has_more; },
                               [](const FilePiece&) { return true; },
                               [](const Health&) { return true; },
                               [](const AttemptOver&) { return true; },
                               [](const TreePiece&) { return true; },
                               [](const ChunksAre&) { return true; },
                               [](const PartsAre&) { return true; },
                               [](const Transfers&) { return true; },
                               [](const DataSets&) { return true; },
                               [](const EnvironmentFound&) { return true; },
                               [](const Invited&) { return true; },
                               [](const Members&) { return true; },
                               [](const AuditTrail& page) { return !page.has_more; },
                               [](const TrustedMachines&) { return true; },
                               [](const KeptJobs&) { return true; },
                               [](const Pools&) { return true; },
                               [](const PoolText&) { return true; },
                               [](const ClusterLoad&) { return true; },
                               [](const JobResources&) { return true; },
                               [](const QueueStatistics&) { return true; },
                               [](const UsageReport&) { return true; },
                               [](const TaskReport&) { return true; },
                               [](const QueuePage&) { return true; },
                               [](const JobNotes&) { return true; },
                               [](const SecretsAre&) { return true; }},
                    answer);
}

}  // namespace gpl::wire
