#include "peer/clients/status/listing.h"

#include <algorithm>
#include <cassert>
#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "gpl/core/call_grants.h"
#include "gpl/core/copies.h"
#include "gpl/core/environment_builds.h"
#include "gpl/core/eviction.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/gpu_idle.h"
#include "gpl/core/requeue.h"
#include "gpl/core/session_edits.h"
#include "gpl/core/text.h"
#include "gpl/peer/offer.h"
#include "gpl/wire/client_message.h"
#include "peer/clients/jobs/admission.h"
#include "peer/clients/status/service_listing.h"
#include "peer/execution/output/job_end.h"

namespace gpl::peer {
namespace {

using wire::HealthRow;
using Level = wire::HealthRow::Level;

bool contains(std::string_view text, std::string_view part) {
  return to_lower(text).find(part) != std::string::npos;
}

/// What to do about what a driver or tool says; "": nobody knows.
std::string mend_of(std::string_view words) {
  if (contains(words, "version mismatch")) return "Reboot, or reload the driver";
  if (contains(words, "reset")) return "Run 'nvidia-smi --gpu-reset', or reboot";
  if (contains(words, "timed out")) return "Check whether the tool also hangs when you run it";
  if (contains(words, "couldn't communicate")) return "Load the driver, or reboot";
  return "";
}

std::string with_mend(const std::string& words) {
  const std::string mend = mend_of(words);
  return mend.empty() ? words : words + ". " + mend;
}

HealthRow row_of_problem(const ProbeProblem& problem) {
  std::string words = problem.message;
  if (problem.exit && *problem.exit != 0) words += " (exit " + std::to_string(*problem.exit) + ")";
  // What a mend is known for keeps every device of the kind from being used.
  const Level level = contains(words, "version mismatch") ? Level::fail : Level::warn;
  return {level, problem.source, with_mend(words)};
}

HealthRow row_of_withdrawn(const Accelerator& device) {
  std::string text(withdrawal_name(device));
  if (*device.outage != DeviceOutage::none && !device.problems.empty())
    text += ": " + with_mend(device.problems.front());
  text += *device.drained ? ". To use it again, run 'gpl peers resume " + device.id + "'"
                          : ". It gets jobs again when the driver reports it as healthy";
  return {Level::warn, device.id, text};
}

HealthRow row_of_unusable(const Accelerator& device) {
  std::string why;
  for (const std::string& problem : device.problems) why += (why.empty() ? "" : "; ") + problem;
  if (why.empty()) why = "the driver gives no reason";
  return {Level::warn, device.id, "unusable: " + with_mend(why)};
}

constexpr std::size_t most_places_told = 32;
constexpr std::size_t most_failed_told = 16;
constexpr std::size_t most_failed_in_detail = 10'000;

/// Neighbours that failed otherwise are one range here.
void put_failed(std::vector<TaskRange>& ranges, TaskRange tasks) {
  if (!ranges.empty() && ranges.back().last.value + 1 == tasks.first.value)
    ranges.back().last = tasks.last;
  else
    ranges.push_back(tasks);
}

/// "lab2 cuda:0 cuda:1". This format is part of the JSON output, and clients split it.
std::string place_words(const ClusterState& state, const PlacedTasks& placed) {
  const PeerRecord* peer = state.find_peer(placed.peer);
  // Who gives a peer up gives its attempts up, too.
  assert(peer != nullptr);
  std::string words = peer->offer.name;
  for (const DeviceClaim& claim : state.holder_of(placed).granted().devices)
    words += " " + shown_name(claim.device, peer->offer.accelerators);
  return words;
}

void tell_places(const std::set<std::string>& places, wire::JobSummary& summary) {
  summary.where.assign(places.begin(), places.end());
  if (summary.where.size() <= most_places_told) return;
  const std::size_t more = summary.where.size() - most_places_told;
  summary.where.resize(most_places_told);
  summary.where.push_back("and " + std::to_string(more) + " more");
}

void tell_placed(const ClusterState& state, const JobRecord& job, Instant now,
                 wire::JobSummary& summary) {
  std::set<std::string> places;
  std::uint64_t out_of_reach = 0;
  summary.started_at = job.started_at;
  for (const AttemptId id : state.placed_of(summary.id)) {
    const PlacedTasks& placed = *state.find_placed(id);
    places.insert(place_words(state, placed));
    const PeerRecord& peer = *state.find_peer(placed.peer);
    if (summary.why.empty()) {
      summary.why = format_idleness(state, placed);
      if (!summary.why.empty()) summary.status.reason = JobReason::gpu_idle;
    }
    if (is_being_requeued(job, placed) && summary.why.empty()) {
      summary.status.reason = JobReason::requeued;
      summary.why = "being requeued";
    }
    if (*placed.is_preempted && summary.why.empty()) {
      summary.status.reason = JobReason::preempted;
      summary.why = *job.description->preemptible || *peer.offer.ephemeral ? "being preempted"
                                                                           : "being stopped";
    }
    if (const auto eviction =
            summary.why.empty() ? find_coming_eviction(state, placed, now) : std::nullopt) {
      summary.status.reason = JobReason::drain;
      summary.why = format_eviction(*eviction, peer.offer.name, now);
    }
    // What runs there goes on, as far as anybody knows.
    if (peer.down_at) {
      summary.status.reason = JobReason::lost_contact;
      summary.why =
          "lost contact with " + peer.offer.name + " " + format_short(now - *peer.down_at) + " ago";
    }
    for (const TaskRange& range : placed.tasks) out_of_reach += peer.down_at ? range.count() : 0;
    if (!placed.begun) continue;
    summary.started_at = std::min(summary.started_at.value_or(placed.begun->at), placed.begun->at);
  }
  const auto is_saving = [&](AttemptId id) { return state.find_placed(id)->freed->has_value(); };
  if (summary.why.empty() && !places.empty() &&
      std::ranges::all_of(state.placed_of(job.id), is_saving))
    summary.why = "saving results";
  if (out_of_reach > 0 && std::holds_alternative<Array>(job.description->shape))
    summary.why += ", " + counted(out_of_reach, "task") + " affected";
  summary.status.state = summary.started_at ? JobState::running : JobState::starting;
  tell_places(places, summary);
}

/// With those that were cancelled because of them: they are to be run again, too.
void tell_failed_tasks(const ClusterState& state, std::size_t most, wire::JobSummary& summary) {
  const bool with_cancelled = state.find_job(summary.id)->failed_too_often;
  for (const EndedTasks& run : state.ended(summary.id)) {
    const bool is_cancelled = std::holds_alternative<Cancelled>(run.outcome);
    if (is_cancelled) summary.cancelled += run.tasks.count();
    if ((is_cancelled ? with_cancelled : run.outcome != Outcome(Exited{0})) && summary.tasks > 1 &&
        summary.failed_tasks.size() < most)
      put_failed(summary.failed_tasks, run.tasks);
  }
  summary.failed -= summary.cancelled;
}

std::string checkpoint_words(const ClusterState& state, const command::Checkpoint& latest,
                             Instant now) {
  std::vector<std::string> names;
  for (const PeerId id : latest.holders)
    if (const PeerRecord* peer = state.find_peer(id)) names.push_back(peer->offer.name);
  return format_short(now - latest.at) + " ago, on " +
         (names.empty() ? "peers that have left the cluster" : in_words(names));
}

void tell_end(const ClusterState& state, const JobRecord& job, const wire::JobNotes& notes,
              wire::JobSummary& summary) {
  summary.status.state = JobState::ended;
  // What ended at once was never told to have started.
  summary.started_at = job.started_at ? job.started_at : notes.started_at;
  std::set<std::string> names;
  if (!job.ran_on.empty()) names.insert(job.ran_on);
  for (const PeerId id : job.workers)
    if (const PeerRecord* peer = state.find_peer(id)) names.insert(peer->offer.name);
  if (std::holds_alternative<Array>(job.description->shape))
    for (const JobWorker& worker : *job.attempt_peers)
      if (state.find_peer(worker.id) == nullptr) names.insert(worker.name);
  tell_places(names, summary);
  summary.outcome = end_of(state, job.id).outcome;
  if (!job.failed_too_often) return;
  summary.status.reason = JobReason::max_failures;
  summary.why = "stopped by --max-failures";
}

void tell_waiting(const ClusterState& state, const JobRecord& job, const wire::JobNotes& notes,
                  Instant now, wire::JobSummary& summary) {
  Wait wait = why_it_waits(state, job.id, now);
  summary.status.state = wait.reason == JobReason::held         ? JobState::held
                         : wait.reason == JobReason::dependency ? JobState::blocked
                                                                : JobState::queued;
  summary.status.reason = wait.reason;
  summary.why = std::move(wait.text);
  if (const EnvironmentBuild* build = running_build(state, job)) summary.build = build->job;
  // An array between two of its tasks keeps its start time, and with it its rate.
  if (summary.status.state == JobState::queued &&
      std::holds_alternative<Array>(job.description->shape) && job.ended_count > 0)
    summary.started_at = job.started_at ? job.started_at : notes.started_at;
}

/// To people it is one task, at several places.
void tell_gang(const ClusterState& state, const JobRecord& job, wire::JobSummary& summary) {
  summary.tasks = 1;
  summary.failed_tasks.clear();
  for (std::uint64_t* count :
       {&summary.running, &summary.succeeded, &summary.failed, &summary.cancelled})
    *count = std::min<std::uint64_t>(*count, 1);
  summary.waiting = summary.running > 0 || job.has_ended() ? 0 : 1;
  if (!job.gang || summary.waiting > 0) return;
  summary.where = job.gang->peers;
  for (const AttemptId id : state.placed_of(job.id)) {
    const PlacedTasks& placed = *state.find_placed(id);
    summary.where.at(placed.tasks.front().first.value) = place_words(state, placed);
  }
  const std::size_t each = std::get<Gang>(job.description->shape).ranks_per_node;
  for (std::size_t node = 0; node < summary.where.size(); ++node)
    summary.where[node] += " (node " + std::to_string(node) +
                           (each < 2 ? ""
                                     : ", ranks " + std::to_string(node * each) + "-" +
                                           std::to_string((node + 1) * each - 1)) +
                           ")";
}

std::string name_of_submitter(const JobRecord& job, const ListingContext& context) {
  const Submitter& submitter = job.submitter;
  std::string name = context.name_of ? context.name_of(job) : "";
  if (!name.empty()) return name;
  return submitter.client.empty() ? std::to_string(submitter.uid) : submitter.client;
}

/// Of the numbers from 1 to `last`, how many at their end are of the last minute. `date_of` gives
/// that of a number, or of the nearest one before it; they ascend, as far as clocks agree.
template <class DateOf>
std::uint64_t of_last_minute(std::uint64_t last, Instant now, DateOf date_of) {
  std::uint64_t old = 0;
  for (std::uint64_t high = last; old < high;) {
    const std::uint64_t middle = high - (high - old) / 2;
    const std::optional<Instant> date = date_of(middle);
    if (date && now - *date < seconds(60))
      high = middle - 1;
    else
      old = middle;
  }
  return last - old;
}

void tell_rates(const ClusterState& state, Instant now, wire::ClusterStatus& status) {
  status.submitted_lately = of_last_minute(state.next_job().value - 1, now, [&](std::uint64_t id) {
    const JobRecord* job = state.job_up_to(JobId{id});
    return job != nullptr ? std::optional(job->submitted_at) : std::nullopt;
  });
  // A takeover leaves numbers out.
  status.submitted_lately = std::min<std::uint64_t>(status.submitted_lately, state.job_count());
  const ClusterState::Ends& ends = state.ends();
  if (ends.empty()) return;
  status.ended_lately = of_last_minute(ends.rbegin()->first, now, [&](std::uint64_t number) {
    const auto next = ends.lower_bound({number + 1, JobId{}});
    return next == ends.begin() ? std::nullopt : state.find_job(std::prev(next)->second)->ended_at;
  });
}

std::set<JobId> jobs_under_way(const ClusterState& state) {
  std::set<JobId> jobs;
  for (const PeerId peer : state.peers()) {
    for (const AttemptId placed : state.placed_on(peer))
      jobs.insert(state.find_placed(placed)->job);
  }
  return jobs;
}

void list_active(const ClusterState& state, const ListingContext& context, Instant now,
                 wire::ClusterStatus& status) {
  const std::set<JobId> under_way = jobs_under_way(state);
  // What is under way may be in the queue as well: the tasks of an array that are still to come.
  const std::size_t front = most_active_listed + under_way.size();
  const auto list = [&](JobId job) {
    if (status.active.size() < most_active_listed)
      status.active.push_back(summarise(state, job, context, now));
  };
  for (const JobId job : under_way) list(job);
  for (const std::vector<JobId>& waiting :
       {queue_order(state, now, front), state.off_the_queue(front)})
    for (const JobId job : waiting)
      if (!under_way.contains(job)) list(job);
  tell_positions(state, status.active, now);
  status.more_active = state.job_count() - state.ends().size() - status.active.size();
}

wire::PeerState state_of(const ClusterState& state, const PeerRecord& peer) {
  using wire::PeerState;
  if (peer.down_at) return peer.is_given_up ? PeerState::given_up : PeerState::unreachable;
  if (peer.offer.closed != draining_word) return PeerState::up;
  return state.placed_on(peer.id).empty() ? PeerState::drained : PeerState::draining;
}

wire::PeerSummary summarise_peer(const ClusterState& state, PeerId id, Instant now) {
  const PeerRecord& peer = *state.find_peer(id);
  wire::PeerSummary summary;
  summary.id = id;
  summary.view = with_all_holds(state.view_of(id));
  std::erase_if(*summary.view.rules, [&](const AccessRule& rule) { return rule.has_ended(now); });
  summary.state = state_of(state, peer);
  summary.up_at = peer.up_at;
  summary.is_ephemeral = peer.offer.ephemeral->has_value();
  summary.cpus_lent = peer.offer.host.cpus;
  summary.memory_lent_bytes = peer.offer.host.memory_bytes;
  summary.version = *peer.offer.version;
  const std::optional<RetiringKeeper>& keeper = *peer.offer.retiring_keeper;
  summary.keeper_version = keeper ? keeper->version : *peer.offer.version;
  return summary;
}

}  // namespace

HealthRow keeper_row(const std::optional<std::string>& of_keeper) {
  if (!of_keeper)
    return {Level::fail, "keeper",
            "not connected, so no job can start here and running jobs cannot report. If this "
            "persists, run 'gpl worker restart' and check the worker's log"};
  return {Level::ok, "keeper", "connected, version " + *of_keeper};
}

HealthRow log_row(const std::string& folder, const std::string& fault) {
  if (!fault.empty())
    return {
        Level::fail, "log",
        "cannot write to " + folder + ": " + fault + ". Fix the cause, then restart the worker"};
  return {Level::ok, "log", folder};
}

std::vector<HealthRow> device_rows(const PeerOffer& probed) {
  std::vector<HealthRow> rows;
  for (const ProbeProblem& problem : probed.problems) rows.push_back(row_of_problem(problem));
  std::size_t usable = 0;
  for (const Accelerator& device : probed.accelerators) {
    if (is_withdrawn(device))
      rows.push_back(row_of_withdrawn(device));
    else if (device.usable)
      ++usable;
    else
      rows.push_back(row_of_unusable(device));
  }
  const std::size_t all = probed.accelerators.size();
  if (*probed.awaits_gpus)
    rows.push_back({Level::warn, "devices", "GPU jobs wait until the driver has listed the GPUs"});
  else if (all == 0)
    rows.push_back({Level::ok, "devices", "none found"});
  else if (usable == all)
    rows.push_back({Level::ok, "devices", std::to_string(all) + " usable"});
  return rows;
}

HealthRow memory_row(const PeerOffer& probed, const Lending& lending) {
  const std::uint64_t has = probed.host.memory_bytes;
  if (has == 0 && !lending.memory_bytes)
    return {Level::warn, "memory",
            "cannot detect the memory size (is /proc mounted?), so jobs with --memory cannot start "
            "here. Set it with 'gpl worker --memory SIZE'"};
  if (has == 0)
    return {Level::ok, "memory", format_memory_size(*lending.memory_bytes) + " offered"};
  if (!lending.memory_bytes)
    return {Level::ok, "memory", "all of " + format_memory_size(has) + " offered"};
  if (*lending.memory_bytes > has)
    return {Level::warn, "memory",
            format_memory_size(*lending.memory_bytes) + " offered, but the machine has only " +
                format_memory_size(has) + ". Lower --memory, or 'memory' in gpl.toml"};
  return {
      Level::ok, "memory",
      format_memory_size(*lending.memory_bytes) + " of " + format_memory_size(has) + " offered"};
}

wire::JobSummary summarise(const ClusterState& state, JobId id, const ListingContext& context,
                           Instant now) {
  const JobRecord* job = state.find_job(id);
  assert(job != nullptr);
  const wire::JobNotes notes = context.notes_of ? context.notes_of(id) : wire::JobNotes();
  wire::JobSummary summary;
  summary.id = id;
  summary.name = job->description->spec.name;
  summary.submitter = job->submitter;
  summary.has_no_rows = job->rules->has_no_rows;
  summary.submitter_name = name_of_submitter(*job, context);
  if (!job->submitter.client.empty()) summary.user = *job->description->submitted_by;
  const JobSpec& spec = (context.whole != nullptr ? *context.whole : *job->description).spec;
  summary.command =
      context.whole != nullptr || job->is_abridged ? spec.command : shortened(spec.command);
  summary.submitted_at = job->submitted_at;
  summary.ended_at = job->ended_at;
  summary.tasks = job->waiting_count + job->under_way_count + job->ended_count;
  const bool is_queued = is_queued_call(state, *job);
  // Each placing runs one task at a time.
  summary.running = is_queued                          ? 0
                    : is_gang_array(*job->description) ? job->under_way_count
                                                       : state.placed_of(id).size();
  summary.waiting = job->waiting_count + job->under_way_count - summary.running;
  summary.succeeded = job->ended_count - job->failed_count;
  summary.failed = job->failed_count;
  summary.pruned = job->pruned_count;
  summary.sweep = job->description->sweep;
  summary.kept_files = notes.kept_files;
  summary.kept_bytes = notes.kept_bytes;
  summary.kept_until = notes.kept_until;
  summary.left_out_bytes = notes.left_out_bytes;
  summary.client_gone = notes.client_gone;
  summary.failing_places = failing_places(*job);
  summary.oversight = job->oversight;
  if (const std::optional<CopyCounts> counts = count_copies(state, *job)) {
    wire::JobCopies& copies = summary.copies->emplace();
    if (counts->left.has_output) copies.output = counts->output;
    // The state does not record that a worker has deleted its files.
    const auto is_down = [&](const StoredTasks& row) {
      const PeerRecord* peer = state.find_peer(row.worker);
      return row.results.has_files && (peer == nullptr || peer->down_at);
    };
    const bool were_deleted = !*notes.stores_files && counts->files > 0 &&
                              std::ranges::none_of(state.stored(job->id), is_down);
    if (counts->left.has_files && !were_deleted) copies.files = counts->files;
    if (!copies.output && !copies.files) summary.copies->reset();
  }
  if (context.whole != nullptr) summary.description = *context.whole;
  if (job->failed_count > 0)
    tell_failed_tasks(state, context.whole ? most_failed_in_detail : most_failed_told, summary);
  if (job->description->checkpoint) {
    const bool is_saved =
        !job->checkpoints.empty() && !has_only_edits(*job, job->checkpoints.back());
    summary.status.checkpoint = is_saved ? CheckpointState::saved : CheckpointState::not_saved;
    summary.checkpoint =
        is_saved ? "saved " + checkpoint_words(state, job->checkpoints.back(), now) : "not saved";
    if (is_saved && *job->checkpoints.back().is_deleted) summary.checkpoint += "; deleted since";
  }
  if (job->description->checkpoint && !notes.unsaved.empty()) {
    summary.checkpoint += "; the last attempt to save it failed: " + notes.unsaved;
    summary.save_failure = notes.unsaved;
  }
  if (job->has_ended())
    tell_end(state, *job, notes, summary);
  else if (job->under_way_count > 0 && !is_queued)
    tell_placed(state, *job, now, summary);
  else
    tell_waiting(state, *job, notes, now, summary);
  if (is_single_gang(*job->description)) tell_gang(state, *job, summary);
  if (is_service(*job->description)) summarise_service(state, *job, notes, now, summary);
  return summary;
}

void tell_positions(const ClusterState& state, std::vector<wire::JobSummary>& jobs, Instant now) {
  std::map<JobId, wire::JobSummary*> queued;
  for (wire::JobSummary& job : jobs)
    if (job.status.state == JobState::queued) queued[job.id] = &job;
  if (queued.empty()) return;
  std::uint64_t position = 0;
  for (const JobId job : queue_order(state, now, most_places_counted)) {
    ++position;
    if (const auto found = queued.find(job); found != queued.end())
      found->second->position = position;
  }
}

Selection::Selection(const ClusterState& state, std::vector<wire::JobQuery> queries,
                     Submitter asker, std::set<Submitter> other_logins)
    : left_(std::move(queries)), asker_(std::move(asker)), other_logins_(std::move(other_logins)) {
  for (wire::JobQuery& query : left_)
    if (query.which == wire::JobQuery::Which::range)
      query.everyone = true;
    else
      query = {query.which, JobId{}, JobId{state.next_job().value - 1}, query.everyone};
}

void Selection::narrow(wire::JobFilter filter, UserOf user_of, bool reads_all) {
  reads_all_ = reads_all;
  filter_ = std::move(filter);
  user_of_ = std::move(user_of);
}

/// Each query from its end: the last job is found at once, mostly.
bool Selection::step(const ClusterState& state) {
  using Which = wire::JobQuery::Which;
  for (std::size_t count = 0; count < jobs_a_step && !left_.empty(); ++count) {
    wire::JobQuery& query = left_.back();
    const JobRecord* job = state.job_up_to(query.last);
    const bool is_full = filter_.limit != 0 && found_.size() == filter_.limit;
    const bool is_over =
        job == nullptr || job->id < query.first || (is_full && job->id < *found_.begin());
    const bool is_meant = !is_over && (query.everyone || is_own(*job, asker_, other_logins_)) &&
                          !(query.which == Which::active && job->has_ended()) &&
                          !(query.which == Which::last &&
                            (is_notification(*job->description) || is_build(*job->description))) &&
                          matches_filter(filter_, state, *job, user_of_,
                                         reads_all_ || is_own(*job, asker_, other_logins_));
    if (is_meant && found_.insert(job->id).second && is_full) found_.erase(found_.begin());
    if (is_over || (is_meant && query.which == Which::last))
      left_.pop_back();
    else
      query.last = JobId{job->id.value - 1};
  }
  return !left_.empty();
}

std::vector<JobId> jobs_with_results_in_status(const ClusterState& state) {
  const std::set<JobId> active = jobs_under_way(state);
  std::vector<JobId> jobs(active.begin(), active.end());
  jobs.resize(std::min(jobs.size(), most_active_listed));
  auto ended = state.ends().rbegin();
  for (std::size_t i = 0; i < most_ended_listed && ended != state.ends().rend(); ++i, ++ended)
    jobs.push_back(ended->second);
  return jobs;
}

wire::ClusterStatus cluster_status(const ClusterState& state, const ListingContext& context,
                                   Instant now) {
  wire::ClusterStatus status;
  for (const PeerId peer : state.peers()) status.peers.push_back(summarise_peer(state, peer, now));
  std::sort(status.peers.begin(), status.peers.end(),
            [](const wire::PeerSummary& a, const wire::PeerSummary& b) {
              return std::tie(a.view.name, a.id) < std::tie(b.view.name, b.id);
            });
  tell_rates(state, now, status);
  list_active(state, context, now, status);
  const ClusterState::Ends& ends = state.ends();
  for (auto at = ends.rbegin(); at != ends.rend() && status.ended.size() < most_ended_listed; ++at)
    status.ended.push_back(summarise(state, at->second, context, now));
  status.more_ended = ends.size() - status.ended.size();
  return status;
}

}  // namespace gpl::peer
