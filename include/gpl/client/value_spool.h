#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "gpl/core/result.h"
#include "gpl/posix/fd.h"

namespace gpl::client {

/// Writes a large return value into a segment of the calling program while the value arrives, and
/// replaces its answer by the segment's name (gpl-protocol(7), FUNCTIONS). One object serves the
/// standard output of one attempt. A value for which there is no room stays in its answer.
class ValueSpool {
 public:
  ValueSpool() = default;
  ValueSpool(const ValueSpool&) = delete;
  ValueSpool& operator=(const ValueSpool&) = delete;
  ~ValueSpool() { discard(); }

  /// Appends `data` to `pending`, from which the caller has removed all complete answers.
  /// `directory` holds the program's segments, or is "". Fails if a segment cannot be read back.
  Status append(std::string& pending, std::string_view data, const std::string& directory);

 private:
  void start(std::string& pending, const std::string& directory);
  /// Puts the answer back into `pending`, as far as it was written.
  Status restore(std::string& pending);
  void discard();

  posix::Fd file_;  ///< valid while a value arrives
  std::string path_;
  std::string call_;  ///< the first word of the answer
  std::size_t size_bytes_ = 0;
  std::size_t written_bytes_ = 0;
  bool has_failed_ = false;
};

}  // namespace gpl::client
