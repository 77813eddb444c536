// What jobs made: here, and on the peers that ran them.
#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "peer/clients/answers.h"
#include "peer/output/loose_files.h"

namespace gpl::peer {
namespace {

constexpr Duration patience = seconds(5);  // with a peer that is just being started again
constexpr Duration patience_of_attached = seconds(60);
constexpr Duration ask_again_after = milliseconds(500);

/// Once the job has ended, unless it is asked at once: first what is here, then what others have
/// that ran it.
class ResultsAnswer : public Answering {
 public:
  ResultsAnswer(ClientSession& session, OpenQuestion question, wire::AskResults asked)
      : Answering(session, std::move(question)), asked_(asked) {
    news_ = parts().news->subscribe(asked_.job, [this] { look(); });
  }
  ~ResultsAnswer() override {
    for (const auto& [peer, from] : awaited_) parts().far->forget(from.question);
  }

  void begin() override {
    parts().loop.at_end_of_turn(guarded([this] { look(); }));
  }

 private:
  /// Of one peer, as long as it has not told.
  struct From {
    FarSessions::Number question = 0;
    posix::Timer again;
  };

  void look();
  bool has_ended_for_us(const ClusterState& state) const;
  bool all_collected();
  void take_here();
  void look_elsewhere();
  bool takes_a_part() const;
  void find_workers();
  void found(const Notes& notes);
  void gather();
  void ask(PeerId peer);
  void told(PeerId peer, const Result<wire::Answer>& said);
  void keep(std::optional<PeerId> from, const std::vector<wire::ResultFile>& files,
            std::optional<Instant> until);
  void gathered();
  bool is_patient() const { return parts().loop.now() < *give_up_at_; }

