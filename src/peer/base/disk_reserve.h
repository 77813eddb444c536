#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "gpl/core/result.h"
#include "gpl/core/time.h"

namespace gpl::peer {

/// A part of the disk that is kept for jobs that run: nothing new is taken on when only that is
/// left.
class DiskReserve {
 public:
  explicit DiskReserve(std::string folder);

  /// Why nothing more is taken on; nothing when there is room. To be asked each time.
  std::optional<Error> shortage();
  /// The same, were so many bytes more on it.
  std::optional<Error> lacks_room(std::uint64_t bytes) const;
  /// The bytes beyond the reserve; 0 if that is unknown.
  std::uint64_t usable_bytes() const;
  /// Sentences that follow the message of a shortage.
  void set_advice(std::string advice);
  /// Of the whole disk; 0 when it does not say.
  std::uint64_t total_bytes() const { return total_bytes_; }
  std::uint64_t reserve_bytes() const { return reserve_bytes_; }

 private:
  std::optional<Error> look() const;

  std::string folder_;
  std::string advice_ = ". 'gpl data ls' shows what gpl stores";
  std::uint64_t total_bytes_ = 0;
  std::uint64_t reserve_bytes_ = 0;
  Instant looked_at_;
  std::optional<Error> shortage_;
};

}  // namespace gpl::peer
