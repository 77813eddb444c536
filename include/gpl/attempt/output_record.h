#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/wire/keeper_message.h"

/// A record is the whole output of an attempt that wrote little. Its packed form is a sequence of
/// pieces in the order of their writing, and is empty if there was no output. Each piece has the
/// stream (1 byte), the time in ms (8 bytes), the length (2 bytes) and the data. Numbers are little
/// endian.
namespace gpl::attempt {

inline constexpr std::size_t max_record_output_bytes = std::size_t{16} << 10U;
inline constexpr std::size_t max_packed_record_bytes = std::size_t{20} << 10U;

using StreamSizes = std::array<std::uint64_t, 2>;  ///< of stdout and stderr

struct RecordPiece {
  wire::OutputStream stream = wire::OutputStream::out;
  Instant written_at;
  std::string data;
};

struct OutputRecord {
  /// Returns nothing if `packed` is malformed or too large.
  static std::optional<OutputRecord> unpack(std::string_view packed);
  std::string pack() const;
  bool has_room(std::size_t bytes) const;
  /// Requires the room.
  void append(wire::OutputStream stream, std::string_view bytes, Instant at);
  std::string text_of(wire::OutputStream stream) const;

  std::vector<RecordPiece> pieces;
  StreamSizes sizes{};
};

/// Returns the records in the keeper's journal, which a peer may not have stored yet (blocking).
/// `attempts` is the path of STATE/attempts.
Result<std::map<Fence, OutputRecord>> read_journaled_records(const std::string& attempts);

}  // namespace gpl::attempt
