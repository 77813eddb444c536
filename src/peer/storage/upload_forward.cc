#include "peer/storage/upload_forward.h"

#include <algorithm>
#include <set>
#include <utility>

namespace gpl::peer {
namespace {

/// The limit for waiting bundles, and for those in flight.
constexpr std::size_t max_forwarded_bundles = 8;

}  // namespace

void UploadForward::add(Item item) {
  if (is_stopped_ || waiting_.size() >= max_forwarded_bundles) return;
  waiting_.push_back(std::move(item));
  fill();
}

void UploadForward::stop() {
  is_stopped_ = true;
  waiting_.clear();
}

void UploadForward::fill() {
  for (; !waiting_.empty() && in_flight_ < window_; waiting_.pop_front()) {
    ++in_flight_;
    std::vector<ContentId> ids;
    for (const artifact::Chunk& chunk : *waiting_.front().chunks)
      ids.emplace_back(chunk.id().bytes());
    query(std::move(ids), [this, item = waiting_.front()](const std::vector<ContentId>& missing) {
      !missing.empty() && !is_stopped_ ? send(item, missing) : finish_item();
    });
  }
}

void UploadForward::query(std::vector<ContentId> ids,
                          std::function<void(const std::vector<ContentId>&)> missing) {
  wire::AskChunks request{std::move(ids), tree_bytes_};
  if (is_worker_) request.forward_for->emplace();
  (void)far_.ask(target_, std::move(request),
                 [this, missing = std::move(missing)](const Result<wire::Answer>& response) {
                   const auto* absent = response.ok()
                                            ? std::get_if<wire::ChunksMissing>(&response.value())
                                            : nullptr;
                   absent != nullptr ? missing(absent->chunks) : stop();
                 });
}

void UploadForward::send(const Item& item, const std::vector<ContentId>& missing) {
  pool_.ask(
      ticket_,
      [item, missing] {
        const std::set<std::string_view> wanted(missing.begin(), missing.end());
        artifact::Bundle bundle;
        for (const artifact::Chunk& chunk : *item.chunks)
          if (wanted.contains(chunk.id().bytes()) && bundle.has_room_for(chunk)) bundle.add(chunk);
        if (!item.position) return wire::PutChunks{bundle.close(true)};
        return wire::PutChunks{bundle.close(true), ContentId(item.position->file.bytes()),
                               item.position->index};
      },
      [this, id = missing.front()](wire::PutChunks put) {
        far_.forget(far_.ask(target_, std::move(put), {}));
        // A put has no response, but the target answers the next query only after writing it.
        query({id}, [this](const std::vector<ContentId>&) { finish_item(); });
      },
      Pool::Length::lengthy);
}

void UploadForward::finish_item() {
  --in_flight_;
  window_ = std::min(window_ + 1, max_forwarded_bundles);
  fill();
}

}  // namespace gpl::peer
