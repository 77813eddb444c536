// What is to be known of jobs and of the cluster.
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include <algorithm>
#include <iterator>
#include <memory>
#include <set>

#include "gpl/attempt/kept_output.h"
#include "gpl/config/job_accounts.h"
#include "gpl/config/set_up_check.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/claimant.h"
#include "gpl/core/copies.h"
#include "gpl/core/explain.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/service.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/probe/last_crash.h"
#include "gpl/probe/machine.h"
#include "gpl/wire/client_message.h"
#include "peer/clients/answers.h"
#include "peer/clients/status/link_health.h"
#include "peer/clients/status/listing.h"

namespace gpl::peer {
namespace {

/// So many jobs go into one answer: it has to fit a frame, and others wait meanwhile.
constexpr std::size_t jobs_an_answer = 500;
constexpr std::size_t detailed_jobs_an_answer = 50;  // of up to 64 KiB
/// Of so many jobs at most other peers are asked what they know.
constexpr std::size_t jobs_with_far_notes = 20;
constexpr std::size_t most_queries = 1000;
/// Of a job's attempts only the latest are looked at: an array has a million.
constexpr std::size_t attempts_looked_at = 64;

/// Every peer has told what is with itself.
wire::JobNotes sum_of(wire::JobNotes one, const wire::JobNotes& other) {
  one.kept_files += other.kept_files;
  one.kept_bytes += other.kept_bytes;
  one.stores_files = *one.stores_files || *other.stores_files;
  if (!one.kept_until || (other.kept_until && *other.kept_until < *one.kept_until))
    one.kept_until = other.kept_until;
  one.left_out_bytes = std::max(one.left_out_bytes, other.left_out_bytes);
  one.client_gone = one.client_gone || other.client_gone;
  if (one.unsaved.empty()) one.unsaved = other.unsaved;
  if (!one.started_at) one.started_at = other.started_at;
  std::ranges::copy(*other.replicas, std::back_inserter(*one.replicas));
  return one;
}

/// What the keeper gave up of an attempt's output.
std::uint64_t left_out_bytes(const StatusContext& context, const Fence& fence) {
  const Result<posix::Fd> folder = posix::open_folder(context.attempt_folder(fence));
  if (!folder.ok()) return 0;
  const Result<attempt::SkippedOutput> skipped = attempt::read_skipped(folder.value().get());
  if (!skipped.ok()) return 0;
  return skipped.value().of[0].size() + skipped.value().of[1].size();
}

/// While a worker is not connected, the first connected holder of a copy counts its files.
bool counts_for_original(const StatusContext& context, JobId job, const AttemptResults& copy) {
  if (context.mesh.is_up(copy.worker)) return false;
  const ClusterState* state = context.replicated.known_state();
  if (state == nullptr || state->find_job(job) == nullptr) return true;
  const TaskId task = copy.attempt.task;
  for (const StoredTasks& row : state->stored_files(job, TaskRange{task, task})) {
    if (row.worker != copy.worker) continue;
    for (const CopyKind kind : {CopyKind::all_files, CopyKind::files})
      for (const PeerId holder : copies_of(row, kind)) {
        if (holder == context.local.identity.peer) return true;
        if (context.mesh.is_up(holder)) return false;
      }
  }
  return true;
}

/// What the state does not say of a job: this peer knows.
wire::JobNotes notes_here(const StatusContext& context, JobId job, bool details) {
  wire::JobNotes notes;
  const ResultUsage usage = context.results.usage(
      job, [&](const AttemptResults& copy) { return counts_for_original(context, job, copy); });
  notes.kept_files = usage.files;
  notes.kept_bytes = usage.bytes;
  notes.stores_files = context.results.has_job(job);
  notes.kept_until = usage.kept_until;
  // A manifest has the default age, which the history limits can only extend.
  if (const ClusterState* known = context.replicated.known_state(); known && notes.kept_until)
    notes.kept_until->since_epoch_ms +=
        file_retention(known->history_limits()).count_ms - HistoryLimits().age.count_ms;
  notes.unsaved = context.checkpoints.trouble_of(job);
  notes.client_gone = context.watch.is_client_gone(job);
  notes.has_caller = context.call_owners.has_owner(job);
  // Before the keeper has told what there is it may be anything: who asks for it waits for that.
  const std::vector<Fence> latest = context.attempts.of(job, attempts_looked_at);
  notes.has_output = !context.attempts.complete() || !latest.empty();
  notes.ran = !context.attempts.complete() || usage.files > 0;
  for (const Fence& fence : latest) {
    const LocalAttempt& attempt = *context.attempts.find(fence);
    notes.started_at = attempt.started_at;
    notes.ran = notes.ran || attempt.ran_on == PeerId{};
    if (details) notes.left_out_bytes += left_out_bytes(context, fence);
  }
  const JobRecord* record = details ? context.replicated.known_job(job) : nullptr;
  if (record == nullptr || !is_service(*record->description)) return notes;
  const ClusterState& state = *context.replicated.state();
  for (const AttemptId id : state.placed_of(job))
    if (const PlacedTasks& placed = *state.find_placed(id);
        placed.peer == context.local.identity.peer)
      notes.replicas->push_back(context.ports.health_of(attempt_of(placed)));
  return notes;
}

ListingContext listing_context(const StatusContext& context, bool details) {
  ListingContext listing;
  listing.name_of = [&context,
                     names = std::map<std::uint32_t, std::string>()](const JobRecord& job) mutable {
    const Submitter& submitter = job.submitter;
    if (!submitter.person->empty()) return *submitter.person;
    if (!submitter.account->empty()) return *submitter.account;
    if (!submitter.client.empty()) return "key " + submitter.client.substr(0, 4);
    std::string name = *job.description->submitted_by;
    // Older jobs have only a user ID, which may belong to someone else on this machine.
    if (name.empty()) {
      const auto [known, added] = names.try_emplace(submitter.uid);
      if (added) known->second = probe::user_name(submitter.uid);
      name = known->second;
    }
    if (submitter.peer == context.local.identity.peer) return name;
    return name + "@" + context.names.of(submitter.peer);
  };
  listing.notes_of = [&context, details](JobId job) { return notes_here(context, job, details); };
  return listing;
}

/// The other peers that know more about a job than the state does. Only those with its files
/// matter for a table. A close look also shows what its workers know about output and checkpoints.
std::set<PeerId> peers_with_notes(const ClusterState& state, const JobRecord& job,
                                  bool is_close_look) {
  std::set<PeerId> peers;
  if (job.under_way_count + job.ended_count == 0) return peers;
  if (job.rules->has_no_rows) {
    const std::vector<PeerId> all = is_close_look ? state.peers() : job.workers;
    return {all.begin(), all.end()};
  }
  for (const StoredTasks& row : state.stored_files(job.id)) {
    peers.insert(row.worker);
    for (const PeerId holder : copies_of(row, CopyKind::files)) peers.insert(holder);
  }
  const bool was_retried = !is_spread(*job.description) && job.attempt_peers->size() > 1;
  if (is_close_look || was_retried)
    for (const JobWorker& worker : *job.attempt_peers)
      if (!state.roster().is_ephemeral(worker.id)) peers.insert(worker.id);
  if (!is_close_look) return peers;
  peers.insert(job.submitter.peer);
  for (const AttemptId id : state.placed_of(job.id)) peers.insert(state.find_placed(id)->peer);
  return peers;
}

/// A response that adds up what all peers know about its jobs.
class NotesAnswer : public AnsweringWith<StatusContext> {
 public:
  using AnsweringWith::AnsweringWith;

