// The output of an array's or a gang's tasks, which is with the peers that ran them.
#include <algorithm>
#include <deque>
#include <map>
#include <utility>

#include "peer/clients/answers.h"
#include "peer/output/array_follower.h"
#include "peer/output/follower.h"

namespace gpl::peer {
namespace {

constexpr Duration ask_peer_again_after = milliseconds(200);
/// After that what is with a peer that cannot be reached is called missing.
constexpr Duration looker_waits_for_peer = seconds(5);
constexpr Duration follower_waits_for_peer = seconds(60);

/// Of a gang that has ended: that this peer's output is cut short is no news.
bool has_given_up(const ClusterState& state, const JobRecord& job, const std::string& peer) {
  return std::holds_alternative<Lost>(end_of(state, job.id).outcome) ||
         std::count(job.gang->peers.begin(), job.gang->peers.end(), peer) == 0;
}

/// Hands on what all of them tell as it comes, this peer among them. Another peer that asks is told
/// what is here.
class FollowArrayAnswer : public Answering {
 public:
  FollowArrayAnswer(ClientSession& session, OpenQuestion question, wire::Follow asked)
      : Answering(session, std::move(question)), asked_(std::move(asked)) {}
  ~FollowArrayAnswer() override {
    for (const auto& [peer, source] : sources_) parts().far->forget(source.question);
    // An attached client has all of it now.
    if (!here_ || !here_->has_told_the_end() || !asked_.attached) return;
    here_.reset();
    parts().ended->delivered(parts().attempts->of(asked_.job));
  }

  void begin() override {
    here_ = std::make_unique<ArrayFollower>(
        parts(), asked_, session().caller().is_peer,
        [this](wire::Answer told) { take(PeerId{}, std::move(told)); });
    here_->start();
    if (session().caller().is_peer) return;
    news_ = parts().news->subscribe(asked_.job, [this] { look(); });
    look();
  }
  void taken(std::uint64_t bytes) override;

 private:
  /// Another peer.
  struct Source {
    FarSessions::Number question = 0;
    bool is_over = false;
    bool was_drained = false;  ///< it has told all before the job's end, and may yet resume
    std::optional<Moment> away_since;
    posix::Timer again;
  };
  /// What is on its way to the client, in order.
  struct Piece {
    PeerId from;  ///< 0: from here
    std::uint64_t bytes = 0;
  };

  bool is_unasked(PeerId peer) const {
    return !sources_.contains(peer) || sources_.at(peer).was_drained;
  }
  bool has_ended_here() const {
    return !asked_.live || have_ended(parts().consensus->state(), asked_.job, asked_.tasks);
  }
  void look();
  void ask(PeerId peer);
  void told(PeerId peer, Result<wire::Answer> said);
  void take(PeerId from, wire::Answer told);
  void search();
  void conclude();
  /// Then those who are away have run others.
  bool has_its_one_task() const {
    const JobRecord* job = parts().known_job(asked_.job);
    return was_given_some_ && job != nullptr && !job->gang && asked_.tasks &&
           asked_.tasks->count() == 1 &&
           parts().known_state()->try_of(job->id, asked_.tasks->first) == 1;
  }

