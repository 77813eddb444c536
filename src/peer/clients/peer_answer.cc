// Drains, resumes, reserves and removes peers.
#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "gpl/core/eviction.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "peer/clients/answers.h"

namespace gpl::peer {
namespace {

constexpr Duration look_again = milliseconds(200);
constexpr Duration resume_look = milliseconds(20);
constexpr Duration resumes_within = seconds(2);
constexpr Duration found_silent_within = seconds(20);

/// The peer of this name or id, this one for "", or the question is refused.
std::optional<PeerId> peer_named(const PeersContext& context, ClientSession& session,
                                 const OpenQuestion& question, const std::string& name) {
  const Identity& own = context.local.identity;
  if (name.empty() && !session.came_from_here() && !session.caller().is_peer) {
    session.refuse(
        question,
        Error{Code::invalid,
              "this machine is not a peer. Name the peer that you mean ('gpl peers' lists them)"});
    return std::nullopt;
  }
  if (name.empty()) return own.peer;
  const ClusterState* state = session.state_for(question);
  if (state == nullptr) return std::nullopt;
  std::vector<PeerId> found;
  for (const PeerId peer : state->peers())
    if (state->find_peer(peer)->offer.name == name || hex(peer.value) == name)
      found.push_back(peer);
  if (found.size() == 1) return found.front();
  // Of several the one that is asked is meant.
  if (std::find(found.begin(), found.end(), own.peer) != found.end()) return own.peer;
  if (found.empty() && name == own.name) return own.peer;
  std::string which;
  for (const PeerId peer : found) which += (which.empty() ? "" : " or ") + hex(peer.value);
  session.refuse(
      question, Error{Code::not_found,
                      found.empty() ? "there is no peer '" + name + "'. List peers with 'gpl peers'"
                                    : "several peers are named '" + name +
                                          "'. Select one by its ID: " + which});
  return std::nullopt;
}

/// As peer_named, but the account of a machine with the role worker may name only that machine.
std::optional<PeerId> peer_to(const PeersContext& context, const char* what, ClientSession& session,
                              const OpenQuestion& question, const std::string& name) {
  const std::optional<PeerId> peer = peer_named(context, session, question, name);
  if (!peer || session.has_every_right() || peer == context.local.identity.peer) return peer;
  session.refuse(question,
                 Error{Code::denied, std::string("permission denied: only an administrator can ") +
                                         what + " from another machine"});
  return std::nullopt;
}

const PeerRecord* self_in(const PeersContext& context) {
  const ClusterState* state = context.replicated.state();
  return state != nullptr ? state->find_peer(context.local.identity.peer) : nullptr;
}

/// Drains this machine or one card. If it waits, it ends when no task is left there, and a card is
/// no longer sampled.
class DrainAnswer : public AnsweringWith<PeersContext> {
 public:
  DrainAnswer(ClientSession& session, const OpenQuestion& question, const PeersContext& context,
              wire::DrainPeer request)
      : AnsweringWith(session, question, context), request_(std::move(request)) {}

  void begin() override {
    if (is_draining()) return drain();
    // The deadline of an earlier drain must not apply to this one.
    context().lender.set_deadline(device(), std::nullopt, then([this] { drain(); }));
  }

 private:
  const std::string& device() const { return *request_.device; }

  bool is_draining() const {
    return device().empty() ? context().lender.is_draining()
                            : has_drained_card(context().cards.all(), device());
  }

  LiveCards::Done then(std::function<void()> next) {
    return guarded([this, next = std::move(next)](const Status& saved) {
      saved.ok() ? next() : refuse(saved.error());
    });
  }

  void drain() {
    const LiveCards::Done drained = then([this] {
      if (!*request_.deadline) return list_jobs();
      deadline_ = posix::wall_clock() + **request_.deadline;
      context().lender.set_deadline(device(), DrainDeadline{device(), *deadline_, *request_.by},
                                    then([this] { list_jobs(); }));
    });
    device().empty() ? context().lender.set_draining(true, drained)
                     : context().cards.set_drained(device(), true, drained);
  }

