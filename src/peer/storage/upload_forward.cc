#include "peer/storage/upload_forward.h"

#include <algorithm>
#include <utility>

namespace gpl::peer {
namespace {

/// The limit for waiting chunks, and for those in flight.
constexpr std::size_t max_forwarded_chunks = 8;

}  // namespace

void UploadForward::add(std::shared_ptr<const artifact::Chunk> chunk,
                        const artifact::FilePosition& position) {
  if (is_stopped_ || waiting_.size() >= max_forwarded_chunks) return;
  waiting_.push_back({std::move(chunk), position});
  fill();
}

void UploadForward::stop() {
  is_stopped_ = true;
  waiting_.clear();
}

void UploadForward::fill() {
  for (; !waiting_.empty() && in_flight_ < window_; waiting_.pop_front()) {
    ++in_flight_;
    query(waiting_.front().chunk->id(), [this, item = waiting_.front()](bool is_missing) {
      is_missing && !is_stopped_ ? send(item) : finish_item();
    });
  }
}

void UploadForward::query(const artifact::Digest& id, std::function<void(bool)> done) {
  const wire::AskChunks request{{ContentId(id.bytes())}, tree_bytes_};
  (void)far_.ask(
      target_, request, [this, done = std::move(done)](const Result<wire::Answer>& response) {
        const auto* missing =
            response.ok() ? std::get_if<wire::ChunksMissing>(&response.value()) : nullptr;
        missing != nullptr ? done(!missing->chunks.empty()) : stop();
      });
}

void UploadForward::send(const Item& item) {
  pool_.ask(
      ticket_,
      [item] {
        artifact::Bundle bundle;
        bundle.add(*item.chunk);
        return wire::PutChunks{bundle.close(true), ContentId(item.position.file.bytes()),
                               item.position.index};
      },
      [this, id = item.chunk->id()](wire::PutChunks put) {
        far_.forget(far_.ask(target_, std::move(put), {}));
        // A put has no response, but the target answers the next query only after writing it.
        query(id, [this](bool) { finish_item(); });
      },
      Pool::Length::lengthy);
}

void UploadForward::finish_item() {
  --in_flight_;
  window_ = std::min(window_ + 1, max_forwarded_chunks);
  fill();
}

}  // namespace gpl::peer
