#include "net/incoming.h"

#include <algorithm>
#include <memory>
#include <string>

namespace gpl::net {
namespace {

constexpr std::size_t read_buffer_bytes = std::size_t{256} << 10U;
constexpr std::size_t min_large_frame_bytes = std::size_t{512} << 10U;
constexpr std::size_t min_offloaded_read_bytes = std::size_t{128} << 10U;
/// A multiple of a full record, so that usually none has to move to the next buffer.
constexpr std::size_t record_buffer_bytes = 8 * (2 + auth::record_limit_bytes);
/// Bytes after a large frame are copied, so a read takes little more than the next header.
constexpr std::size_t read_ahead_bytes = 4096;

char* thread_read_buffer() {
  thread_local const Buffer buffer = allocate_buffer(read_buffer_bytes);
  return buffer.get();
}

}  // namespace

void Incoming::LargeFrame::renew_records(std::string_view start) {
  Buffer fresh = allocate_buffer(record_buffer_bytes);
  begin = 0;
  end = start.copy(fresh.get(), start.size());
  records = std::move(fresh);
}

bool Incoming::has_space() const {
  return !large_ ||
         (large_->filled < large_->size && jobs_.size() <= 2 * CipherJobs::thread_count());
}

std::span<char> Incoming::space() {
  if (!large_) return {thread_read_buffer(), read_buffer_bytes};
  LargeFrame& frame = *large_;
  std::size_t missing = frame.size - frame.filled;
  if (!opener_) return {frame.payload.get() + frame.filled, missing + read_ahead_bytes};
  if (frame.end == record_buffer_bytes) frame.renew_records(frame.pending_records());
  missing = auth::Sealer::sealed_size(missing);
  missing -= std::min(missing, frame.pending_records().size());
  return {frame.records.get() + frame.end,
          std::min(record_buffer_bytes - frame.end, missing + read_ahead_bytes)};
}

void Incoming::filled(std::size_t count) {
  if (!decryption_.ok()) return;
  if (!large_) {
    feed({thread_read_buffer(), count});
  } else if (opener_) {
    large_->end += count;
    decrypt_large_frame();
  } else {
    large_->filled += count;
  }
}

void Incoming::feed(std::string_view bytes) {
  if (!opener_) return frames_.feed(bytes);
  thread_local std::string plain;
  plain.clear();
  decryption_ = opener_->open(bytes, plain);
  frames_.feed(plain);
}

void Incoming::decrypt_large_frame() {
  LargeFrame& frame = *large_;
  const auto batch = std::make_shared<auth::Opener::Batch>(
      opener_->split_off(frame.pending_records(), frame.size - frame.filled));
  // `records` keeps the batch's input alive.
  auto work = [batch, records = frame.records, payload = frame.payload, at = frame.filled] {
    return batch->open(payload.get() + at);
  };
  frame.begin += batch->records.size();
  frame.filled += batch->plain_bytes;
  if (batch->records.size() < min_offloaded_read_bytes)
    decryption_ = work();
  else
    jobs_.add(std::move(work));
}

Result<std::optional<std::string_view>> Incoming::next(SharedBytes& owner) {
  if (large_) {
    for (; decryption_.ok() && jobs_.finished(0) != nullptr; jobs_.pop_front())
      decryption_ = jobs_.finished(0)->status;
    if (decryption_.ok() && jobs_.empty() && large_->filled >= large_->size) {
      owner = finish_large_frame();
      return std::optional(owner.view());
    }
  } else {
    auto payload = frames_.next();
    if (!payload.ok() || payload.value()) return payload;
    start_large_frame();
  }
  if (decryption_.ok()) return std::optional<std::string_view>();
  return Error{decryption_.error().code, "reading: " + decryption_.error().message};
}

void Incoming::start_large_frame() {
  const auto partial = frames_.take_partial(min_large_frame_bytes);
  if (!partial) return;
  // The last record or read may reach beyond the frame.
  static_assert(read_ahead_bytes <= auth::record_limit_bytes);
  large_ = LargeFrame{allocate_buffer(partial->payload_bytes + auth::record_limit_bytes),
                      partial->payload_bytes};
  large_->filled = partial->start.copy(large_->payload.get(), partial->start.size());
  if (opener_) large_->renew_records(opener_->take_partial());
}

SharedBytes Incoming::finish_large_frame() {
  const LargeFrame frame = *std::exchange(large_, std::nullopt);
  frames_.feed({frame.payload.get() + frame.size, frame.filled - frame.size});
  if (opener_) feed(frame.pending_records());
  return {frame.payload, frame.size};
}

bool Incoming::within_message() const {
  return large_ || frames_.within_frame() || (opener_ && opener_->within_record());
}

void Incoming::clear() {
  jobs_.clear();
  large_.reset();
}

}  // namespace gpl::net
