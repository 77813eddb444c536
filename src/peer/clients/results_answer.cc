// What jobs made: here, and on the peers that ran them.
#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "peer/clients/answers.h"

namespace gpl::peer {
namespace {

constexpr Duration patience = seconds(5);  // with a peer that is just being started again
constexpr Duration patience_of_attached = seconds(60);
constexpr Duration ask_again_after = milliseconds(500);

/// Once the job has ended: first what is here, then what others have that ran it.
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
};

void ResultsAnswer::look() {
  const ClusterState* state = parts().consensus->state();
  if (!looks_ || state == nullptr || !parts().attempts->complete()) return;
  if (!has_ended_for_us(*state) || !all_collected()) return;
  looks_ = false;
  give_up_at_ = parts().loop.now() + (asked_.attached ? patience_of_attached : patience);
  take_here();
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
  const std::vector<Fence> known = parts().attempts->of(asked_.job);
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
  for (const wire::ResultFile& file : files) {
    const std::pair place(file.task, file.path);
    const auto known = newest_.find(place);
    if (known != newest_.end() && file.attempt < known->second.attempt) continue;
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
  // Of a gang that has ended well, one node's are not taken for all.
  if (const JobRecord* job = state != nullptr ? state->find_job(asked_.job) : nullptr;
      job != nullptr && job->gang && job->failed_count == 0)
    for (const PeerId peer : state->peers())
      if (peer != parts().identity.peer &&
          std::count(job->gang->peers.begin(), job->gang->peers.end(), parts().names.of(peer)) > 0)
        workers_.insert(peer);
  const bool is_known = !workers_.empty() || !parts().attempts->of(asked_.job).empty();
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
  if (failed_) return refuse(*failed_);
  wire::Results results;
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

void read_here(ClientSession& session, const OpenQuestion& question, const wire::FetchFile& asked) {
  session.parts().results->read(
      asked.job, asked.task, asked.path, asked.offset, asked.size_bytes,
      session.guarded([&session, question](Result<wire::FilePiece> piece) {
        if (!piece.ok()) return session.refuse(question, piece.error());
        session.answer(question, std::move(piece).value());
      }));
}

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

}  // namespace

void tell_results(ClientSession& session, const OpenQuestion& question, wire::AskResults& asked) {
  if (session.may_change(question, asked.job)) session.work_on<ResultsAnswer>(question, asked);
}

/// Of a file that this session has not told of: whoever has it.
void fetch_file(ClientSession& session, const OpenQuestion& question, wire::FetchFile& asked) {
  if (!session.may_change(question, asked.job)) return;
  if (const auto peer = far_file(session, asked.job, asked.task, asked.path))
    return session.hand_on(question, *peer, std::move(asked));
  Parts& parts = session.parts();
  if (session.caller().is_peer || parts.mesh->up().empty() ||
      parts.results->newest_with(asked.job, asked.task, asked.path))
    return read_here(session, question, asked);
  parts.far->ask_in_turn<wire::FilePiece>(
      parts.mesh->up(), asked,
      session.guarded([&session, question, asked](PeerId peer, Result<wire::FilePiece> piece) {
        if (!piece.ok()) return read_here(session, question, asked);
        session.far_files[asked.job][{asked.task, asked.path}] = peer;
        session.answer(question, std::move(piece).value());
      }));
}

void forget_files(ClientSession& session, const OpenQuestion& question, wire::ForgetFiles& asked) {
  if (session.may_change(question, asked.job))
    session.work_on<ForgetAnswer>(question, std::move(asked));
}

}  // namespace gpl::peer
