#include "peer/clients/status/job_filter.h"

#include <algorithm>
#include <csignal>

#include "gpl/core/call_grants.h"
#include "gpl/core/grid.h"
#include "gpl/core/service.h"
#include "gpl/core/text.h"
#include "gpl/core/utf8.h"

namespace gpl::peer {
namespace {

bool matches_state(wire::JobFilter::State wanted, const ClusterState& state, const JobRecord& job) {
  using Wanted = wire::JobFilter::State;
  switch (wanted) {
    case Wanted::any:
      break;
    case Wanted::active:
      return !job.has_ended();
    case Wanted::running:
      return job.under_way_count > 0 && !is_queued_call(state, job);
    case Wanted::waiting:
      return !job.has_ended() && (job.under_way_count == 0 || is_queued_call(state, job));
    case Wanted::succeeded:
      return job.has_ended() && !job.has_failed();
    case Wanted::failed:
      return job.has_failed() && classify_end(state, job) != wire::EndKind::cancelled;
    case Wanted::cancelled:
      return job.has_ended() && classify_end(state, job) == wire::EndKind::cancelled;
  }
  return true;
}

}  // namespace

wire::EndKind classify_end(const ClusterState& state, const JobRecord& job) {
  if (!job.has_failed()) return wire::EndKind::succeeded;
  for (const EndedTasks& tasks : state.ended(job.id)) {
    const Outcome& outcome = tasks.outcome;
    if (std::holds_alternative<TimedOut>(outcome)) return wire::EndKind::timed_out;
    if (std::holds_alternative<Lost>(outcome)) return wire::EndKind::lost;
    if (const int status = exit_status(outcome); status != 0 && status != 128 + SIGINT)
      return wire::EndKind::failed;
  }
  return wire::EndKind::cancelled;
}

bool matches_filter(const wire::JobFilter& filter, const ClusterState& state, const JobRecord& job,
                    const UserOf& user_of, bool is_readable) {
  if (filter.only_services && !*job.service) return false;
  if (!matches_state(filter.state, state, job)) return false;
  if (filter.user.empty() && filter.text.empty()) return true;
  const std::string user = user_of(job);
  if (!filter.user.empty() && user != filter.user && !user.starts_with(filter.user + "@"))
    return false;
  const JobSpec& spec = job.description->spec;
  const std::vector<std::string> command = job.is_abridged ? spec.command : shortened(spec.command);
  std::string text = joined({spec.name, user, joined(command, " "), shell_words(command)}, " ");
  if (is_readable) text += " " + spec.folder;
  if (const Grid* grid = is_readable ? grid_of(*job.description) : nullptr)
    for (const GridAxis& axis : grid->axes)
      for (std::size_t i = 0; i < axis.values.size(); ++i)
        text += " " + axis.names[i % axis.names.size()] + "=" + axis.values[i];
  text = fold_case(text);
  const std::string words = fold_case(filter.text);
  return std::ranges::all_of(split(words, ' '), [&](std::string_view word) {
    return text.find(word) != std::string::npos || number_in<std::uint64_t>(word) == job.id.value;
  });
}

}  // namespace gpl::peer
