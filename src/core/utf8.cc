#include "gpl/core/utf8.h"

#include <utf8cpp/utf8.h>
#include <utf8proc.h>

#include <algorithm>
#include <iterator>
#include <memory>

#include "gpl/core/bytes.h"
#include "gpl/core/text.h"

namespace gpl {

Utf8Character first_character(std::string_view text) {
  utf8proc_int32_t code = 0;
  const utf8proc_ssize_t size = utf8proc_iterate(
      reinterpret_cast<const utf8proc_uint8_t*>(text.data()), std::ssize(text), &code);
  if (size <= 0) return {text.substr(0, 1), std::nullopt};
  return {text.substr(0, static_cast<std::size_t>(size)), static_cast<std::uint32_t>(code)};
}

/// wcwidth(3) needs locale files, which a static binary lacks.
std::size_t column_count(std::uint32_t code) {
  return static_cast<std::size_t>(utf8proc_charwidth(static_cast<utf8proc_int32_t>(code)));
}

std::string_view utf8_prefix(std::string_view text, std::size_t max_bytes) {
  if (text.size() <= max_bytes) return text;
  while (max_bytes > 0 && (static_cast<unsigned char>(text[max_bytes]) & 0xc0U) == 0x80U)
    --max_bytes;
  return text.substr(0, max_bytes);
}

std::string fold_case(std::string_view text) {
  utf8proc_uint8_t* folded = nullptr;
  if (std::ranges::all_of(text, [](unsigned char c) { return c < 0x80; })) return to_lower(text);
  const utf8proc_ssize_t size =
      utf8proc_map(reinterpret_cast<const utf8proc_uint8_t*>(text.data()), std::ssize(text),
                   &folded, static_cast<utf8proc_option_t>(UTF8PROC_COMPOSE | UTF8PROC_CASEFOLD));
  const std::unique_ptr<utf8proc_uint8_t, void (*)(void*)> owner(folded, ::free);
  return size < 0 ? to_lower(text) : std::string(folded, folded + size);
}

/// iconv(3) would load a module at run time, which a static binary cannot.
std::optional<std::string> utf8_of_utf16(std::string_view bytes, bool is_big_endian) {
  if (bytes.size() % 2 != 0) return std::nullopt;
  std::u16string units(bytes.size() / 2, u'\0');
  for (std::size_t i = 0; i < units.size(); ++i)
    units[i] = static_cast<char16_t>(is_big_endian ? read_big_endian<std::uint16_t>(bytes, 2 * i)
                                                   : read_le(bytes, 2 * i, 2));
  try {
    return utf8::utf16to8(units);
  } catch (const utf8::exception&) {
    return std::nullopt;
  }
}

}  // namespace gpl
