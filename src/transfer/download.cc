#include "gpl/transfer/download.h"

#include <algorithm>
#include <utility>

#include "gpl/artifact/chunk.h"
#include "gpl/artifact/file_hashes.h"

namespace gpl::transfer {
namespace {

/// Fewer than a bundle may have, so that many small files are written while more are read.
constexpr std::size_t max_batch_chunks = 512;
constexpr Duration holder_retry_delay = milliseconds(500);

std::optional<Error> check_listing(const wire::ResultFile& file) {
  const std::optional<wire::StoredFile>& stored = *file.stored;
  const std::uint64_t hash_bytes =
      artifact::chunk_count(file.size_bytes) * artifact::Digest::size_bytes;
  if (stored && stored->holders.empty()) return Error{Code::not_found, stored->unavailable};
  if (!stored || (!file.is_link && stored->content.size() != hash_bytes))
    return Error{Code::not_found, "cannot be downloaded: the peer sent an invalid manifest"};
  return std::nullopt;
}

std::uint64_t size_of(const Files& files, FileChunk chunk) {
  return artifact::chunk_size_at(files[chunk.file].size_bytes, chunk.index);
}

artifact::Digest id_of(const Files& files, FileChunk chunk) {
  return *artifact::chunk_id_at(files[chunk.file].stored->value().content, chunk.index);
}

wire::FetchChunks request_for(JobId job, const Files& files, const std::vector<FileChunk>& chunks,
                              PeerId holder, bool verify) {
  wire::FetchChunks fetch;
  wire::ResultChunks source{job, holder, {}, verify};
  for (const FileChunk chunk : chunks) {
    const wire::ResultFile& file = files[chunk.file];
    fetch.chunks.emplace_back(id_of(files, chunk).bytes());
    source.locations.push_back({file.attempt, file.path, chunk.index});
  }
  fetch.results = std::optional(std::move(source));
  return fetch;
}

}  // namespace

template <class Work, class Done>
void Download::offload(Work work, Done done) {
  const auto result = std::make_shared<decltype(work())>();
  dependencies_.offload([result, work = std::move(work)]() mutable { *result = work(); },
                        [alive = std::weak_ptr(alive_), result, done = std::move(done)]() mutable {
                          if (!alive.expired()) done(std::move(*result));
                        });
}

std::optional<wire::FetchChunks> Download::sole_request(JobId job, const Files& files) {
  std::vector<FileChunk> chunks;
  std::uint64_t bytes = 0;
  std::optional<PeerId> holder;
  for (std::size_t i = 0; i < files.size(); ++i) {
    if (files[i].is_link || files[i].size_bytes == 0) continue;
    chunks.push_back({i, 0});
    bytes += files[i].size_bytes;
    if (check_listing(files[i]) || chunks.size() > max_batch_chunks ||
        bytes > artifact::chunk_size_bytes)
      return std::nullopt;
    const PeerId first = files[i].stored->value().holders.front();
    if (std::exchange(holder, first).value_or(first) != first) return std::nullopt;
  }
  if (!holder) return std::nullopt;
  return request_for(job, files, chunks, *holder, false);
}

Download::Download(Dependencies dependencies, JobId job, Files files,
                   std::shared_ptr<DownloadTarget> target, std::function<void(Failures)> done)
    : dependencies_(std::move(dependencies)),
      job_(job),
      files_(std::make_shared<const Files>(std::move(files))),
      target_(std::move(target)),
      done_(std::move(done)),
      scheduler_({dependencies_.loop,
                  [this](PeerId, wire::FetchChunks fetch, Response respond) {
                    dependencies_.request(std::move(fetch), std::move(respond));
                    return Task();
                  },
                  dependencies_.offload, [this] { return next_order(); }}) {
  offload(
      [listed = files_, to = target_] {
        Failures failures;
        for (const wire::ResultFile& file : *listed) failures.push_back(check_listing(file));
        std::vector<FileChunk> needed = to->prepare(*listed, failures);
        return std::pair(std::move(needed), std::move(failures));
      },
      [this](std::pair<std::vector<FileChunk>, Failures> prepared) {
        failures_ = std::move(prepared.second);
        for (const FileChunk chunk : prepared.first) {
          needed_bytes_ += size_of(*files_, chunk);
          assign({chunk});
        }
        request_more();
      });
}

/// Queues the chunk for the first holder that responds, or else for one that may respond again.
void Download::assign(Wanted wanted) {
  std::optional<Error>& failure = failures_[wanted.chunk.file];
  if (failure) return;
  Holder* chosen = nullptr;
  Error reason{Code::not_found, "is damaged or missing on every peer that stored it"};
  for (const PeerId peer : (*files_)[wanted.chunk.file].stored->value().holders) {
    if (std::ranges::count(wanted.lacking, peer) > 0) continue;
    Holder& holder = holders_[peer];
    if (holder.given_up)
      reason = *holder.given_up;
    else if (chosen == nullptr || (chosen->failing_since && !holder.failing_since))
      chosen = &holder;
  }
  if (chosen != nullptr)
    chosen->queue.push_back(std::move(wanted));
  else
    failure = std::move(reason);
}

void Download::request_more() {
  scheduler_.fill();
  const auto is_waiting = [](const auto& each) { return !each.second.queue.empty(); };
  if (scheduler_.is_idle() && std::ranges::none_of(holders_, is_waiting)) finish();
}

/// The holders take turns.
std::optional<BundleOrder> Download::next_order() {
  Batch batch;
  if (!to_verify_.empty()) {
    batch = std::move(to_verify_.front());
    to_verify_.pop_front();
  }
  for (std::size_t left = holders_.size(); batch.chunks.empty() && left > 0; --left) {
    auto next = holders_.upper_bound(last_asked_);
    if (next == holders_.end()) next = holders_.begin();
    last_asked_ = next->first;
    if (!next->second.pause.pending()) batch = next_batch(next->first, next->second);
  }
  if (batch.chunks.empty()) return std::nullopt;
  std::vector<FileChunk> places;
  BundleOrder order;
  for (const Wanted& wanted : batch.chunks) {
    places.push_back(wanted.chunk);
    order.sizes.push_back(size_of(*files_, wanted.chunk));
  }
  order.source = batch.holder;
  order.request = request_for(job_, *files_, places, batch.holder, batch.verify);
  order.store = [files = files_, target = target_, places](std::size_t position,
                                                           const artifact::Chunk& chunk) {
    return target->put(*files, places[position], chunk);
  };
  order.done = [this, batch = std::move(batch)](const FetchedBundle& result) {
    result.no_response ? holder_failed(batch, *result.no_response) : fetched(batch, result);
    request_more();
  };
  return order;
}

Download::Batch Download::next_batch(PeerId peer, Holder& holder) {
  Batch batch{peer, false, {}};
  std::uint64_t bytes = 0;
  for (; !holder.queue.empty() && batch.chunks.size() < max_batch_chunks;
       holder.queue.pop_front()) {
    Wanted& next = holder.queue.front();
    if (failures_[next.chunk.file]) continue;
    bytes += size_of(*files_, next.chunk);
    if (!artifact::Bundle::holds(batch.chunks.size() + 1, bytes)) break;
    batch.chunks.push_back(std::move(next));
  }
  return batch;
}

void Download::holder_failed(Batch batch, const Error& error) {
  Holder& holder = holders_[batch.holder];
  const Moment now = dependencies_.loop.now();
  if (!holder.failing_since) holder.failing_since = now;
  if (now - *holder.failing_since >= dependencies_.holder_timeout)
    holder.given_up = Error{Code::busy, "cannot be downloaded: " + error.message};
  std::deque<Wanted> queued = std::exchange(holder.queue, {});
  for (Wanted& wanted : batch.chunks) assign(std::move(wanted));
  for (Wanted& wanted : queued) assign(std::move(wanted));
  if (holder.queue.empty()) return;
  holder.pause = dependencies_.loop.after(holder_retry_delay, [this] { request_more(); });
}

void Download::fetched(Batch batch, const FetchedBundle& result) {
  holders_[batch.holder].failing_since.reset();
  // A holder sends chunks unchecked. Only after a mismatch is it asked to find the damaged ones.
  if (result.is_corrupt && !std::exchange(batch.verify, true))
    return to_verify_.push_back(std::move(batch));
  for (const auto& [position, error] : result.not_stored)
    if (std::optional<Error>& failure = failures_[batch.chunks[position].chunk.file]; !failure)
      failure = error;
  for (std::size_t i = 0; i < batch.chunks.size(); ++i) {
    if (!result.is_corrupt && !std::ranges::binary_search(result.unreadable, i)) {
      done_bytes_ += size_of(*files_, batch.chunks[i].chunk);
      continue;
    }
    batch.chunks[i].lacking.push_back(batch.holder);
    assign(batch.chunks[i]);
  }
  if (dependencies_.progress)
    dependencies_.progress((*files_)[batch.chunks.back().chunk.file].path, done_bytes_,
                           needed_bytes_);
}

void Download::finish() {
  holders_.clear();
  offload(
      [files = files_, target = target_, failures = std::move(failures_)]() mutable {
        target->finish(*files, failures);
        return std::move(failures);
      },
      [this](Failures failures) { std::exchange(done_, nullptr)(std::move(failures)); });
}

}  // namespace gpl::transfer