 protected:
  /// Calls `done` when the connected peers have responded or timed out, or at once if there are
  /// none to ask.
  void gather_notes(const std::vector<JobId>& jobs, bool is_close_look,
                    std::function<void()> done) {
    notes_.clear();
    const auto awaited = std::make_shared<std::size_t>(1);
    const auto count_down = [awaited, done = std::move(done)] {
      if (--*awaited == 0) done();
    };
    const ClusterState& state = *context().replicated.state();
    for (const JobId id : jobs) {
      const JobRecord* job = state.find_job(id);
      if (job == nullptr || session().caller().is_peer || state.peers().size() < 2) continue;
      std::vector<PeerId> peers;
      for (const PeerId peer : peers_with_notes(state, *job, is_close_look))
        if (context().mesh.is_up(peer)) peers.push_back(peer);
      ++*awaited;
      ask_notes(id, peers, [this, id, count_down](const Notes& notes) {
        for (const auto& [peer, known] : notes) notes_[id] = sum_of(notes_[id], known);
        count_down();
      });
    }
    count_down();
  }

  ListingContext listing_with_notes(bool details) const {
    ListingContext listing = listing_context(context(), details);
    listing.notes_of = [this, here = listing.notes_of](JobId job) {
      const auto far = notes_.find(job);
      return far == notes_.end() ? here(job) : sum_of(here(job), far->second);
    };
    return listing;
  }

