#include "peer/clients/read_budget.h"

#include <algorithm>
#include <variant>

namespace gpl::peer {
namespace {

constexpr std::size_t max_peer_read_bytes = std::size_t{96} << 20U;
/// The rest is for connections that hold nothing, so that slow receivers cannot take all of it.
constexpr std::size_t max_pipelined_read_bytes = std::size_t{64} << 20U;
constexpr std::size_t max_connection_read_bytes = std::size_t{40} << 20U;
constexpr Duration read_poll_interval = milliseconds(5);

const ContentId* shared_bundle_of(const wire::Question& body) {
  const auto* fetch = std::get_if<wire::FetchChunks>(&body);
  return fetch != nullptr && *fetch->can_wait && !fetch->chunks.empty() ? &fetch->chunks.front()
                                                                        : nullptr;
}

}  // namespace

ReadQueue::~ReadQueue() {
  forget_bundle();
  deps_.budget->used_bytes -= counted_bytes_;
  if (is_in_line_) std::erase(deps_.budget->line, this);
  wake_next();
}

bool ReadQueue::applies_to(const wire::Question& body) {
  return std::holds_alternative<wire::FetchChunks>(body) ||
         std::holds_alternative<wire::FetchFile>(body);
}

/// Responses share the link. A few arrive sooner than many, and their receivers pass them on.
bool ReadQueue::declines(const wire::Question& body) const {
  constexpr std::size_t max_waiting = 4096;
  constexpr std::size_t max_shared_bundles = 4;
  if (waiting_.size() >= max_waiting) return true;
  const ContentId* bundle = shared_bundle_of(body);
  const std::set<ContentId>& sent = deps_.budget->bundles;
  return bundle != nullptr && *bundle != bundle_ &&
         (sent.contains(*bundle) || (bundle_.empty() && sent.size() >= max_shared_bundles));
}

void ReadQueue::forget_bundle() {
  if (!bundle_.empty()) deps_.budget->bundles.erase(std::exchange(bundle_, {}));
}

void ReadQueue::add(Request request) {
  forget_bundle();
  if (const ContentId* bundle = shared_bundle_of(request.second);
      bundle != nullptr && deps_.budget->bundles.insert(*bundle).second)
    bundle_ = *bundle;
  waiting_.push_back(std::move(request));
  step();
}

void ReadQueue::finished(std::uint32_t number) {
  if (const auto read = reading_.extract(number)) reading_bytes_ -= read.mapped();
}

bool ReadQueue::recount() {
  // A receiver that was suspended must not hold up the others.
  constexpr Duration stalled_after = seconds(2);
  ReadBudget& budget = *deps_.budget;
  const std::size_t held = deps_.queued_bytes() + reading_bytes_;
  if (std::exchange(held_bytes_, held) != held) progressed_at_ = deps_.loop.now();
  budget.used_bytes -= counted_bytes_;
  counted_bytes_ = deps_.loop.now() - progressed_at_ < stalled_after ? held : 0;
  budget.used_bytes += counted_bytes_;
  if (counted_bytes_ == 0 && (waiting_.empty() || held > 0)) forget_bundle();
  if (counted_bytes_ > reading_bytes_ + wire::piece_limit_bytes) {
    const Moment before = std::exchange(budget.backlog_seen_at, deps_.loop.now());
    budget.backlog.count_ms += std::min(deps_.loop.now() - before, read_poll_interval).count_ms;
  }
  const bool joins_line =
      !waiting_.empty() && counted_bytes_ == 0 && held < max_connection_read_bytes;
  if (joins_line && !is_in_line_) budget.line.push_back(this);
  if (!joins_line && is_in_line_) std::erase(budget.line, this);
  is_in_line_ = joins_line;
  if (joins_line) return budget.line.front() == this && budget.used_bytes < max_peer_read_bytes;
  return !waiting_.empty() && held < max_connection_read_bytes &&
         budget.used_bytes < max_pipelined_read_bytes;
}

void ReadQueue::step() {
  while (recount()) {
    if (std::exchange(is_in_line_, false)) deps_.budget->line.pop_front();
    Request request = std::move(waiting_.front());
    waiting_.pop_front();
    const auto* file = std::get_if<wire::FetchFile>(&request.second);
    const std::size_t bytes = file != nullptr ? std::min(file->size_bytes, wire::piece_limit_bytes)
                                              : artifact::chunk_size_bytes;
    if (reading_.emplace(request.first, bytes).second) reading_bytes_ += bytes;
    deps_.start(request);
  }
  // The connection reports only that its queue is almost empty, which would leave the link idle.
  if ((counted_bytes_ > 0 || (!waiting_.empty() && !is_in_line_)) && !next_step_.pending())
    next_step_ = deps_.loop.after(read_poll_interval, [this] { step(); });
  wake_next();
}

void ReadQueue::wake_next() const {
  if (deps_.budget->line.empty() || deps_.budget->used_bytes >= max_peer_read_bytes) return;
  ReadQueue* next = deps_.budget->line.front();
  next->next_step_ = deps_.loop.after({}, [next] { next->step(); });
}

}  // namespace gpl::peer