  wire::AskResults asked_;
  JobNews::Subscription news_;
  bool looks_ = true;                 ///< until all that is here is known
  std::set<PeerId> workers_;          ///< other ones that ran it
  std::optional<Moment> give_up_at_;  ///< from when on others are asked
  posix::Timer search_again_;
  std::map<PeerId, From> awaited_;
  std::map<std::pair<TaskId, std::string>, wire::ResultFile> newest_;
  std::optional<Instant> kept_until_;
  std::optional<Error> failed_;
  std::optional<Moment> not_collected_since_;
  bool was_refused_ = false;  ///< by a peer that is there
};

void ResultsAnswer::look() {
  const ClusterState* state = parts().consensus->state();
  if (!looks_ || state == nullptr || !parts().attempts->complete()) return;
  if (has_ended_for_us(*state) ? !all_collected() : !asked_.so_far) return;
  looks_ = false;
  give_up_at_ = parts().loop.now() + (asked_.attached ? patience_of_attached : patience);
  list_loose_files(parts(), asked_.job, ticket(), [this](const auto& files) {
    if (!files.ok()) return refuse(files.error());
    keep(std::nullopt, files.value(), std::nullopt);
    take_here();
    look_elsewhere();
  });
}

/// A checkpoint is there for when the machine that ran the job is not. Tasks of an array stand each
/// for itself.
bool ResultsAnswer::takes_a_part() const {
  const JobRecord* job = parts().known_job(asked_.job);
  return !was_refused_ && job != nullptr &&
         (!job->workers.empty() || (asked_.so_far && !job->checkpoints.empty()));
}

void ResultsAnswer::look_elsewhere() {
  const ClusterState* state = session().state_for(question());
  if (state == nullptr) return;
  const std::vector<Fence> attempts = parts().attempts->of(asked_.job);
  for (const Fence& fence : attempts) {
    const LocalAttempt& attempt = *parts().attempts->find(fence);
    const PeerRecord* peer = state->find_peer(attempt.ran_on);
    // One that has left the cluster has taken them along. One that is out of reach is not waited
    // for where its task was run again.
    const bool was_replaced = parts().attempts->next_of(asked_.job, attempt.task, fence) != nullptr;
    if (peer != nullptr && !(peer->down_at && was_replaced)) workers_.insert(attempt.ran_on);
  }
  const JobRecord* job = state->find_job(asked_.job);
  if (job != nullptr)
    for (const command::Checkpoint& saved : job->checkpoints)
      for (const PeerId holder : saved.holders)
        if (parts().mesh->is_up(holder)) workers_.insert(holder);
  // What tasks of an array make is with whoever ran them, and no copy of their output says so.
  const bool is_home = job != nullptr && job->submitter.peer == parts().identity.peer &&
                       !is_spread(*job->description);
  if (session().caller().is_peer || (is_home && !attempts.empty())) return gather();
  find_workers();
}

/// Or it is foreseen that it has: who was told so asks at once.
bool ResultsAnswer::has_ended_for_us(const ClusterState& state) const {
  if (has_ended(&state, asked_.job)) return true;
  const JobRecord* job = state.find_job(asked_.job);
  const std::vector<Fence> known = parts().attempts->of(asked_.job, 1);
  const LocalAttempt* last = known.empty() ? nullptr : parts().attempts->find(known.back());
  return job != nullptr && foreseen_end(state, *job, last);
}

/// What each of its attempts here made has been put away; else the question waits, or is refused.
bool ResultsAnswer::all_collected() {
  for (const Fence& fence : parts().attempts->of(asked_.job)) {
    const LocalAttempt& attempt = *parts().attempts->find(fence);
    if (attempt.collected) continue;
    if (!attempt.not_collected) return false;
    // It is tried again: a disk that was full may have room by then.
    const Moment now = parts().loop.now();
    if (!not_collected_since_) not_collected_since_ = now;
    if (now - *not_collected_since_ >= (asked_.attached ? patience_of_attached : patience))
      refuse(Error{Code::io, "what it made is kept, but cannot be told yet: " +
                                 attempt.not_collected->message});
    return false;
  }
  return true;
}

void ResultsAnswer::take_here() {
  for (const KeptResults& kept : parts().results->find(asked_.job, asked_.task))
    keep(std::nullopt, kept.files, kept.kept_until);
}

/// `from`: another peer. Each attempt at a task may have made a file: the last one's counts,
/// whoever answers first.
void ResultsAnswer::keep(std::optional<PeerId> from, const std::vector<wire::ResultFile>& files,
                         std::optional<Instant> until) {
  auto& far_files = session().far_files[asked_.job];
  const JobRecord* job = parts().known_job(asked_.job);
  for (const wire::ResultFile& file : files) {
    // A checkpoint says all about its folder as of its try: what earlier ones had there is gone.
    const command::Checkpoint* saved =
        job != nullptr && !job->gang ? job->checkpoint_of(file.task) : nullptr;
    if (saved != nullptr && file.attempt < saved->attempt &&
        job->description->checkpoint->covers(file.path))
      continue;
    const std::pair place(file.task, file.path);
    const auto known = newest_.find(place);
    if (known != newest_.end() && std::tie(file.attempt, file.mtime_ns) <=
                                      std::tie(known->second.attempt, known->second.mtime_ns))
      continue;
    newest_[place] = file;
    if (from)
      far_files[place] = *from;
    else
      far_files.erase(place);
  }
  if (until && (!kept_until_ || *until < *kept_until_)) kept_until_ = until;
}

/// Who ran it is not in the state, and a copy of its output that would say so may be elsewhere.
void ResultsAnswer::find_workers() {
  ask_notes(asked_.job, parts().mesh->up(), [this](const Notes& notes) { found(notes); });
}

/// Of one that cannot be reached nobody knows: it may be back in a moment.
void ResultsAnswer::found(const Notes& notes) {
  for (const auto& [peer, known] : notes)
    if (known.ran) workers_.insert(peer);
  const ClusterState* state = parts().consensus->state();
  for (const PeerId peer : session().silent_workers(asked_.job, notes)) {
    if (state->find_peer(peer) != nullptr)
      workers_.insert(peer);
    else
      failed_ = Error{Code::not_found, "what it made on " + parts().names.of(peer) +
                                           " has left the cluster with that peer"};
  }
  // Of a gang that has ended well, one node's are not taken for all.
  if (const JobRecord* job = state != nullptr ? state->find_job(asked_.job) : nullptr;
      job != nullptr && job->gang && job->failed_count == 0)
    for (const PeerId peer : state->peers())
      if (peer != parts().identity.peer &&
          std::count(job->gang->peers.begin(), job->gang->peers.end(), parts().names.of(peer)) > 0)
        workers_.insert(peer);
  const bool is_known = !workers_.empty() || !parts().attempts->of(asked_.job, 1).empty();
  const std::string away = is_known ? "" : session().who_may_have_run(asked_.job, notes);
  if (away.empty()) return gather();
  if (!is_patient())
    return refuse(
        Error{Code::not_found, "what it made is with " + away + ", which cannot be reached now"});
  search_again_ = parts().loop.after(ask_again_after, [this] { find_workers(); });
}

void ResultsAnswer::gather() {
  if (session().caller().is_peer) workers_.clear();
  for (const PeerId peer : workers_) awaited_[peer];
  for (const PeerId peer : workers_) ask(peer);
  gathered();
}

void ResultsAnswer::ask(PeerId peer) {
  awaited_.at(peer).question = parts().far->ask(
      peer, asked_, [this, peer](const Result<wire::Answer>& said) { told(peer, said); });
}

/// A peer that is just being restarted is asked again; one that stays away is told of.
void ResultsAnswer::told(PeerId peer, const Result<wire::Answer>& said) {
  From& from = awaited_.at(peer);
  if (!said.ok() && is_patient()) {
    from.again = parts().loop.after(ask_again_after, [this, peer] { ask(peer); });
    return;
  }
  awaited_.erase(peer);
  const auto* results = said.ok() ? std::get_if<wire::Results>(&said.value()) : nullptr;
  const auto* refused = said.ok() ? std::get_if<wire::Refused>(&said.value()) : nullptr;
  if (refused != nullptr) was_refused_ = true;
  if (results != nullptr) {
    keep(peer, results->files, results->kept_until);
  } else {
    failed_ =
        Error{Code::not_found, "what it made on " + parts().names.of(peer) + " cannot be told: " +
                                   (refused != nullptr ? refused->message
                                    : said.ok()        ? "it gave no answer"
                                                       : said.error().message)};
  }
  gathered();
}

void ResultsAnswer::gathered() {
  if (!awaited_.empty()) return;
  if (asked_.task)
    std::erase_if(newest_, [&](const auto& each) { return each.first.first != *asked_.task; });
  if (failed_ && (newest_.empty() || !takes_a_part())) return refuse(*failed_);
  wire::Results results;
  const JobRecord* job = parts().known_job(asked_.job);
  // Of one task that was tried once, no other peer has anything.
  if (failed_ && job->workers.empty())
    results.lacking = failed_->message + "; its checkpoint is here";
  else if (failed_ && (!asked_.task || job->description->checkpoint ||
                       parts().known_state()->try_of(job->id, *asked_.task) > 1))
    results.lacking = failed_->message;
  results.kept_until = kept_until_;
  for (auto& [place, file] : newest_) results.files.push_back(std::move(file));
  answer(std::move(results));
}

std::optional<PeerId> far_file(const ClientSession& session, JobId job, TaskId task,
                               const std::string& path) {
  const auto files = session.far_files.find(job);
  if (files == session.far_files.end()) return std::nullopt;
  const auto at = files->second.find({task, path});
  return at == files->second.end() ? std::nullopt : std::optional(at->second);
}

/// Of a file that is not here, and that this session has not told of: whoever has it.
class FileAnswer : public Answering {
 public:
  FileAnswer(ClientSession& session, OpenQuestion question, wire::FetchFile asked)
      : Answering(session, std::move(question)), asked_(std::move(asked)) {
    asked_.size_bytes = std::min(asked_.size_bytes, wire::piece_limit_bytes);
  }
  ~FileAnswer() override { parts().far->forget(asked_there_); }