 private:
  std::map<JobId, wire::JobNotes> notes_;  ///< of other peers
};

/// A list of jobs, a piece a turn and as fast as the client takes it: a long one is not held whole.
class ListAnswer : public NotesAnswer {
 public:
  ListAnswer(ClientSession& session, OpenQuestion question, const StatusContext& context,
             Selection selection, bool details, bool records)
      : NotesAnswer(session, std::move(question), context),
        selection_(std::move(selection)),
        details_(details),
        records_(records) {}

  void begin() override {
    const ClusterState* state = session().state_for(question());
    if (state == nullptr) return;
    if (selection_.step(*state)) return context().local.loop.post(guarded([this] { begin(); }));
    is_close_look_ = details_ && jobs_.size() <= jobs_with_far_notes;
    is_busy_ = false;
    go_on();
  }

  void go_on() override {
    if (is_busy_ || session().is_full()) return;
    const ClusterState* state = session().state_for(question());
    if (state == nullptr) return;
    is_busy_ = true;
    gather_notes(next_jobs(), is_close_look_, [this] {
      const ClusterState* current = session().state_for(question());
      if (current == nullptr) return;
      std::vector<JobId> in_detail = next_jobs();
      std::erase_if(in_detail, [&](JobId id) {
        const JobRecord* job = current->find_job(id);
        return job == nullptr || !is_told_in_detail(*job);
      });
      read_with_variables(in_detail, seconds(2), [this](JobHistory::Descriptions whole) {
        const ClusterState* now = session().state_for(question());
        if (now == nullptr) return;
        for (auto& [id, description] : whole)
          if (const JobRecord* job = now->find_job(id); job != nullptr && !session().owns(*job))
            *description.spec.caller = {};
        tell_some(*now, whole);
      });
    });
  }

 private:
  /// Variables and folders of somebody else's are nobody's business.
  bool is_told_in_detail(const JobRecord& job) const {
    return details_ && (session().has_every_right() || session().owns(job));
  }

  /// Jobs that are forgotten meanwhile are left out.
  void tell_some(const ClusterState& state, const JobHistory::Descriptions& whole) {
    ListingContext listing = listing_with_notes(details_);
    wire::JobList list;
    const std::size_t most = details_ ? detailed_jobs_an_answer : jobs_an_answer;
    constexpr std::size_t ranges_like_a_job = 2000;
    for (std::size_t taken = 0; !jobs_.empty() && taken < most; ++taken) {
      const JobRecord* job = state.find_job(jobs_.extract(jobs_.begin()).value());
      if (job == nullptr) continue;
      const auto described = whole.find(job->id);
      listing.whole = described != whole.end() ? &described->second : nullptr;
      list.jobs.push_back(summarise(state, job->id, listing, posix::wall_clock()));
      if (listing.whole == nullptr && is_told_in_detail(*job)) list.jobs.back().why = options_lost;
      wire::JobSummary& summary = list.jobs.back();
      summary.is_own = session().owns(*job);
      summary.is_call = job->description->spec.calls.has_value();
      if (summary.is_own || session().has_every_right())
        summary.folder = job->description->spec.folder;
      taken += summary.failed_tasks.size() / ranges_like_a_job;
      if (listing.whole != nullptr)
        taken += encode_variables(listing.whole->spec).size() / (std::size_t{64} << 10U);
      if (!records_ || listing.whole == nullptr) continue;
      *summary.record = state.run_record(*job);
      taken += summary.tasks / ranges_like_a_job;
    }
    tell_positions(state, list.jobs, posix::wall_clock());
    list.last = jobs_.empty();
    if (!list.last)
      context().local.loop.post(guarded([this] {
        is_busy_ = false;
        go_on();
      }));
    answer(std::move(list));
  }

