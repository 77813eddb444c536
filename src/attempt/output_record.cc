#include "gpl/attempt/output_record.h"

#include "gpl/core/bytes.h"

namespace gpl::attempt {
namespace {

constexpr std::size_t piece_header_bytes = 11;
constexpr Duration piece_time_resolution = milliseconds(10);

}  // namespace

std::optional<OutputRecord> OutputRecord::unpack(std::string_view packed) {
  OutputRecord record;
  while (!packed.empty()) {
    if (packed.size() < piece_header_bytes) return std::nullopt;
    const std::uint64_t stream = read_le(packed, 0, 1);
    const Instant at{static_cast<std::int64_t>(read_u64(packed, 1))};
    const std::uint64_t length = read_le(packed, 9, 2);
    packed.remove_prefix(piece_header_bytes);
    if (stream > 1 || length == 0 || length > packed.size() || !record.has_room(length))
      return std::nullopt;
    record.pieces.push_back(
        {static_cast<wire::OutputStream>(stream), at, std::string(packed.substr(0, length))});
    record.sizes[stream] += length;
    packed.remove_prefix(length);
  }
  return record;
}

std::string OutputRecord::pack() const {
  std::string packed;
  for (const RecordPiece& piece : pieces) {
    packed += static_cast<char>(piece.stream);
    append_le(packed, static_cast<std::uint64_t>(piece.written_at.since_epoch_ms), 8);
    append_le(packed, piece.data.size(), 2);
    packed += piece.data;
  }
  return packed;
}

bool OutputRecord::has_room(std::size_t bytes) const {
  const std::uint64_t total = sizes[0] + sizes[1] + bytes;
  return total <= max_record_output_bytes &&
         total + (pieces.size() + 1) * piece_header_bytes <= max_packed_record_bytes;
}

void OutputRecord::append(wire::OutputStream stream, std::string_view bytes, Instant at) {
  if (bytes.empty()) return;
  if (pieces.empty() || pieces.back().stream != stream || at < pieces.back().written_at ||
      at - pieces.back().written_at >= piece_time_resolution)
    pieces.push_back({stream, at, {}});
  pieces.back().data += bytes;
  sizes[static_cast<std::size_t>(stream)] += bytes.size();
}

std::string OutputRecord::text_of(wire::OutputStream stream) const {
  std::string text;
  for (const RecordPiece& piece : pieces)
    if (piece.stream == stream) text += piece.data;
  return text;
}

}  // namespace gpl::attempt
