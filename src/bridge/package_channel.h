#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/posix/loop.h"

namespace gpl::bridge {

/// The first three are those of client::FunctionCalls::Answer.
enum class PackageEvent {
  value,
  raised,
  lost,
  printed,
  taken,
  ended,
  busy,
  hello,
  queued,
  lacks_values,
  repeatable
};

/// Standard input and output of `gpl python --serve` (gpl-protocol(7), FUNCTIONS).
class PackageChannel {
 public:
  /// With a loop, the events of one iteration are written together. The loop must not run after
  /// this object is destroyed.
  explicit PackageChannel(posix::Loop* loop) : loop_(loop) {}
  PackageChannel(const PackageChannel&) = delete;
  PackageChannel& operator=(const PackageChannel&) = delete;
  ~PackageChannel() { flush(); }

  /// Waits for the next message and returns its records. Returns none at the end of the input.
  static std::vector<std::string> read();
  /// Ignores errors, because the end of the input shows that the program is gone.
  void send(std::uint64_t id, PackageEvent event, std::uint64_t number = 0,
            std::string_view data = "");
  void flush();

 private:
  posix::Loop* loop_;
  std::string unwritten_;
};

}  // namespace gpl::bridge
