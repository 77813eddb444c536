// What is to be known of jobs and of the cluster.
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "gpl/attempt/kept_output.h"
#include "gpl/core/explain.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/probe/machine.h"
#include "gpl/probe/set_up_check.h"
#include "peer/clients/answers.h"
#include "peer/clients/listing.h"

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
/// A job may be known to who asks before it is in a follower's log: so long it is waited for.
constexpr Duration look_again_after = milliseconds(10);
constexpr int most_looks = 50;

/// Every peer has told what is with itself.
wire::JobNotes sum_of(wire::JobNotes one, const wire::JobNotes& other) {
  one.kept_files += other.kept_files;
  one.kept_bytes += other.kept_bytes;
  if (!one.kept_until || (other.kept_until && *other.kept_until < *one.kept_until))
    one.kept_until = other.kept_until;
  one.left_out_bytes = std::max(one.left_out_bytes, other.left_out_bytes);
  one.client_gone = one.client_gone || other.client_gone;
  if (one.unsaved.empty()) one.unsaved = other.unsaved;
  if (!one.started_at) one.started_at = other.started_at;
  return one;
}

/// What the keeper gave up of an attempt's output.
std::uint64_t left_out_bytes(const Parts& parts, const Fence& fence) {
  const Result<posix::Fd> folder = posix::open_folder(parts.attempt_folder(fence));
  if (!folder.ok()) return 0;
  const Result<attempt::SkippedOutput> skipped = attempt::read_skipped(folder.value().get());
  if (!skipped.ok()) return 0;
  return skipped.value().of[0].size() + skipped.value().of[1].size();
}

/// What the state does not say of a job: this peer knows.
wire::JobNotes notes_here(const Parts& parts, JobId job, bool details) {
  wire::JobNotes notes;
  const ResultUsage usage = parts.results->usage(job);
  notes.kept_files = usage.files;
  notes.kept_bytes = usage.bytes;
  notes.kept_until = usage.kept_until;
  notes.unsaved = parts.checkpoints->trouble_of(job);
  notes.client_gone = parts.watch->is_client_gone(job);
  // Before the keeper has told what there is it may be anything: who asks for it waits for that.
  const std::vector<Fence> latest = parts.attempts->of(job, attempts_looked_at);
  notes.has_output = !parts.attempts->complete() || !latest.empty();
  notes.ran = !parts.attempts->complete() || usage.files > 0;
  for (const Fence& fence : latest) {
    const LocalAttempt& attempt = *parts.attempts->find(fence);
    notes.started_at = attempt.started_at;
    notes.ran = notes.ran || attempt.ran_on == PeerId{};
    if (details) notes.left_out_bytes += left_out_bytes(parts, fence);
  }
  return notes;
}

ListingContext context_of(const Parts& parts, bool details) {
  ListingContext context;
  context.name_of =
      [&parts, names = std::map<std::uint32_t, std::string>()](const Submitter& submitter) mutable {
        if (!submitter.client.empty()) return "key " + submitter.client.substr(0, 4);
        const auto [name, added] = names.try_emplace(submitter.uid);
        if (added) name->second = probe::user_name(submitter.uid);
        if (submitter.peer == parts.identity.peer) return name->second;
        return name->second + "@" + parts.names.of(submitter.peer);
      };
  context.notes_of = [&parts, details](JobId job) { return notes_here(parts, job, details); };
  return context;
}

/// Who was told of its end is told the same of its state.
void tell_foreseen(const Parts& parts, const ClusterState& state, const JobRecord& job,
                   wire::JobSummary& summary) {
  const std::vector<Fence> attempts = parts.attempts->of(job.id, 1);
  if (attempts.empty()) return;
  const auto outcome = foreseen_end(state, job, parts.attempts->find(attempts.back()));
  if (!outcome) return;
  summary.state = "ended";
  summary.outcome = outcome;
  summary.ended_at = posix::wall_clock();
  summary.running = 0;
  (*outcome == Outcome{Exited{0}} ? summary.succeeded : summary.failed) = 1;
}

/// A list of jobs, a piece a turn and as fast as the client takes it: a long one is not held whole.
class ListAnswer : public Answering {
 public:
  ListAnswer(ClientSession& session, OpenQuestion question, Selection selection, bool details)
      : Answering(session, std::move(question)),
        selection_(std::move(selection)),
        details_(details) {}

