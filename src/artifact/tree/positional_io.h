#pragma once

#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "gpl/core/shared_bytes.h"

namespace gpl::artifact {

/// Reads `size` bytes at `offset`, or fewer at the end of the file. Sets errno on failure.
inline std::optional<SharedBytes> read_at(int file, std::uint64_t offset, std::size_t size) {
  const Buffer bytes = allocate_buffer(size);
  std::size_t done = 0;
  while (done < size) {
    const ssize_t got =
        ::pread(file, bytes.get() + done, size - done, static_cast<off_t>(offset + done));
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return std::nullopt;
    if (got == 0) break;
    done += static_cast<std::size_t>(got);
  }
  return SharedBytes(bytes, done);
}

/// Writes all of `bytes` at `offset`. Sets errno on failure.
inline bool write_at(int file, std::uint64_t offset, std::string_view bytes) {
  for (std::size_t done = 0; done < bytes.size();) {
    const ssize_t put =
        ::pwrite(file, bytes.data() + done, bytes.size() - done, static_cast<off_t>(offset + done));
    if (put < 0 && errno == EINTR) continue;
    if (put < 0) return false;
    done += static_cast<std::size_t>(put);
  }
  return true;
}

}  // namespace gpl::artifact
