#include "peer/clients/output/output_reads.h"

#include <algorithm>
#include <variant>

namespace gpl::peer {

OutputReads::OutputReads(const OutputSources& sources, FarSessions& far,
                         const std::vector<wire::Position>& from, Callbacks callbacks)
    : sources_(sources), far_(far), callbacks_(std::move(callbacks)), ledger_(from) {}

void OutputReads::open(const Key& key, wire::Follow request) {
  Entry& entry = entries_[key];
  entry = {{}, request.live, ++last_serial_, 0, nullptr};
  request.from = ledger_.positions(key.worker);
  const auto respond = [this, key](Result<wire::Answer> response) {
    receive(key, std::move(response));
  };
  if (key.holder != sources_.local.identity.peer) {
    entry.request = far_.ask(key.holder, request, respond);
    return;
  }
  entry.follower = std::make_unique<Follower>(sources_, std::move(request), respond);
  entry.follower->start();
}

void OutputReads::cancel(const Key& key) {
  const auto entry = entries_.find(key);
  if (entry == entries_.end() || entry->second.read.status != Read::Status::open) return;
  if (!entry->second.follower) far_.forget(entry->second.request);
  entries_.erase(entry);
}

void OutputReads::clear() {
  for (const auto& [key, entry] : entries_)
    if (entry.read.status == Read::Status::open && !entry.follower) far_.forget(entry.request);
  entries_.clear();
}

void OutputReads::receive(const Key& key, Result<wire::Answer> response) {
  Entry& entry = entries_.at(key);
  Read& read = entry.read;
  wire::Answer* body = response.ok() ? &response.value() : nullptr;
  if (auto* output = std::get_if<wire::Output>(body)) {
    const std::size_t received = output->data.size();
    const bool is_new = ledger_.trim(*output);
    if (output->data.size() < received) {
      unacknowledged_.push_back({key, entry.serial, received - output->data.size(), true});
      if (!acknowledge_dropped_.pending())
        acknowledge_dropped_ = sources_.local.loop.after({}, [this] { taken(0); });
    }
    if (!is_new) return;
    ledger_.record(*output, key.worker);
    if (*output->ends_attempt) return;
    if (!output->data.empty()) unacknowledged_.push_back({key, entry.serial, output->data.size()});
    return callbacks_.output(std::move(*output));
  }
  if (auto* task_end = std::get_if<wire::TaskEnded>(body)) {
    read.task_end = std::move(*task_end);
    return;
  }
  read.status = body != nullptr ? Read::Status::done : Read::Status::failed;
  read.closed_at = sources_.local.loop.now();
  if (auto* job_end = std::get_if<wire::JobEnded>(body))
    read.job_end = std::move(*job_end);
  else if (auto* refusal = std::get_if<wire::Refused>(body))
    read.refusal = std::move(*refusal);
  else if (body != nullptr && entry.is_live)
    read.status = Read::Status::drained;
  callbacks_.closed();
}

void OutputReads::taken(std::uint64_t bytes) {
  std::map<Key, std::uint64_t> shares;
  while (!unacknowledged_.empty() && (bytes > 0 || unacknowledged_.front().is_dropped)) {
    Unacknowledged& piece = unacknowledged_.front();
    const std::uint64_t share = piece.is_dropped ? piece.bytes : std::min(bytes, piece.bytes);
    const auto entry = entries_.find(piece.key);
    if (entry != entries_.end() && entry->second.serial == piece.serial) shares[piece.key] += share;
    if (!piece.is_dropped) bytes -= share;
    piece.bytes -= share;
    if (piece.bytes == 0) unacknowledged_.pop_front();
  }
  for (const auto& [key, share] : shares) {
    const Entry& entry = entries_.at(key);
    if (entry.follower)
      entry.follower->taken(share);
    else if (entry.read.status == Read::Status::open)
      far_.say(entry.request, wire::Taken{0, share});
  }
}

const OutputReads::Read* OutputReads::find(const Key& key) const {
  const auto entry = entries_.find(key);
  return entry != entries_.end() ? &entry->second.read : nullptr;
}

std::vector<OutputReads::Key> OutputReads::keys() const {
  std::vector<Key> all;
  all.reserve(entries_.size());
  for (const auto& [key, entry] : entries_) all.push_back(key);
  return all;
}

bool OutputReads::is_reading(PeerId worker) const {
  for (auto at = entries_.lower_bound({worker, PeerId{}});
       at != entries_.end() && at->first.worker == worker; ++at)
    if (at->second.read.status == Read::Status::open) return true;
  return false;
}

bool OutputReads::is_reading() const {
  return std::ranges::any_of(
      entries_, [](const auto& entry) { return entry.second.read.status == Read::Status::open; });
}

}  // namespace gpl::peer