  void begin() override {
    const ClusterState* state = session().state_for(question());
    if (state == nullptr) return;
    if (!parts().consensus->leads() && selection_.is_ahead_of(*state) && ++looks_ <= most_looks) {
      again_ = parts().loop.after(look_again_after, [this] { begin(); });
      return;
    }
    if (selection_.step(*state)) return parts().loop.post(guarded([this] { begin(); }));
    if (!session().caller().is_peer && details_ && jobs_.size() <= jobs_with_far_notes)
      ask_others();
    is_busy_ = false;
    go_on();
  }

  void go_on() override {
    if (is_busy_ || awaited_ > 0 || session().is_full()) return;
    const ClusterState* state = session().state_for(question());
    if (state == nullptr) return;
    std::vector<JobId> in_detail;
    auto id = jobs_.begin();
    for (std::size_t i = 0; details_ && i < detailed_jobs_an_answer && id != jobs_.end(); ++i, ++id)
      if (const JobRecord* job = state->find_job(*id); job != nullptr && is_told_in_detail(*job))
        in_detail.push_back(*id);
    is_busy_ = true;
    read_descriptions(in_detail, [this](const JobHistory::Descriptions& whole) {
      if (const ClusterState* now = session().state_for(question())) tell_some(*now, whole);
    });
  }

 private:
  /// Variables and folders of somebody else's are nobody's business.
  bool is_told_in_detail(const JobRecord& job) const {
    return details_ && (session().has_every_right() || is_own(job, session().submitter()));
  }

  /// Jobs that are forgotten meanwhile are left out.
  void tell_some(const ClusterState& state, const JobHistory::Descriptions& whole) {
    ListingContext context = context_of(parts(), details_);
    context.notes_of = [this, here = context.notes_of](JobId job) {
      const auto far = notes_.find(job);
      return far == notes_.end() ? here(job) : sum_of(here(job), far->second);
    };
    wire::JobList list;
    const std::size_t most = details_ ? detailed_jobs_an_answer : jobs_an_answer;
    constexpr std::size_t ranges_like_a_job = 2000;
    for (std::size_t taken = 0; !jobs_.empty() && taken < most; ++taken) {
      const JobRecord* job = state.find_job(jobs_.extract(jobs_.begin()).value());
      if (job == nullptr) continue;
      const auto described = whole.find(job->id);
      context.whole = described != whole.end() ? &described->second : nullptr;
      list.jobs.push_back(summarise(state, job->id, context, posix::wall_clock()));
      if (context.whole == nullptr && is_told_in_detail(*job)) list.jobs.back().why = options_lost;
      tell_foreseen(parts(), state, *job, list.jobs.back());
      list.jobs.back().is_own = is_own(*job, session().submitter());
      taken += list.jobs.back().failed_tasks.size() / ranges_like_a_job;
    }
    tell_positions(state, list.jobs);
    list.last = jobs_.empty();
    if (!list.last)
      parts().loop.post(guarded([this] {
        is_busy_ = false;
        go_on();
      }));
    answer(std::move(list));
  }

  /// Of jobs that are looked at closely, and not only here.
  void ask_others() {
    const ClusterState& state = *parts().consensus->state();
    for (const JobId job : jobs_) {
      if (!is_elsewhere(state, job)) continue;
      ++awaited_;
      ask_notes(job, parts().mesh->up(), [this, job](const Notes& notes) {
        for (const auto& [peer, known] : notes) notes_[job] = sum_of(notes_[job], known);
        if (--awaited_ == 0) go_on();
      });
    }
  }

  bool is_elsewhere(const ClusterState& state, JobId id) const {
    const JobRecord* job = state.find_job(id);
    const std::vector<Fence> attempts = parts().attempts->of(id, attempts_looked_at);
    return job != nullptr && job->under_way_count + job->ended_count > 0 &&
           (job->submitter.peer != parts().identity.peer || attempts.empty() ||
            is_spread(*job->description) ||
            std::any_of(attempts.begin(), attempts.end(), [&](const Fence& fence) {
              return parts().attempts->find(fence)->ran_on != PeerId{};
            }));
  }

  Selection selection_;
  std::set<JobId>& jobs_ = selection_.found();  ///< that are not told yet
  bool details_;
  std::map<JobId, wire::JobNotes> notes_;  ///< of other peers
  std::size_t awaited_ = 0;                ///< of so many jobs
  bool is_busy_ = true;                    ///< with the selection, or a piece of the list
  int looks_ = 0;
  posix::Timer again_;
};

