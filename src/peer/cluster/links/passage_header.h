#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "gpl/core/bytes.h"
#include "gpl/core/id.h"

namespace gpl::peer {

/// Follows the handshake of a connection to a relay, unencrypted. A forged header can only make the
/// handshake between the two ends fail.
struct PassageHeader {
  static constexpr std::size_t size_bytes = 9;
  PeerId other;
  bool is_caller = false;  ///< otherwise the sender responds to a call of `other`

  std::string encode() const {
    std::string bytes;
    append_le(bytes, other.value, 8);
    return bytes + static_cast<char>(is_caller);
  }
  /// Requires `size_bytes` bytes.
  static PassageHeader decode(std::string_view bytes) {
    return {PeerId{read_u64(bytes, 0)}, bytes[8] != 0};
  }
};

}  // namespace gpl::peer
