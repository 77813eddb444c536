#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "gpl/core/time.h"

namespace gpl::client {

/// "[==========>         ]": so much of it, from 0 to 1.
std::string progress_bar(double part);

/// A line of stderr, a terminal, that is written over while something takes long.
class ProgressLine {
 public:
  ProgressLine() = default;
  ProgressLine(const ProgressLine&) = delete;
  ProgressLine& operator=(const ProgressLine&) = delete;
  ~ProgressLine() { clear(); }

  /// As much of it as the terminal is wide.
  void show(std::string words);
  /// To be called before anything else is written there.
  void clear();

 private:
  bool shown_ = false;
};

/// What is shown while bytes travel, once that has taken more than a moment:
///
///   ckpt/epoch-3.pt  412 MB  [===========>        ] 61 %  98 MB/s  2s left
class TransferLine {
 public:
  /// `shows`: else it does nothing.
  explicit TransferLine(bool shows) : shows_(shows) {}
  /// To be called as often as one likes; the rate is counted from the first call.
  void show(const std::string& what, std::uint64_t here_bytes, std::uint64_t all_bytes);

 private:
  bool shows_;
  ProgressLine line_;
  std::optional<Instant> began_;
  std::uint64_t first_bytes_ = 0;
  Instant shown_at_;
};

}  // namespace gpl::client
