#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/posix/fd.h"

namespace gpl::attempt {

/// The keeper appends its records as frames, which consist of
///
///   4 bytes  length of the payload, little endian; 0: here is the end
///   8 bytes  XXH64 of the payload, little endian; its seed is the checksum of the frame before
///            (of the first one: what the file says), so that no frame outlives one before it
///   payload
struct Frame {
  std::string_view payload;
  std::uint64_t checksum = 0;
  std::size_t bytes = 0;  ///< with its head
};
/// Returns its checksum.
std::uint64_t append_frame(std::string& to, std::string_view payload, std::uint64_t seed);
/// Nothing where there is no whole frame.
std::optional<Frame> read_frame(std::string_view bytes, std::uint64_t seed);

/// An open file of frames, followed by zeros that hold disk space for more. It never syncs.
struct JournalFile {
  static constexpr std::size_t size_step = std::size_t{64} * 1024;

  bool has_room(std::size_t bytes) const { return end + bytes <= size; }
  /// Extends the file to a multiple of `size_step`, unless it has that room already.
  Status make_room(std::size_t bytes);
  /// Writes one frame for each payload, with one system call. Requires the room.
  Status append(const std::vector<std::string_view>& payloads);
  /// The room that a payload takes.
  static std::size_t frame_bytes(std::string_view payload);

  posix::Fd descriptor;
  std::uint64_t checksum = 0;  ///< of the last frame
  std::size_t end = 0;         ///< of the last frame
  std::size_t size = 0;
};

}  // namespace gpl::attempt