  std::vector<JobId> next_jobs() const {
    const std::size_t count = details_ ? detailed_jobs_an_answer : jobs_an_answer;
    return {jobs_.begin(),
            std::next(jobs_.begin(), static_cast<std::ptrdiff_t>(std::min(count, jobs_.size())))};
  }

  Selection selection_;
  std::set<JobId>& jobs_ = selection_.found();  ///< that are not told yet
  bool details_;
  bool records_;
  bool is_close_look_ = false;
  bool is_busy_ = true;  ///< with the selection, or a piece of the list
};

std::string part_of(const ConsensusFacts& consensus, PeerId peer) {
  const auto has = [&](const std::vector<PeerId>& peers) {
    return std::find(peers.begin(), peers.end(), peer) != peers.end();
  };
  if (peer == consensus.leader) return "leader";
  if (has(consensus.voters)) return "voter";
  return has(consensus.learners) ? "learner" : "";
}

std::string address_of(const StatusContext& context, PeerId peer) {
  if (peer == context.local.identity.peer) return context.mesh.shown_address();
  const auto address = context.mesh.address_of(peer);
  return address ? net::to_text(*address) : "";
}

/// The log's versions are out of date while there is no leader, or no link with the peer.
void add_live_version(const StatusContext& context, wire::PeerSummary& peer) {
  if (peer.id == context.local.identity.peer) {
    const std::optional<RetiringKeeper> earlier = context.keeper.outdated();
    peer.version = GPL_VERSION;
    peer.keeper_version = earlier ? earlier->version : GPL_VERSION;
  } else if (const wire::LinkHello* hello = context.mesh.hello_of(peer.id)) {
    peer.version = hello->version;
  }
}

/// A state that has not caught up may lack these peers, and also this one.
void add_incompatible_peers(const StatusContext& context, wire::ClusterStatus& status) {
  const auto row_of = [&status](PeerId id, const std::string& name) -> wire::PeerSummary* {
    const auto known = std::ranges::find(status.peers, id, &wire::PeerSummary::id);
    if (known != status.peers.end()) return &*known;
    if (!*status.is_incomplete) return nullptr;
    wire::PeerSummary& added = status.peers.emplace_back();
    added.id = id;
    added.view.name = name;
    added.up_at = posix::wall_clock();
    return &added;
  };
  for (const wire::LinkHello& hello : context.mesh.incompatible_peers()) {
    status.cannot_recover = true;
    row_of(context.local.identity.peer, context.local.identity.name);
    if (wire::PeerSummary* peer = row_of(hello.peer, hello.name)) {
      peer->version = hello.version;
      if (is_reachable(*peer)) peer->state = wire::PeerState::unreachable;
    }
  }
}

class ClusterAnswer : public NotesAnswer {
 public:
  using NotesAnswer::NotesAnswer;

  void begin() override {
    const ClusterState* state = session().state_for(question());
    if (state == nullptr) return;
    gather_notes(jobs_with_results_in_status(*state), false, [this] { respond(); });
  }

