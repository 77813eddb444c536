#include "peer/cluster/log/proposals.h"

#include <algorithm>

#include "gpl/core/bursts.h"
#include "gpl/raft/entry.h"
#include "gpl/wire/codec.h"

namespace gpl::peer {
namespace {

/// After that somebody must be told that it did not work.
constexpr Duration proposal_patience = seconds(60);
constexpr Duration first_backoff = milliseconds(50);
constexpr Duration longest_backoff = seconds(1);
/// An asked leader answers as soon as it has it in its log's memory.
constexpr Duration answers_within = seconds(2);
/// A client sends a burst at once, but reading it takes several iterations of the loop.
constexpr Duration max_burst_gap = milliseconds(3);
constexpr std::size_t max_burst_calls = 256;
constexpr std::size_t max_burst_bytes = raft::entry_limit_bytes - 1024;

bool may_overtake_burst(const Command& command) {
  return std::holds_alternative<command::Start>(command) ||
         std::holds_alternative<command::Report>(command) ||
         std::holds_alternative<command::Copied>(command);
}

bool is_submit_of(const Command& command, const RequestId& request) {
  const auto* submit = std::get_if<command::Submit>(&command);
  return submit != nullptr && submit->request == request;
}

Error nobody_leads() {
  return {Code::busy,
          "the cluster has had no leader or no quorum for a minute. Run 'gpl status' to see which "
          "peers are unreachable, and try again when a majority of the voters is up"};
}

}  // namespace

void Proposals::add(Moment now, std::vector<Command> commands, Done done) {
  if (!std::ranges::all_of(commands, may_overtake_burst)) close_burst();
  Pending pending;
  pending.commands = std::move(commands);
  pending.done.push_back(std::move(done));
  const auto place = enqueue(now, std::move(pending));
  if (waiting_ == 1 && !proposing_)
    propose(now, place);
  else
    look_again(now);
}

void Proposals::add_to_burst(Moment now, Command submit, Done done) {
  if (const command::Submit* last = last_of_burst()) {
    burst_bytes_ += wire::encode(abbreviate(*last, std::get<command::Submit>(submit))).size();
    if (burst_bytes_ > max_burst_bytes || burst_.commands.size() == max_burst_calls) close_burst();
  }
  if (burst_.commands.empty()) burst_bytes_ = wire::encode(submit).size();
  burst_.commands.push_back(std::move(submit));
  burst_.done.push_back(std::move(done));
  burst_grew_at_ = now;
}

const command::Submit* Proposals::last_of_burst() const {
  return burst_.commands.empty() ? nullptr : &std::get<command::Submit>(burst_.commands.back());
}

void Proposals::close_burst() {
  if (burst_.commands.empty()) return;
  burst_.is_burst = true;
  enqueue(burst_grew_at_, std::exchange(burst_, {}));
  look_again(burst_grew_at_);
}

Proposals::Place Proposals::enqueue(Moment now, Pending pending) {
  pending.until = now + proposal_patience;
  pending.due = now;
  pending.backoff = first_backoff;
  ++waiting_;
  return pending_.emplace_hint(pending_.end(), ++last_, std::move(pending));
}

/// Requires that it waits, and that none before it does.
void Proposals::propose(Moment now, Place place) {
  if (leader_ == PeerId{}) return;
  auto& [number, pending] = *place;
  const auto packed = pending.is_burst ? pack_burst(pending.commands) : std::vector<Command>();
  const std::vector<Command>& commands = pending.is_burst ? packed : pending.commands;
  if (leader_ != self_) {
    --waiting_;
    pending.stage = Stage::asked;
    pending.asked = leader_;
    pending.due = now + answers_within;
    look_again(pending.due);
    around_.ask(leader_, {number, commands});
    return;
  }
  proposing_ = true;
  auto appended = around_.append(commands);
  proposing_ = false;
  if (appended.ok()) return put(now, pending, number, appended.value());
  if (appended.error().code != Code::busy) return finish(place, std::move(appended).error());
  again(now, pending, false);
}

void Proposals::put(Moment now, Pending& pending, std::uint64_t number, Replica::Proposed where) {
  // What this peer has applied past it was not it: another leader has put something else there.
  if (where.index <= applied_ || where.term < applied_term_) return again(now, pending, true);
  if (pending.stage == Stage::waiting) --waiting_;
  pending.stage = Stage::placed;
  pending.index = where.index;
  pending.term = where.term;
  placed_.emplace(where.index, number);
}

/// Waits to be proposed. What is placed must have been taken out of there.
void Proposals::again(Moment now, Pending& pending, bool at_once) {
  if (pending.stage != Stage::waiting) ++waiting_;
  pending.stage = Stage::waiting;
  if (at_once) {
    pending.backoff = first_backoff;
    pending.due = now;
  } else {
    pending.due = now + pending.backoff;
    pending.backoff = std::min(longest_backoff, milliseconds(2 * pending.backoff.count_ms));
  }
  look_again(pending.due);
}

void Proposals::look_again(Moment at) {
  if (!next_look_ || at < *next_look_) next_look_ = at;
}

void Proposals::finish(Place place, const Result<Applied>& result) {
  if (place->second.stage == Stage::waiting) --waiting_;
  for (Done& done : place->second.done) finished_.emplace_back(std::move(done), result);
  pending_.erase(place);
}

/// The entry also has the calls that were withdrawn after it was proposed.
void Proposals::finish_burst(Place place, const AppliedEntry& entry) {
  Pending& burst = place->second;
  std::size_t next = 0;
  for (std::size_t i = 0; i < entry.commands.size() && next < burst.commands.size(); ++i)
    if (is_submit_of(entry.commands[i], std::get<command::Submit>(burst.commands[next]).request))
      finished_.emplace_back(std::move(burst.done[next++]), entry.results[i]);
  pending_.erase(place);
}

void Proposals::leader_is(Moment now, PeerId leader) {
  if (leader == leader_) return;
  leader_ = leader;
  for (auto& [number, pending] : pending_)
    if (pending.stage != Stage::placed) again(now, pending, true);
}

void Proposals::unlinked(Moment now, PeerId peer) {
  for (auto& [number, pending] : pending_)
    if (pending.stage == Stage::asked && pending.asked == peer) again(now, pending, false);
}

void Proposals::take(Moment now, PeerId from, const wire::Proposed& proposed) {
  const auto found = pending_.find(proposed.number);
  if (found == pending_.end()) return;
  Pending& pending = found->second;
  if (pending.stage != Stage::asked || pending.asked != from) return;
  put(now, pending, proposed.number, {proposed.index, proposed.term});
}

void Proposals::take(Moment now, PeerId from, const wire::NotProposed& refused) {
  const auto found = pending_.find(refused.number);
  if (found == pending_.end()) return;
  Pending& pending = found->second;
  if (pending.stage != Stage::asked || pending.asked != from) return;
  if (refused.again) return again(now, pending, false);
  finish(found, Error{Code::too_large, refused.why});
}

void Proposals::applied(Moment now, const AppliedEntry& entry) {
  const bool is_new_term = entry.term > applied_term_;
  applied_ = entry.index;
  applied_term_ = entry.term;
  // Terms only grow along the log: what an older one had further on is not in it.
  const auto end = is_new_term ? placed_.end() : placed_.upper_bound(entry.index);
  for (auto at = placed_.begin(); at != end;) {
    const auto place = pending_.find(at->second);
    Pending& pending = place->second;
    const bool is_here = at->first <= entry.index;
    if (!is_here && pending.term >= entry.term) {
      ++at;
      continue;
    }
    at = placed_.erase(at);
    if (is_here && pending.term == entry.term && !entry.results.empty())
      pending.is_burst ? finish_burst(place, entry) : finish(place, entry.results.front());
    else
      again(now, pending, true);
  }
}

void Proposals::restored(Moment now, raft::Index index, raft::Term term) {
  applied_ = index;
  applied_term_ = term;
  for (auto at = placed_.begin(); at != placed_.end();) {
    Pending& pending = pending_.find(at->second)->second;
    if (at->first > index && pending.term >= term) {
      ++at;
      continue;
    }
    at = placed_.erase(at);
    again(now, pending, true);
  }
}

void Proposals::tick(Moment now) {
  // What an appending has applied is told, and who is told may propose.
  if (proposing_) return;
  if (now >= burst_grew_at_ + max_burst_gap) close_burst();
  expire(now);
  if (!next_look_ || now < *next_look_) return;
  next_look_.reset();
  for (auto& [number, pending] : pending_) {
    if (pending.stage != Stage::asked) continue;
    if (pending.due <= now)
      again(now, pending, false);
    else
      look_again(pending.due);
  }
  propose_waiting(now);
}

/// In order: none overtakes one that waits.
void Proposals::propose_waiting(Moment now) {
  if (leader_ == PeerId{}) return;
  for (auto place = pending_.begin(); waiting_ > 0 && place != pending_.end();) {
    const std::uint64_t number = place->first;
    if (place->second.stage == Stage::waiting) {
      if (place->second.due > now) return look_again(place->second.due);
      // May apply what was committed before, which takes others out of here.
      propose(now, place);
      const auto after = pending_.find(number);
      if (after != pending_.end() && after->second.stage == Stage::waiting) return;
    }
    place = pending_.upper_bound(number);
  }
}

/// They all have the same patience: the first to come is the first to go.
void Proposals::expire(Moment now) {
  while (!pending_.empty() && pending_.begin()->second.until <= now)
    give_up(pending_.begin(), nobody_leads());
}

void Proposals::give_up(Place place, const Error& why) {
  const auto [from, to] = placed_.equal_range(place->second.index);
  const auto own =
      std::find_if(from, to, [&](const auto& each) { return each.second == place->first; });
  if (own != to) placed_.erase(own);
  finish(place, why);
}

bool Proposals::withdraw(const RequestId& request) {
  close_burst();
  const Error why{Code::busy, "the submission was withdrawn"};
  const std::size_t before = finished_.size();
  for (auto next = pending_.begin(); next != pending_.end();) {
    const auto place = next++;
    Pending& pending = place->second;
    for (auto i = std::ssize(pending.done) - 1; i >= 0; --i) {
      const auto submit = pending.commands.begin() + i;
      const auto done = pending.done.begin() + i;
      if (!is_submit_of(*submit, request)) continue;
      finished_.emplace_back(std::move(*done), why);
      pending.commands.erase(submit);
      pending.done.erase(done);
    }
    if (pending.done.empty()) give_up(place, why);
  }
  return finished_.size() > before;
}

void Proposals::fail(const Error& error) {
  close_burst();
  placed_.clear();
  while (!pending_.empty()) finish(pending_.begin(), error);
}

std::optional<Moment> Proposals::wake_at() const {
  std::optional<Moment> closes;
  if (!burst_.commands.empty()) closes = burst_grew_at_ + max_burst_gap;
  if (pending_.empty()) return closes;
  const Moment expires = pending_.begin()->second.until;
  const Moment until = std::min(expires, closes.value_or(expires));
  const bool looks = next_look_ && (leader_ != PeerId{} || waiting_ < pending_.size());
  return looks ? std::min(until, *next_look_) : until;
}

}  // namespace gpl::peer