  void list_jobs() {
    constexpr std::size_t max_jobs = 500;
    if (const ClusterState* state = context().replicated.state(); state && *request_.lists_jobs) {
      std::set<JobId> jobs;
      for (const AttemptId id : state->placed_on(context().local.identity.peer))
        if (const PlacedTasks& placed = *state->find_placed(id);
            jobs.size() < max_jobs && !waits_in_slot(placed) &&
            uses_place(placed.granted(), device()))
          jobs.insert(placed.job);
      wire::JobList list{{}, false};
      for (const JobId job : jobs)
        list.jobs.push_back(summarise_here(context().status, *state, job, nullptr));
      answer(std::move(list));
    }
    request_.wait ? look() : answer(wire::Done{});
  }

  /// Without a leader, the ends of the attempts cannot be recorded.
  bool has_stopped_all_alone() const {
    const LocalAttempts& attempts = context().status.attempts;
    const ClusterState* state = context().replicated.state();
    const auto is_there = [&](const Fence& fence) {
      const PlacedTasks* placed = state != nullptr ? state->find_under_way(fence) : nullptr;
      return attempts.find(fence)->ran_on == PeerId{} &&
             (placed == nullptr || uses_place(placed->granted(), device()));
    };
    return deadline_ && *deadline_ <= posix::wall_clock() && attempts.complete() &&
           context().replicated.consensus().leader() == PeerId{} &&
           std::ranges::none_of(attempts.live(), is_there);
  }

  void look() {
    if (!is_draining())
      return refuse(Error{Code::busy, "the drain was interrupted by 'gpl peers resume'"});
    const bool is_free = has_stopped_all_alone() ||
                         (device().empty() ? context().replicated.is_drained()
                                           : context().cards.is_drained_and_free(device()) &&
                                                 !context().gpu_monitor.is_sampling(device()));
    if (!is_free) {
      again_ = context().local.loop.after(look_again, [this] { look(); });
      return;
    }
    // Followers get all output of an array now, because the peer may be stopped next.
    if (device().empty()) context().news.all_changed();
    answer(wire::Done{});
  }

  wire::DrainPeer request_;
  std::optional<Instant> deadline_;
  posix::Timer again_;
};

/// Resumes one card, or the cards of a machine that has been resumed. Waits until the cluster knows
/// that, but only briefly, because there may be no leader.
class ResumeAnswer : public AnsweringWith<PeersContext> {
 public:
  ResumeAnswer(ClientSession& session, const OpenQuestion& question, const PeersContext& context,
               std::string device)
      : AnsweringWith(session, question, context), device_(std::move(device)) {}

  void begin() override {
    const LiveCards::Done done = guarded([this](const Status& saved) {
      if (!saved.ok()) return refuse(saved.error());
      limit_ = context().local.loop.after(resumes_within, [this] { answer(wire::Done{}); });
      look();
    });
    if (!device_.empty()) return context().cards.set_drained(device_, false, done);
    context().lender.set_draining(false, guarded([this, done](const Status& saved) {
                                    saved.ok() ? context().cards.resume_all(done)
                                               : refuse(saved.error());
                                  }));
  }

 private:
  void look() {
    const PeerRecord* self = self_in(context());
    if (self != nullptr && (!device_.empty() || self->offer.closed != draining_word) &&
        !has_drained_card(self->offer.accelerators, device_))
      return answer(wire::Done{});
    again_ = context().local.loop.after(resume_look, [this] { look(); });
  }

  std::string device_;
  posix::Timer again_;
  posix::Timer limit_;
};

/// Until the peer is forgotten, or only waits for its leases. Who asks has seen that it has gone,
/// often before there is a leader again that can say so.
class GiveUpAnswer : public AnsweringWith<PeersContext> {
 public:
  GiveUpAnswer(ClientSession& session, const OpenQuestion& question, const PeersContext& context,
               PeerId peer)
      : AnsweringWith(session, question, context), peer_(peer) {}

  void begin() override {
    limit_ = context().local.loop.after(found_silent_within, [this] { can_wait_ = false; });
    look();
  }

