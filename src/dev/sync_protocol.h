#pragma once

#include <cstddef>
#include <initializer_list>
#include <string>
#include <string_view>

#include "gpl/core/result.h"

/// The protocol of `gpl dev --sync`. docs/internals/sessions.md describes the exchange.
namespace gpl::dev {

/// The ssh command that starts the receiver, and the end of its first field.
inline constexpr std::string_view sync_command = "gpl-sync-1";
inline constexpr std::size_t max_offers = 1000;  ///< in one batch
/// Starts a request to run a command. Only sessions with a JobLayout are known to accept it.
inline constexpr std::string_view run_request = "run";
inline constexpr std::size_t max_run_bytes = std::size_t{256} << 20U;  ///< of input or output

/// The receiver's responses to an offer.
namespace verdict {
inline constexpr std::string_view wanted = "wanted";    ///< the sender must send the bytes
inline constexpr std::string_view applied = "applied";  ///< the session has the sender's version
inline constexpr std::string_view same = "same";      ///< the session made the same content itself
inline constexpr std::string_view edited = "edited";  ///< the session keeps its own version
inline constexpr std::string_view stale = "stale";    ///< the bytes were not the offered ones
inline constexpr std::string_view failed = "failed";
}  // namespace verdict

/// Identifies what is at a path: "" for nothing, "d" for a directory, or else a letter and a hash.
/// The letter is f for a file, x for an executable one, and l for a link, which is not followed.
Result<std::string> content_at(int directory, const std::string& path);

/// Appends each field and a NUL byte.
void append_fields(std::string& text, std::initializer_list<std::string_view> fields);

/// Reads such fields from a blocking descriptor, which it does not own. After an error or at the
/// end of the input, it returns empty strings and `ok` is false.
class FieldReader {
 public:
  explicit FieldReader(int descriptor) : descriptor_(descriptor) {}

  /// A field of more than 1 MiB is an error.
  std::string field();
  /// Returns from 1 to `max_bytes` raw bytes.
  std::string bytes(std::size_t max_bytes);
  /// Reads a field with a size of up to `max_run_bytes`, and then that many bytes.
  std::string sized_bytes();
  bool ok() const { return is_ok_; }

 private:
  void fill();

  int descriptor_;
  std::string buffer_;
  std::size_t position_ = 0;
  bool is_ok_ = true;
};

}  // namespace gpl::dev
