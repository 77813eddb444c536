#include "gpl/wire/frame.h"

#include <algorithm>
#include <cassert>
#include <cstdint>
#include <utility>

#include "gpl/core/bytes.h"

namespace gpl::wire {
namespace {

// A large payload goes on its own, by moving; small ones share a piece up to this size.
constexpr std::size_t large_payload_bytes = std::size_t{8} * 1024;
constexpr std::size_t shared_piece_bytes = std::size_t{64} * 1024;
// Memory that is not given back between frames.
constexpr std::size_t kept_capacity_bytes = std::size_t{4} * 1024;

}  // namespace

void FrameReader::feed(std::string_view bytes) {
  held_.erase(0, std::exchange(taken_, 0));
  held_.append(bytes);
}

Result<std::optional<std::string_view>> FrameReader::next() {
  const std::string_view rest = std::string_view(held_).substr(taken_);
  if (rest.size() >= frame_header_bytes) {
    const std::size_t length = read_le(rest, 0, frame_header_bytes);
    if (length == 0) return Error{Code::invalid, "empty frame"};
    if (length > limit_bytes_) {
      return Error{Code::too_large, "frame too large: " + std::to_string(length) +
                                        " bytes, but the limit is " + std::to_string(limit_bytes_)};
    }
    if (rest.size() >= frame_header_bytes + length) {
      taken_ += frame_header_bytes + length;
      return std::optional(rest.substr(frame_header_bytes, length));
    }
  } else if (rest.empty() && held_.capacity() > kept_capacity_bytes) {
    // Not by assignment: that of a short string keeps the memory.
    std::string().swap(held_);
    taken_ = 0;
  }
  return std::optional<std::string_view>();
}

std::optional<FrameReader::Partial> FrameReader::take_partial(std::size_t min_bytes) {
  const std::string_view rest = std::string_view(held_).substr(taken_);
  if (rest.size() < frame_header_bytes) return std::nullopt;
  const std::size_t length = read_le(rest, 0, frame_header_bytes);
  if (length < min_bytes) return std::nullopt;
  taken_ = held_.size();
  return Partial{length, rest.substr(frame_header_bytes)};
}

void FrameWriter::add(ByteChain payload) {
  const std::size_t size = payload.size();
  assert(size > 0 && size <= frame_limit_bytes);
  queued_bytes_ += frame_header_bytes + size;
  if (pieces_.empty() || !pieces_.back().large.empty() ||
      pieces_.back().small.size() >= shared_piece_bytes) {
    pieces_.emplace_back();
  }
  append_le(pieces_.back().small, size, frame_header_bytes);
  if (size < large_payload_bytes) {
    pieces_.back().small += std::move(payload).take_string();
  } else {
    for (SharedBytes& part : std::move(payload).take_parts())
      pieces_.push_back({std::move(part), {}});
  }
}

std::size_t FrameWriter::gather(std::span<std::string_view> pieces) const {
  const std::size_t count = std::min(pieces.size(), pieces_.size());
  for (std::size_t i = 0; i < count; ++i) pieces[i] = pieces_[i].view();
  if (count > 0) pieces[0].remove_prefix(written_);
  return count;
}

void FrameWriter::wrote(std::size_t bytes) {
  assert(bytes <= queued_bytes_);
  queued_bytes_ -= bytes;
  written_ += bytes;
  while (!pieces_.empty() && written_ >= pieces_.front().view().size()) {
    written_ -= pieces_.front().view().size();
    pieces_.pop_front();
  }
}

void FrameWriter::clear() {
  pieces_.clear();
  written_ = 0;
  queued_bytes_ = 0;
}

}  // namespace gpl::wire
