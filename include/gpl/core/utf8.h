#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace gpl {

struct Utf8Character {
  std::string_view bytes;
  std::optional<std::uint32_t> code;  ///< absent for a byte that starts no valid sequence
};

/// Requires a text that is not empty.
Utf8Character first_character(std::string_view text);

/// The number of terminal columns that the character takes: 0, 1 or 2.
std::size_t column_count(std::uint32_t code);

/// The longest prefix of at most `max_bytes` that does not end inside a character.
std::string_view utf8_prefix(std::string_view text, std::size_t max_bytes);

/// The form in which a search compares texts: composed, and with Unicode's case folding. In invalid
/// UTF-8, only the ASCII letters change.
std::string fold_case(std::string_view text);

/// Returns nothing for invalid UTF-16.
std::optional<std::string> utf8_of_utf16(std::string_view bytes, bool is_big_endian);

}  // namespace gpl
