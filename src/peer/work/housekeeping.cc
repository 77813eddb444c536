#include "peer/work/housekeeping.h"

#include <malloc.h>

#include <utility>
#include <vector>

#include "gpl/posix/clock.h"
#include "peer/parts.h"

namespace gpl::peer {
namespace {

constexpr Duration secrets_wait = seconds(600);
constexpr Duration first_hour = seconds(60);
constexpr Duration hour = seconds(3600);
constexpr Duration make_room_every = seconds(30);

}  // namespace

Housekeeping::Housekeeping(Parts& parts)
    : parts_(parts),
      ages_(parts.state_folder),
      next_hour_(parts.loop.after(first_hour, [this] { each_hour(); })) {}

void Housekeeping::look() {
  if (!tidied_.pending()) {
    tidied_ = parts_.loop.after(seconds(60), [] {});
    parts_.data->collect(DataSets::Need::tidy);
  }
  if (!made_room_.pending() && parts_.disk.shortage()) {
    made_room_ = parts_.loop.after(make_room_every, [] {});
    parts_.data->collect(DataSets::Need::room);
  }
  const ClusterState* state = parts_.known_state();
  if (state != nullptr && state->job_count() > JobAges::most_remembered + command::Prune::most_jobs)
    prune();
}

void Housekeeping::drop_old_secrets() {
  if (!parts_.consensus->has_caught_up()) return;
  const ClusterState& state = *parts_.consensus->state();
  for (const RequestId& request : parts_.secrets->list(secrets_wait)) {
    const auto job = state.find_request(request);
    if (!job || state.find_job(*job)->has_ended()) parts_.secrets->remove(request);
  }
}

void Housekeeping::each_hour() {
  next_hour_ = parts_.loop.after(hour, [this] { each_hour(); });
  const ClusterState* state = parts_.known_state();
  const std::vector<JobId> kept = parts_.results->jobs();
  if (Status looked = ages_.look(state, kept); !looked.ok()) parts_.note(looked.error().message);
  parts_.results->sweep([this](JobId job) { return ages_.is_old(job); });
  parts_.trees->let_go_of_old();
  parts_.data->collect(DataSets::Need::limits);
  ::malloc_trim(0);  // what the buffers of transfers have left
  if (state == nullptr) return;
  drop_old_secrets();
  prune();
}

/// Jobs are remembered for a week after their end, and as long as files of theirs are kept; of very
/// many the latest.
void Housekeeping::prune() {
  const ClusterState* state = parts_.known_state();
  if (state == nullptr || !parts_.consensus->leads() || std::exchange(prunes_, true)) return;
  std::vector<JobId> jobs = ages_.forgettable(*state, parts_.results->jobs());
  const bool are_more = jobs.size() == command::Prune::most_jobs;
  if (jobs.empty()) {
    prunes_ = false;
    return;
  }
  parts_.consensus->propose(Command{command::Prune{std::move(jobs), posix::wall_clock()}},
                            [this, are_more, before = state->job_count()](const Result<Applied>&) {
                              prunes_ = false;
                              const ClusterState* after = parts_.known_state();
                              if (are_more && after != nullptr && after->job_count() < before)
                                prune();
                            });
}

}  // namespace gpl::peer
