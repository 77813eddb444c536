#include "raft/state.h"

#include <cassert>
#include <functional>

namespace gpl::raft {
namespace {

bool is_well_formed(const State& state, const Append& append) {
  if (append.previous_index >= plausible_limit || append.previous_term > state.hard.term) {
    return false;
  }
  Index index = append.previous_index;
  Term term = append.previous_term;
  for (const Entry& entry : append.entries) {
    if (entry.index != ++index || entry.term < term || entry.term > state.hard.term) return false;
    if (entry.data.size() > entry_limit_bytes || !is_readable(entry)) return false;
    term = entry.term;
  }
  return true;
}

/// Known here under another term.
bool differs(const State& state, Index index, Term term) {
  const std::optional<Term> known = state.log.term_at(index);
  return known && *known != term;
}

bool contradicts_committed(const State& state, const Append& append) {
  if (append.previous_index > state.commit) return false;
  if (differs(state, append.previous_index, append.previous_term)) return true;
  for (const Entry& entry : append.entries) {
    if (entry.index > state.commit) return false;
    if (differs(state, entry.index, entry.term)) return true;
  }
  return false;
}

void refuse(State& state, NodeId from, const Append& append) {
  const Index hint =
      std::max(state.commit, state.log.last_not_above(append.previous_index, append.previous_term));
  AppendReply reply;
  reply.hint = hint;
  reply.hint_term = state.log.term_at(hint).value_or(0);
  reply.round = append.round;
  state.answer(from, reply);
}

/// Takes what the log does not have. Requires that it agrees up to the Append's previous entry.
void take_entries(State& state, std::vector<Entry>& entries) {
  auto entry = entries.begin();
  while (entry != entries.end() && entry->index <= state.log.last_index() &&
         (entry->index <= state.commit || !differs(state, entry->index, entry->term))) {
    ++entry;
  }
  if (entry == entries.end()) return;
  const Index first = entry->index;
  if (first <= state.log.last_index()) state.log.truncate(first);
  for (; entry != entries.end(); ++entry) state.log.append(std::move(*entry));
  state.disk.entries_changed(first);
}

std::uint64_t rounds_a_timeout(const State& state) {
  return static_cast<std::uint64_t>(state.options.election_timeout.count_ms /
                                    state.options.heartbeat.count_ms);
}

/// A follower that needs a great deal gets it in answer to its answers, not all in one Output.
constexpr int appends_an_output = 4;

/// False: the log no longer has what this follower needs.
bool send_entries(State& state, Progress& follower) {
  const Index previous = follower.next() - 1;
  const std::optional<Term> term = state.log.term_at(previous);
  if (!term) return false;
  Append append{previous, *term, state.commit, state.lead.round,
                state.log.copy(follower.next(), state.options.append_limit_bytes)};
  const Index last = previous + append.entries.size();
  const bool with_entries = !append.entries.empty();
  state.send(follower.id(), std::move(append));
  follower.sent(last, with_entries, state.commit);
  return true;
}

/// Asks about the newest entry sent, so that a refusal tells of lost ones.
void send_heartbeat(State& state, Progress& follower) {
  Index previous = follower.next() - 1;
  std::optional<Term> term = state.log.term_at(previous);
  if (!term || follower.state() == Progress::State::snapshot) {
    previous = 0;  // everyone agrees about what is before the log
    term = 0;
  }
  state.send(follower.id(), Append{previous, *term, state.commit, state.lead.round, {}});
  follower.sent(previous, false, state.commit);
}

void feed(State& state, Progress& follower) {
  if (follower.is_paused()) return;
  const bool is_probe = follower.state() == Progress::State::probe;
  for (int i = 0; i < appends_an_output; ++i) {
    if (!follower.may_send(state.options.inflight_limit)) return;
    if (!is_probe && follower.next() > state.log.last_index()) break;
    if (!send_entries(state, follower)) {
      begin_snapshot(state, follower);
      return;
    }
  }
  // Nothing on its way would tell it what is committed.
  if (!is_probe && !follower.has_inflight() && follower.told_commit() < state.commit) {
    send_heartbeat(state, follower);
  }
}

/// What was sent may have been lost.
void repeat(State& state, Progress& follower) {
  if (!follower.is_live(state.now, state.options.election_timeout)) {
    if (follower.has_inflight()) follower.fall_back();
  } else if (follower.state() == Progress::State::snapshot) {
    repeat_snapshot(state, follower);
  } else if (!state.log.term_at(follower.next() - 1)) {
    // No heartbeat can ask about entries that are cut off here: they may never have arrived.
    begin_snapshot(state, follower);
  }
}

template <class Visit>
void for_each_other_voter(const State& state, Visit visit) {
  for (const NodeId id : state.configuration().voters)
    if (const Progress* follower = state.follower(id)) visit(*follower);
}

bool has_quorum(const State& state) {
  std::size_t live = state.is_voter() ? 1 : 0;
  for_each_other_voter(state, [&](const Progress& voter) {
    if (voter.is_live(state.now, state.options.election_timeout)) ++live;
  });
  return live >= state.configuration().quorum();
}

/// The greatest index that a majority of the voters has on disk.
Index majority_match(State& state) {
  std::vector<Index>& matches = state.matches;
  matches.clear();
  if (state.is_voter()) matches.push_back(state.disk.synced_index());
  for_each_other_voter(state, [&](const Progress& voter) { matches.push_back(voter.match()); });
  const std::size_t quorum = state.configuration().quorum();
  if (matches.size() < quorum) return 0;
  const auto median = matches.begin() + static_cast<std::ptrdiff_t>(quorum - 1);
  std::nth_element(matches.begin(), median, matches.end(), std::greater<>());
  return *median;
}

void on_accepted(State& state, Progress& follower, Index match) {
  // More than there is: not from a node that is well.
  if (match > state.log.last_index()) return;
  const bool more = follower.accepted(match);
  // It may have got there without the snapshot, and the log may have been cut behind that since:
  // then the next snapshot follows.
  if (follower.state() == Progress::State::snapshot &&
      (state.log.term_at(match) || match >= follower.sending().mark.index)) {
    follower.end_snapshot();
  }
  await_if_caught_up(state, follower, more);
  if (more) advance_commit(state);
}

void on_refused(State& state, Progress& follower, const AppendReply& reply) {
  const Index asked = std::min(reply.hint, follower.next() - 1);
  follower.refused(state.log.last_not_above(asked, reply.hint_term));
}

bool is_awaited(const State& state, const Progress& follower) {
  return follower.is_awaited() && state.configuration().is_learner(follower.id());
}

}  // namespace

bool hear_leader(State& state, NodeId from) {
  // Two leaders in a term: one of them is not well.
  if (state.leader != NodeId{} && state.leader != from) return false;
  if (state.role != Role::follower || state.leader == NodeId{}) {
    become_follower(state, state.hard.term, from);
  }
  state.heard = state.now;
  reset_election_timer(state);
  return true;
}

AppendReply present_match(const State& state, std::uint64_t round) {
  AppendReply reply;
  reply.accepted = true;
  reply.match = std::min(std::max(state.agreed, state.commit), state.disk.synced_index());
  reply.round = round;
  return reply;
}

void on_append(State& state, NodeId from, Append append) {
  if (!hear_leader(state, from) || !is_well_formed(state, append)) return;
  if (state.installing()) {
    state.answer(from, present_match(state, append.round));
    return;
  }
  if (contradicts_committed(state, append)) return;
  if (append.previous_index > state.commit &&
      state.log.term_at(append.previous_index) != append.previous_term) {
    refuse(state, from, append);
    return;
  }
  const Index last = append.previous_index + append.entries.size();
  take_entries(state, append.entries);
  state.agreed = std::max({state.agreed, last, state.commit});
  state.commit = std::max(state.commit, std::min(append.commit, last));
  AppendReply reply = present_match(state, append.round);
  if (append.entries.empty() || last <= reply.match) {
    state.answer(from, reply);
    return;
  }
  reply.match = last;
  state.send_synced(from, reply);
}

void become_leader(State& state) {
  assert(state.role == Role::candidate);
  state.role = Role::leader;
  state.leader = state.options.id;
  state.lead = Leadership{};
  state.lead.noop = append_own(state, EntryKind::noop, {});
  state.lead.heartbeat_at = state.now + state.options.heartbeat;
  state.lead.round = 1;
  state.lead.rounds_sent = {state.now};
  state.lead.round_last = state.lead.previous_round_last = state.lead.noop;
  follow_configuration(state);
}

Index append_own(State& state, EntryKind kind, std::string data) {
  const Index index = state.log.last_index() + 1;
  state.log.append(Entry{index, state.hard.term, kind, std::move(data)});
  state.disk.entries_changed(index);
  return index;
}

void replicate(State& state) {
  std::set<NodeId>& active = state.lead.active;
  for (auto id = active.begin(); id != active.end();) {
    Progress& follower = *state.follower(*id);
    feed(state, follower);
    id = follower.is_paused() ? active.erase(id) : std::next(id);
  }
}

void ask_again(State& state, Progress& follower) {
  state.lead.active.insert(follower.id());
  if (follower.state() == Progress::State::snapshot) {
    resume_snapshot(state, follower);
  } else {
    follower.fall_back();
  }
}

void tick_leader(State& state) {
  if (!has_quorum(state)) {
    become_follower(state, state.hard.term, NodeId{});
    return;
  }
  tick_transfer(state);
  give_up_awaited(state);
  if (state.now < state.lead.heartbeat_at) return;
  state.lead.heartbeat_at = state.now + state.options.heartbeat;
  state.lead.previous_round_last = std::exchange(state.lead.round_last, state.log.last_index());
  ++state.lead.round;
  state.lead.rounds_sent.push_front(state.now);
  if (state.lead.rounds_sent.size() > rounds_a_timeout(state) + 1) {
    state.lead.rounds_sent.pop_back();
  }
  for (Progress& follower : state.lead.followers) {
    repeat(state, follower);
    if (!follower.is_paused()) state.lead.active.insert(follower.id());
  }
  send_heartbeats(state);
}

void send_heartbeats(State& state) {
  for (Progress& follower : state.lead.followers) {
    if (follower.is_lazy() && follower.state() == Progress::State::replicate) {
      const std::uint64_t quiet_rounds = state.lead.round - follower.answered_round();
      if (quiet_rounds == 0 || quiet_rounds % lazy_heartbeat_rounds != 0) continue;
      follower.set_lazy_target(state.log.last_index());
      state.lead.active.insert(follower.id());
    }
    send_heartbeat(state, follower);
  }
}

void advance_commit(State& state) {
  const Index index = awaited_match(state, majority_match(state));
  if (index <= state.commit) return;
  // Section 5.4.2 of the paper: an older term's entries commit with one of this term, never alone.
  const bool is_own_term = state.log.term_at(index) == state.hard.term;
  if (!is_own_term && state.options.planted_bug != PlantedBug::commit_old_term_by_counting) return;
  state.commit = index;
  leave_if_removed(state);
}

void mark_heard(State& state, Progress& follower, std::uint64_t round) {
  const std::uint64_t max_age =
      rounds_a_timeout(state) * (follower.is_lazy() ? lazy_timeout_factor : 1);
  if (round > state.lead.round || state.lead.round - round > max_age) return;
  follower.heard(state.now, round);
}

std::optional<Moment> confirmed_at(const State& state) {
  if (state.role != Role::leader) return std::nullopt;
  if (state.is_lone_voter()) return state.now;
  std::vector<std::uint64_t> answered;
  if (state.is_voter()) answered.push_back(state.lead.round);
  for_each_other_voter(state,
                       [&](const Progress& voter) { answered.push_back(voter.answered_round()); });
  const std::size_t quorum = state.configuration().quorum();
  if (answered.size() < quorum) return std::nullopt;
  std::sort(answered.begin(), answered.end(), std::greater<>());
  const std::uint64_t ago = state.lead.round - answered[quorum - 1];
  if (answered[quorum - 1] == 0 || ago >= state.lead.rounds_sent.size()) return std::nullopt;
  return state.lead.rounds_sent[ago];
}

void on_append_reply(State& state, NodeId from, const AppendReply& reply) {
  if (state.role != Role::leader) return;
  Progress* follower = state.follower(from);
  if (follower == nullptr) return;
  state.lead.active.insert(from);
  mark_heard(state, *follower, reply.round);
  if (reply.accepted) {
    on_accepted(state, *follower, reply.match);
  } else {
    on_refused(state, *follower, reply);
  }
  if (state.role == Role::leader) hand_over_if_ready(state);
}

Index awaited_match(const State& state, Index index) {
  if (!state.is_lone_voter()) return index;
  bool any = false;
  Index furthest = 0;
  for (const NodeId id : state.lead.active) {
    const Progress& follower = *state.follower(id);
    if (!is_awaited(state, follower)) continue;
    any = true;
    furthest = std::max(furthest, follower.match());
  }
  return any ? std::min(index, furthest) : index;
}

void await_if_caught_up(State& state, Progress& follower, bool more) {
  if (!state.is_lone_voter() || !state.configuration().is_learner(follower.id()) ||
      follower.is_lazy()) {
    follower.await_no_more();
  } else if (follower.is_awaited() ? more : has_caught_up(state, follower.id())) {
    follower.await(state.now);
  }
}

void give_up_awaited(State& state) {
  if (!state.is_lone_voter()) return;
  bool any = false;
  for (Progress& follower : state.lead.followers) {
    if (!follower.is_awaited()) continue;
    // There is nothing to wait for.
    if (follower.match() >= state.disk.synced_index()) follower.await(state.now);
    if (follower.is_live(state.now, state.options.election_timeout) &&
        follower.awaited_for(state.now) < state.options.election_timeout) {
      continue;
    }
    follower.await_no_more();
    any = true;
  }
  if (any) advance_commit(state);
}

bool is_kept_twice(const State& state) {
  if (state.role != Role::leader || !state.is_lone_voter()) return false;
  return std::any_of(state.lead.followers.begin(), state.lead.followers.end(),
                     [&](const Progress& follower) {
                       return is_awaited(state, follower) && follower.match() >= state.commit;
                     });
}

}  // namespace gpl::raft
