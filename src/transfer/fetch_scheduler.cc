#include "gpl/transfer/fetch_scheduler.h"

#include <algorithm>
#include <thread>

#include "gpl/artifact/chunk.h"

namespace gpl::transfer {
namespace {

std::size_t max_storing_bundles() {
  static const std::size_t count = std::clamp(std::thread::hardware_concurrency(), 4U, 16U);
  return count;
}

FetchedBundle verify_and_store(const BundleOrder& order, const wire::ChunksAre& response) {
  FetchedBundle fetched;
  std::vector<std::size_t> sent;
  for (std::size_t i = 0; i < order.request.chunks.size(); ++i)
    (std::ranges::binary_search(*response.unreadable, i) ? fetched.unreadable : sent).push_back(i);
  const Result<std::vector<artifact::Chunk>> chunks = artifact::Bundle::open(response.bundle);
  const auto matches = [&](std::size_t position, const artifact::Chunk& chunk) {
    return chunk.id().bytes() == order.request.chunks[position] &&
           (order.sizes.empty() || chunk.bytes().size() == order.sizes[position]);
  };
  fetched.is_corrupt = !chunks.ok() || !std::ranges::equal(sent, chunks.value(), matches);
  for (std::size_t i = 0; !fetched.is_corrupt && i < sent.size(); ++i)
    if (Status stored = order.store(sent[i], chunks.value()[i]); !stored.ok())
      fetched.not_stored.emplace_back(sent[i], std::move(stored).error());
  return fetched;
}

}  // namespace

FetchScheduler::~FetchScheduler() {
  for (auto& [number, request] : requests_)
    if (request.cancel) request.cancel();
}

void FetchScheduler::fill() {
  const std::size_t window = std::min(window_, deps_.max_requests);
  while (requests_.size() < window &&
         requests_.size() + storing_ < window + max_storing_bundles()) {
    std::optional<BundleOrder> order = deps_.next();
    if (!order) return;
    const Moment now = deps_.loop.now();
    if (requests_to(order->source) == 0) heard_at_[order->source] = now;
    const std::uint64_t number = next_number_++;
    Request& request = requests_.emplace(number, Request{*std::move(order), now}).first->second;
    request.cancel = deps_.request(
        request.order.source, request.order.request,
        [this, alive = std::weak_ptr(alive_), number](Result<wire::ChunksAre> response) {
          if (!alive.expired()) take_response(number, std::move(response));
        });
  }
}

void FetchScheduler::take_response(std::uint64_t number, Result<wire::ChunksAre> response) {
  auto entry = requests_.extract(number);
  if (entry.empty()) return;
  BundleOrder& order = entry.mapped().order;
  const auto done = std::exchange(order.done, nullptr);
  if (!response.ok()) {
    window_ = min_window;
    return done({std::move(response).error()});
  }
  const Moment now = heard_at_[order.source] = deps_.loop.now();
  adapt_window(order.source, now - entry.mapped().sent_at);
  ++storing_;
  const auto fetched = std::make_shared<FetchedBundle>();
  deps_.offload(
      [fetched, order = std::move(order), chunks = std::move(response).value()] {
        *fetched = verify_and_store(order, chunks);
      },
      [this, alive = std::weak_ptr(alive_), fetched, done] {
        if (alive.expired()) return;
        --storing_;
        done(std::move(*fetched));
      });
  fill();
}

/// While responses take no longer than the fastest one, the link has room for more. Once they take
/// much longer, further requests would only wait in the sender's memory.
void FetchScheduler::adapt_window(PeerId source, Duration latency) {
  const auto [entry, is_first] = min_latencies_.try_emplace(source, latency);
  const std::int64_t fastest_ms = (entry->second = std::min(entry->second, latency)).count_ms;
  if (is_first) return;
  if (2 * latency.count_ms < 3 * fastest_ms && requests_.size() + 1 >= window_)
    window_ = std::min(window_ + 1, max_window);
  else if (latency.count_ms > 3 * fastest_ms)
    window_ = std::max(window_ - 1, min_window);
}

std::vector<std::size_t> FetchScheduler::withdraw(PeerId source) {
  std::vector<std::size_t> tags;
  std::erase_if(requests_, [&](const auto& each) {
    const Request& request = each.second;
    if (request.order.source != source) return false;
    if (request.cancel) request.cancel();
    tags.push_back(request.order.tag);
    return true;
  });
  return tags;
}

std::size_t FetchScheduler::requests_to(PeerId source) const {
  return static_cast<std::size_t>(std::ranges::count_if(
      requests_, [&](const auto& each) { return each.second.order.source == source; }));
}

Duration FetchScheduler::silence_of(PeerId source) const {
  return requests_to(source) > 0 ? deps_.loop.now() - heard_at_.at(source) : Duration{};
}

}  // namespace gpl::transfer