 private:
  void look() {
    const ClusterState* state = session().state_for(question());
    if (state == nullptr) return;
    const PeerRecord* peer = state->find_peer(peer_);
    if (peer == nullptr || (peer->is_given_up && (!can_wait_ || state->has_leases(peer_))))
      return answer(wire::Done{});
    const bool may_be_gone =
        !context().mesh.is_linked(peer_) && peer_ != context().local.identity.peer;
    const ConsensusFacts facts = context().replicated.consensus().facts();
    const bool is_led = facts.leader != PeerId{};
    // No election can succeed without one of at most two voters.
    const bool blocks_election =
        facts.voters.size() <= 2 && may_be_gone && std::ranges::contains(facts.voters, peer_);
    if (!is_led && (!can_wait_ || blocks_election)) return refuse_unled("");
    if (!is_led || peer->is_given_up || (!peer->down_at && may_be_gone && can_wait_)) {
      again_ = context().local.loop.after(look_again, [this] { look(); });
      return;
    }
    again_ = context().local.loop.after(found_silent_within, [this] {
      refuse_unled(". This request may still take effect when a leader is elected");
    });
    context().replicated.propose(
        command::GiveUpPeer{peer_, posix::wall_clock()},
        guarded([this](const Result<Applied>& applied) { told(applied); }));
  }

  void refuse_unled(const std::string& more) {
    refuse(Error{Code::busy,
                 "cannot remove a peer while the cluster has no leader. Start more of the voters. "
                 "If they are permanently lost, run 'gpl peers recover' on a remaining server" +
                     more});
  }

  void told(const Result<Applied>& applied) {
    if (!applied.ok()) return answer(wire::Again{});
    const std::optional<Error>& refused = applied.value().refused;
    refused && refused->code == Code::busy ? refuse(*refused) : look();
  }

  PeerId peer_;
  bool can_wait_ = true;
  posix::Timer again_;
  posix::Timer limit_;
};

}  // namespace

void drain_peer(const PeersContext& context, ClientSession& session, const OpenQuestion& question,
                wire::DrainPeer& asked) {
  const auto peer = peer_to(context, "drain a peer", session, question, asked.peer);
  if (!peer) return;
  if (const std::optional<Duration>& deadline = *asked.deadline;
      deadline && (*deadline < Duration{} || *deadline > longest_duration))
    return session.refuse(question, Error{Code::invalid, "--deadline is out of range"});
  if (!session.caller().is_peer) asked.by = name_in_audit_trail(context.local, session);
  asked.by->resize(std::min(asked.by->size(), JobAction::max_text_bytes));
  asked.peer.clear();
  if (*peer != context.local.identity.peer) return session.hand_on(question, *peer, asked);
  session.work_on<DrainAnswer>(question, context, asked);
}

void change_rules(const PeersContext& context, ClientSession& session, const OpenQuestion& question,
                  const wire::ChangeRules& asked) {
  const auto peer = peer_named(context, session, question, asked.peer);
  if (!peer) return;
  command::ChangeRules change{*peer, asked.removed, asked.added, posix::wall_clock()};
  if (change.removed.size() > AccessRule::max_of_peer)
    return session.refuse(question, Error{Code::too_large, "too many reservations are named"});
  if (change.added) {
    change.added->from = std::max(change.added->from, change.at);
    change.added->by = name_in_audit_trail(context.local, session);
    if (const Status valid = validate(*change.added); !valid.ok())
      return session.refuse(question, valid.error());
  }
  propose_setting(context.settings, session, question, std::move(change));
}

void resume_peer(const PeersContext& context, ClientSession& session, const OpenQuestion& question,
                 wire::ResumePeer& asked) {
  const auto peer = peer_to(context, "resume a peer", session, question, asked.peer);
  if (!peer) return;
  if (*peer != context.local.identity.peer)
    return session.hand_on(question, *peer, wire::ResumePeer{"", asked.device});
  session.work_on<ResumeAnswer>(question, context, *asked.device);
}

void forget_peer(const PeersContext& context, ClientSession& session, const OpenQuestion& question,
                 wire::ForgetPeer& asked) {
  if (const auto peer = peer_to(context, "remove a peer", session, question, asked.peer))
    session.work_on<GiveUpAnswer>(question, context, *peer);
}

/// Who is asked goes on alone: that is for somebody at this machine to say.
void recover_cluster(const PeersContext& context, ClientSession& session,
                     const OpenQuestion& question) {
  if (!session.has_every_right() || !session.came_from_here())
    return session.refuse(question,
                          Error{Code::denied,
                                "permission denied: run 'gpl peers recover' on the machine that "
                                "should take over, as the user who runs its worker"});
  const Status recovered = context.recover();
  recovered.ok() ? session.answer(question, wire::Done{})
                 : session.refuse(question, recovered.error());
}

}  // namespace gpl::peer