  void begin() override {
    if (const auto peer = far_file(session(), asked_.job, asked_.task, asked_.path))
      return ask(*peer);
    read_job_file(parts(), asked_, ticket(), [this](Result<wire::FilePiece> piece) {
      if (piece.ok()) return answer(std::move(piece).value());
      if (session().caller().is_peer || piece.error().code != Code::not_found ||
          parts().results->newest_with(asked_.job, asked_.task, asked_.path))
        return refuse(piece.error());
      ask_others(piece.error());
    });
  }

 private:
  void ask(PeerId peer) {
    asked_there_ = parts().far->ask(peer, asked_, [this, peer](Result<wire::Answer> said) {
      if (!said.ok())
        return wait_or_refuse(
            {Code::io, "peer " + parts().names.of(peer) + ": " + said.error().message});
      session().files_given_up_at.reset();
      answer(std::move(said).value());
    });
  }

  void wait_or_refuse(const Error& why) {
    std::optional<Moment>& until = session().files_given_up_at;
    if (!until) until = parts().loop.now() + patience_of_attached;
    if (parts().loop.now() >= *until) return refuse(why);
    again_ = parts().loop.after(ask_again_after, [this] { begin(); });
  }

  /// A client that has come back knows of files from its earlier connection.
  bool may_be_with_an_unlinked_peer() const {
    if (session().far_files.contains(asked_.job)) return false;
    return std::ranges::any_of(parts().attempts->of(asked_.job), [this](const Fence& fence) {
      const PeerId worker = parts().attempts->find(fence)->ran_on;
      return worker != PeerId{} && !parts().mesh->is_up(worker);
    });
  }