  wire::Follow asked_;  ///< with the positions after what others have told
  std::unique_ptr<ArrayFollower> here_;
  JobNews::Subscription news_;
  std::map<PeerId, Source> sources_;
  std::deque<Piece> on_the_way_;
  bool is_over_here_ = false;
  bool searches_ = false;
  bool was_given_some_ = false;
  std::string away_;  ///< who has some of it, and does not answer
};

/// Whoever runs tasks of it now is asked at once, for what they write as they write it.
void FollowArrayAnswer::look() {
  if (const ClusterState* state = parts().consensus->state())
    for (const AttemptId id : state->placed_of(asked_.job)) {
      const PlacedTasks& placed = *state->find_placed(id);
      const bool has_wanted = !asked_.tasks || (placed.tasks.front().first <= asked_.tasks->last &&
                                                asked_.tasks->first <= placed.tasks.back().last);
      if (has_wanted && placed.peer != parts().identity.peer && is_unasked(placed.peer))
        ask(placed.peer);
    }
  conclude();
}

void FollowArrayAnswer::ask(PeerId peer) {
  Source& source = sources_[peer];
  source.is_over = source.was_drained = false;
  source.question = parts().far->ask(
      peer, asked_, [this, peer](Result<wire::Answer> said) { told(peer, std::move(said)); });
}

void FollowArrayAnswer::told(PeerId peer, Result<wire::Answer> said) {
  Source& source = sources_.at(peer);
  if (said.ok()) {
    source.away_since.reset();
    return take(peer, std::move(said).value());
  }
  const Moment now = parts().loop.now();
  const ClusterState* state = parts().consensus->state();
  const JobRecord* job = state != nullptr ? state->find_job(asked_.job) : nullptr;
  if (job != nullptr && job->gang && asked_.live) {
    source.is_over = job->has_ended() && has_given_up(*state, *job, parts().names.of(peer));
    if (source.is_over) return conclude();
    if (!job->has_ended()) source.away_since.reset();
  }
  if (!source.away_since) source.away_since = now;
  const bool has_left = state != nullptr && state->find_peer(peer) == nullptr;
  if (!has_left &&
      now - *source.away_since < (asked_.live ? follower_waits_for_peer : looker_waits_for_peer)) {
    source.again = parts().loop.after(ask_peer_again_after, [this, peer] { ask(peer); });
    return;
  }
  source.is_over = true;
  away_ += (away_.empty() ? "" : " and ") + parts().names.of(peer);
  conclude();
}

void FollowArrayAnswer::take(PeerId from, wire::Answer told) {
  if (const auto* output = std::get_if<wire::Output>(&told)) {
    on_the_way_.push_back({from, output->data.size()});
    was_given_some_ = true;
    if (from != PeerId{}) note_given(asked_, *output);
    return answer(std::move(told));
  }
  if (session().caller().is_peer) return answer(std::move(told));
  if (from == PeerId{}) {
    is_over_here_ = true;
  } else {
    sources_.at(from).is_over = true;
    sources_.at(from).was_drained = std::holds_alternative<wire::Done>(told) && !has_ended_here();
  }
  conclude();
}

/// Tasks may have come and gone on a peer between two looks, or before the first.
void FollowArrayAnswer::search() {
  searches_ = true;
  ask_notes(asked_.job, parts().mesh->up(), [this](const Notes& notes) {
    searches_ = false;
    std::vector<PeerId> found;
    for (const auto& [peer, known] : notes)
      if (known.has_output && is_unasked(peer)) found.push_back(peer);
    std::vector<std::string> gone;
    for (const PeerId peer : session().silent_workers(asked_.job, notes)) {
      if (sources_.contains(peer) || has_its_one_task()) continue;
      if (parts().known_state()->find_peer(peer) != nullptr)
        found.push_back(peer);
      else
        gone.push_back(parts().names.of(peer));
    }
    for (const PeerId peer : found) ask(peer);
    if (!found.empty()) return;
    if (!away_.empty() && !has_its_one_task())
      return refuse(Error{Code::not_found, "the rest of the output of " + name_of_job(asked_.job) +
                                               " is with " + away_ +
                                               ", which cannot be reached now"});
    if (!gone.empty())
      return refuse(Error{Code::not_found, "what tasks of " + name_of_job(asked_.job) +
                                               " wrote on " + in_words(gone) +
                                               " has left the cluster with it"});
    const ClusterState* state = parts().consensus->state();
    if (!asked_.live || state == nullptr) return answer(wire::Done{});
    answer(end_of(*state, asked_.job, asked_.tasks));
  });
}

void FollowArrayAnswer::conclude() {
  const bool are_over = std::all_of(sources_.begin(), sources_.end(),
                                    [](const auto& entry) { return entry.second.is_over; });
  if (is_over_here_ && are_over && has_ended_here() && !searches_) search();
}

void FollowArrayAnswer::taken(std::uint64_t bytes) {
  std::map<PeerId, std::uint64_t> taken;
  while (bytes > 0 && !on_the_way_.empty()) {
    Piece& piece = on_the_way_.front();
    const std::uint64_t some = std::min(bytes, piece.bytes);
    taken[piece.from] += some;
    bytes -= some;
    piece.bytes -= some;
    if (piece.bytes == 0) on_the_way_.pop_front();
  }
  for (const auto& [peer, some] : taken) {
    if (peer == PeerId{})
      here_->taken(some);
    else
      parts().far->say(sources_.at(peer).question, wire::Taken{0, some});
  }
}

}  // namespace

void follow_array(ClientSession& session, const OpenQuestion& question, wire::Follow asked) {
  session.work_on<FollowArrayAnswer>(question, std::move(asked));
}

}  // namespace gpl::peer