 private:
  void respond() {
    const ClusterState* state = session().state_for(question());
    if (state == nullptr) return;
    const ConsensusFacts consensus = context().replicated.consensus().facts();
    // A status without a leader is useful even if it is incomplete.
    if (consensus.leader != PeerId{} && session().complete_state_for(question()) == nullptr) return;
    wire::ClusterStatus status =
        cluster_status(*state, listing_with_notes(false), posix::wall_clock());
    status.cluster = short_name(context().local.identity.cluster);
    if (consensus.leader != PeerId{}) status.leader = context().names.of(consensus.leader);
    status.voters = static_cast<std::uint32_t>(consensus.voters.size());
    status.can_lose = consensus.can_lose;
    status.single_copies = context().replicator.single_copies();
    status.cannot_recover = !session().has_every_right();
    status.is_incomplete = !context().replicated.consensus().has_caught_up();
    status.was_restored =
        session().has_every_right() && was_restored_lately(context().local.identity);
    status.history = state->history_limits();
    status.unprotected = consensus.unprotected;
    add_incompatible_peers(context(), status);
    for (wire::PeerSummary& peer : status.peers) {
      peer.part = part_of(consensus, peer.id);
      peer.address = address_of(context(), peer.id);
      // A job could name these hashes to read other people's data.
      if (!session().has_every_right()) peer.view.data.clear();
      add_live_version(context(), peer);
      // Who could write down that it is gone is missing.
      const bool is_linked =
          peer.id == context().local.identity.peer || context().mesh.is_up(peer.id);
      const bool is_left_behind = peer.part.empty();  // by a takeover
      const bool lacks_witness =
          consensus.leader == PeerId{} && !state->roster().is_ephemeral(peer.id);
      if ((lacks_witness || is_left_behind) && !is_linked && !peer.view.unreachable_since)
        peer.state = wire::PeerState::unreachable;
    }
    answer(std::move(status));
  }
};

}  // namespace

void list_jobs(const StatusContext& context, ClientSession& session, const OpenQuestion& question,
               wire::ListJobs& asked) {
  const ClusterState* state = session.state_for(question);
  if (state == nullptr) return;
  if (asked.queries.size() > most_queries)
    return session.refuse(
        question, Error{Code::too_large, "too many job ranges in one request (the limit is " +
                                             std::to_string(most_queries) + ")"});
  const auto names_known_jobs = [state](const wire::JobQuery& query) {
    return query.which == wire::JobQuery::Which::range && query.last < state->next_job();
  };
  if (!std::ranges::all_of(asked.queries, names_known_jobs) &&
      session.complete_state_for(question) == nullptr)
    return;
  Selection selection(*state, std::move(asked.queries), session.submitter(),
                      session.other_logins());
  if (const wire::JobFilter* filter = asked.filter->get()) {
    if (std::max(filter->text.size(), filter->user.size()) > wire::JobFilter::max_text_bytes)
      return session.refuse(
          question, {Code::invalid,
                     "a search is limited to " + counted(wire::JobFilter::max_text_bytes, "byte")});
    selection.narrow(*filter, displayed_user_of(context), session.has_every_right());
  }
  session.work_on<ListAnswer>(question, context, std::move(selection), asked.details,
                              *asked.records);
}

UserOf displayed_user_of(const StatusContext& context) {
  return [name_of = listing_context(context, false).name_of](const JobRecord& job) {
    const std::string& reported = *job.description->submitted_by;
    return job.submitter.client.empty() || reported.empty() ? name_of(job) : reported;
  };
}

wire::JobSummary summarise_here(const StatusContext& context, const ClusterState& state, JobId job,
                                const JobDescription* whole) {
  ListingContext listing = listing_context(context, true);
  listing.whole = whole;
  return summarise(state, job, listing, posix::wall_clock());
}

void tell_notes(const StatusContext& context, ClientSession& session, const OpenQuestion& question,
                const wire::AskJobNotes& asked) {
  session.answer(question, notes_here(context, asked.job, true));
}

void tell_cluster(const StatusContext& context, ClientSession& session,
                  const OpenQuestion& question) {
  session.work_on<ClusterAnswer>(question, context);
}

/// A nested function call relies on this verdict: it would wait forever for its caller's quota.
static void explain_caps(ClientSession& session, const ClusterState& state,
                         const JobDescription& job, Explanation& explanation) {
  const std::string person(person_of(session.submitter(), job));
  const ResourceAmounts caps = state.accounts().quota_of(person).caps;
  const ResourceAmounts used = state.accounts().use_of(person).regular;
  explanation.is_deadlocked = !check_fits_quota(state, session.submitter(), job).ok();
  if (explanation.verdict == Verdict::never || fits_caps(caps, used, demand_of(job))) return;
  explanation.verdict = Verdict::waiting;
  explanation.reason = JobReason::quota;
  explanation.headline = "waiting: limited by " + format_person(person) + "'s quota of " +
                         format_exceeded_cap(caps, used, demand_of(job)) +
                         ", unless the job is --preemptible";
}

void tell_explanation(const StatusContext& context, ClientSession& session,
                      const OpenQuestion& question, const wire::AskExplanation& asked) {
  const ClusterState* state = session.state_for(question);
  if (state == nullptr) return;
  if (asked.job) {
    if (session.job_for(question, *asked.job, false) == nullptr) return;
    Explanation explanation = explain_job(*state, *asked.job, posix::wall_clock()).explanation;
    if (*asked.estimates_start && explanation.verdict == Verdict::waiting)
      if (const auto starts = estimate_starts(*state, posix::wall_clock(), asked.job);
          starts.contains(*asked.job))
        explanation.start->emplace() = starts.at(*asked.job);
    return session.answer(question, wire::Explained{std::move(explanation)});
  }
  if (const Status valid = validate(asked.requirement); !valid.ok())
    return session.refuse(question, valid.error());
  if (*asked.time_limit &&
      (**asked.time_limit < Duration{} || **asked.time_limit > longest_duration))
    return session.refuse(question, Error{Code::invalid, "the time limit is out of range"});
  JobDescription job;
  job.requirement = asked.requirement;
  job.spec.time_limit = *asked.time_limit;
  job.submitted_by = session.user_name();
  const std::string person(person_of(session.submitter(), job));
  const Quota quota = state->accounts().quota_of(person);
  if (*asked.is_preemptible) {
    apply_defaults(quota, job);
    JobDescription whole = job;
    whole.preemptible = **asked.is_preemptible;
    job.requirement = with_claimant(job.requirement, claimant_of(whole, person));
  }
  Explanation explanation =
      explain_new(*state, job.requirement, all_have_reported(context.replicated.consensus()),
                  posix::wall_clock(), 1, job.spec.time_limit);
  explain_caps(session, *state, job, explanation);
  if (const Status allowed = check_max_time(quota, person, job.spec.time_limit);
      *asked.is_preemptible && !allowed.ok()) {
    explanation.verdict = Verdict::never;
    explanation.headline = "never: " + allowed.error().message;
  }
  session.answer(question, wire::Explained{std::move(explanation)});
}

/// A machine that is closed by a fault still counts as up everywhere else.
static void add_closed_peers(const ClusterState& state, PeerId self, wire::Health& health) {
  for (const PeerId id : state.peers())
    if (const PeerRecord& peer = *state.find_peer(id);
        id != self && !peer.down_at &&
        (peer.offer.closed == disk_full_word || peer.offer.closed.starts_with("cannot ")))
      health.rows.push_back(
          {Finding::Level::warn, "peers",
           peer.offer.name + " takes no jobs: " + peer.offer.closed + ". Run 'gpl doctor' there"});
}

void tell_health(const StatusContext& context, ClientSession& session,
                 const OpenQuestion& question) {
  const auto fault = context.replicated.consensus().failure();
  const auto keeper = context.keeper.hello();
  const PeerOffer probed = context.lender.probed().value_or(PeerOffer());
  wire::Health health;
  health.rows = {keeper_row(keeper ? std::optional(keeper->version) : std::nullopt),
                 log_row(context.local.state_folder + "/peer/log", fault ? fault->message : ""),
                 config::check_disk(context.local.state_folder),
                 memory_row(probed, context.lender.lending())};
  if (const ClusterState* state = context.replicated.known_state()) {
    for (wire::HealthRow& row :
         link_rows(*state, context.mesh, context.names, context.replicated.consensus().facts()))
      health.rows.push_back(std::move(row));
    add_closed_peers(*state, context.local.identity.peer, health);
  }
  if (config::is_system_state(context.local.state_folder) &&
      config::shares_accounts().value_or(false))
    health.rows.push_back(
        {Finding::Level::ok, "accounts", "shared with the cluster's other system workers"});
  for (wire::HealthRow& row : device_rows(probed)) health.rows.push_back(std::move(row));
  for (wire::HealthRow& row : context.lender.runtimes().findings())
    health.rows.push_back(std::move(row));
  for (wire::HealthRow& row : config::check_process(probe::current_user(), posix::wall_clock()))
    health.rows.push_back(std::move(row));
  if (context.lender.isolation())
    health.rows.push_back(context.lender.isolation()->finding());
  else if (config::is_system_state(context.local.state_folder))
    health.rows.push_back(config::warn_of_no_isolation());
  if (was_restored_lately(context.local.identity))
    health.rows.push_back({Finding::Level::warn, "restore", restore_warning});
  if (auto crash = probe::check_last_crash(context.local.state_folder, posix::wall_clock()))
    health.rows.push_back(*std::move(crash));
  session.answer(question, std::move(health));
}

}  // namespace gpl::peer