std::string part_of(const ConsensusFacts& consensus, PeerId peer) {
  const auto has = [&](const std::vector<PeerId>& peers) {
    return std::find(peers.begin(), peers.end(), peer) != peers.end();
  };
  if (peer == consensus.leader) return "leader";
  if (has(consensus.voters)) return "voter";
  return has(consensus.learners) ? "learner" : "";
}

std::string address_of(const Parts& parts, PeerId peer) {
  if (peer == parts.identity.peer) return parts.mesh->shown_address();
  const auto address = parts.mesh->address_of(peer);
  return address ? net::to_text(*address) : "";
}

}  // namespace

void list_jobs(ClientSession& session, const OpenQuestion& question, wire::ListJobs& asked) {
  const ClusterState* state = session.state_for(question);
  if (state == nullptr) return;
  if (asked.queries.size() > most_queries)
    return session.refuse(question,
                          Error{Code::too_large, "at most " + std::to_string(most_queries) +
                                                     " lists at once: ask for fewer"});
  session.work_on<ListAnswer>(
      question, Selection(*state, std::move(asked.queries), session.submitter()), asked.details);
}

void tell_notes(ClientSession& session, const OpenQuestion& question,
                const wire::AskJobNotes& asked) {
  session.answer(question, notes_here(session.parts(), asked.job, true));
}

void tell_cluster(ClientSession& session, const OpenQuestion& question) {
  const ClusterState* state = session.state_for(question);
  if (state == nullptr) return;
  const Parts& parts = session.parts();
  const ConsensusFacts consensus = parts.consensus->facts();
  wire::ClusterStatus status =
      cluster_status(*state, context_of(parts, false), posix::wall_clock());
  status.cluster = short_name(parts.identity.cluster);
  if (consensus.leader != PeerId{}) status.leader = parts.names.of(consensus.leader);
  status.voters = static_cast<std::uint32_t>(consensus.voters.size());
  status.can_lose = consensus.can_lose;
  status.unprotected = consensus.unprotected;
  for (wire::PeerSummary& peer : status.peers) {
    peer.part = part_of(consensus, peer.id);
    peer.address = address_of(parts, peer.id);
    // Who could write down that it is gone is missing.
    const bool is_linked = peer.id == parts.identity.peer || parts.mesh->is_up(peer.id);
    const bool is_left_behind = peer.part.empty();  // by a takeover
    if ((consensus.leader == PeerId{} || is_left_behind) && !is_linked &&
        !peer.view.unreachable_since)
      peer.state = "unreachable";
  }
  session.answer(question, std::move(status));
}

void tell_explanation(ClientSession& session, const OpenQuestion& question,
                      const wire::AskExplanation& asked) {
  const ClusterState* state = session.state_for(question);
  if (state == nullptr) return;
  if (asked.job) {
    if (session.job_for(question, *asked.job, false) == nullptr) return;
    return session.answer(
        question,
        wire::Explained{explain_job(*state, *asked.job, posix::wall_clock()).explanation});
  }
  if (const Status valid = validate(asked.requirement); !valid.ok())
    return session.refuse(question, valid.error());
  session.answer(question,
                 wire::Explained{explain_new(*state, asked.requirement,
                                             all_have_reported(*session.parts().consensus),
                                             posix::wall_clock())});
}

void tell_health(ClientSession& session, const OpenQuestion& question) {
  const Parts& parts = session.parts();
  const auto fault = parts.consensus->failure();
  const auto keeper = parts.keeper->hello();
  const PeerOffer probed = parts.lender->probed().value_or(PeerOffer());
  wire::Health health;
  health.rows = {keeper_row(GPL_VERSION, keeper ? std::optional(keeper->version) : std::nullopt),
                 log_row(parts.state_folder + "/peer/log", fault ? fault->message : ""),
                 probe::check_disk(parts.state_folder),
                 memory_row(probed, parts.lender->lending())};
  for (wire::HealthRow& row : device_rows(probed)) health.rows.push_back(std::move(row));
  for (wire::HealthRow& row : probe::check_process(probe::current_user(), posix::wall_clock()))
    health.rows.push_back(std::move(row));
  session.answer(question, std::move(health));
}

}  // namespace gpl::peer