  void ask_others(const Error& why_not_here) {
    parts().far->ask_in_turn<wire::FilePiece>(
        parts().mesh->up(), asked_,
        guarded([this, why_not_here, may_come = may_be_with_an_unlinked_peer()](
                    PeerId peer, Result<wire::FilePiece> piece) {
          if (!piece.ok()) return may_come ? wait_or_refuse(why_not_here) : refuse(why_not_here);
          session().far_files[asked_.job][{asked_.task, asked_.path}] = peer;
          answer(std::move(piece).value());
        }));
  }

  wire::FetchFile asked_;
  FarSessions::Number asked_there_ = 0;
  posix::Timer again_;
};

/// Each peer is told of what it has; this one of the rest.
class ForgetAnswer : public Answering {
 public:
  ForgetAnswer(ClientSession& session, OpenQuestion question, wire::ForgetFiles asked)
      : Answering(session, std::move(question)), asked_(std::move(asked)) {}

  void begin() override {
    std::map<PeerId, std::vector<std::string>> of_peers;
    for (std::string& path : asked_.paths)
      of_peers[far_file(session(), asked_.job, asked_.task, path).value_or(PeerId{})].push_back(
          std::move(path));
    awaited_ = of_peers.size();
    if (awaited_ == 0) return answer(wire::Done{});
    for (auto& [peer, paths] : of_peers) {
      if (peer == PeerId{}) {
        parts().results->forget(asked_.job, asked_.task, paths,
                                guarded([this](const Status& status) { done(status); }));
      } else {
        // It is to be done, whether the client stays or not.
        static_cast<void>(parts().far->ask(
            peer, wire::ForgetFiles{asked_.job, asked_.task, std::move(paths)},
            guarded([this, at = peer](const Result<wire::Answer>& said) { told(at, said); })));
      }
    }
  }

 private:
  void told(PeerId peer, const Result<wire::Answer>& said) {
    const auto* refused = said.ok() ? std::get_if<wire::Refused>(&said.value()) : nullptr;
    if (refused != nullptr)
      return done(Error{Code::io, "peer " + parts().names.of(peer) + ": " + refused->message});
    done(said.ok() ? success() : Status(said.error()));
  }
  void done(const Status& status) {
    if (!status.ok()) failed_ = status.error();
    if (--awaited_ > 0) return;
    failed_ ? refuse(*failed_) : answer(wire::Done{});
  }

  wire::ForgetFiles asked_;
  std::size_t awaited_ = 0;
  std::optional<Error> failed_;
};

/// Here, and then on all others.
class ForgetJobAnswer : public Answering {
 public:
  ForgetJobAnswer(ClientSession& session, OpenQuestion question, wire::ForgetJob asked)
      : Answering(session, std::move(question)), asked_(asked) {}

  void begin() override {
    std::vector<Fence> unsorted;
    if (!parts().attempts->complete() || !parts().trees->is_restored())
      return answer(wire::Again{});
    for (const Fence& fence : parts().attempts->of(asked_.job))
      if (const LocalAttempt& attempt = *parts().attempts->find(fence);
          attempt.outcome && attempt.ran_on == PeerId{} && !attempt.collected) {
        if (!attempt.not_collected) return answer(wire::Again{});
        unsorted.push_back(fence);
      }
    parts().results->forget_all(asked_.job, std::move(unsorted),
                                guarded([this](const Status& gone) {
                                  gone.ok() ? free_the_rest() : refuse(gone.error());
                                }));
  }

 private:
  void free_the_rest() {
    std::vector<ContentId> trees;
    if (const JobRecord* job = parts().known_job(asked_.job)) {
      if (asked_.everything) trees = trees_of(*job->description);
      for (const command::Checkpoint& saved : job->checkpoints) trees.push_back(saved.tree);
    }
    if (asked_.everything)
      for (const Fence& fence : parts().attempts->of(asked_.job)) parts().ended->discard(fence);
    parts().trees->free(asked_.job, std::move(trees), guarded([this] {
                          session().caller().is_peer ? answer(wire::Done{}) : ask_others();
                        }));
  }

  void ask_others() {
    const ClusterState* state = session().state_for(question());
    if (state == nullptr) return;
    std::vector<PeerId> others = state->peers();
    std::erase(others, parts().identity.peer);
    ask_each(parts().mesh->up(), asked_, patience_of_attached, [this, others](const Said& said) {
      for (const PeerId peer : others) {
        const auto its = said.find(peer);
        if (its == said.end() && parts().mesh->is_up(peer)) return answer(wire::Again{});
        if (its != said.end() && !std::holds_alternative<wire::Done>(its->second))
          return answer(its->second);
        if (its == said.end() && may_keep_some(peer))
          return refuse(Error{
              Code::not_found,
              parts().names.of(peer) + " cannot be reached now, and keeps what it has of it"});
      }
      answer(wire::Done{});
    });
  }

  bool may_keep_some(PeerId peer) const {
    const JobRecord* job = parts().known_job(asked_.job);
    return job != nullptr && (is_spread(*job->description) || !job->checkpoints.empty() ||
                              parts().known_state()->try_of(job->id, {}) > 1 ||
                              job->ran_on == parts().names.of(peer));
  }

  wire::ForgetJob asked_;
};

}  // namespace

void tell_results(ClientSession& session, const OpenQuestion& question, wire::AskResults& asked) {
  if (session.may_change(question, asked.job)) session.work_on<ResultsAnswer>(question, asked);
}

void tell_kept_jobs(ClientSession& session, const OpenQuestion& question,
                    wire::AskKeptJobs& asked) {
  std::erase_if(asked.jobs, [&](JobId job) { return !session.parts().results->has_any(job); });
  session.answer(question, wire::KeptJobs{std::move(asked.jobs)});
}

void fetch_file(ClientSession& session, const OpenQuestion& question, wire::FetchFile& asked) {
  if (!session.may_change(question, asked.job)) return;
  session.work_on<FileAnswer>(question, std::move(asked));
}

void forget_job(ClientSession& session, const OpenQuestion& question,
                const wire::ForgetJob& asked) {
  const JobRecord* job = session.job_for(question, asked.job, true);
  if (job == nullptr) return;
  if (job->has_ended()) return session.work_on<ForgetJobAnswer>(question, asked);
  // Its client may have been told of its end before the log was.
  const std::vector<Fence> here = session.parts().attempts->of(asked.job, 1);
  if (session.caller().is_peer ||
      (!here.empty() && foreseen_end(*session.parts().consensus->state(), *job,
                                     session.parts().attempts->find(here.back()))))
    return session.answer(question, wire::Again{});
  session.refuse(question, Error{Code::unsupported, "it has not ended: gpl cancel --wait ends it"});
}

void forget_files(ClientSession& session, const OpenQuestion& question, wire::ForgetFiles& asked) {
  if (session.may_change(question, asked.job))
    session.work_on<ForgetAnswer>(question, std::move(asked));
}

}  // namespace gpl::peer
