#include "gpl/core/user_text.h"

#include <cstdint>
#include <optional>
#include <utility>

#include <algorithm>
#include "gpl/core/text.h"

namespace gpl {
namespace {

constexpr std::string_view utf8_mark = "\xef\xbb\xbf";
constexpr std::string_view utf16_le_mark = "\xff\xfe";
constexpr std::string_view utf16_be_mark = "\xfe\xff";

bool is_utf32(std::string_view bytes) {
  return bytes.starts_with(std::string_view("\xff\xfe\0\0", 4)) ||
         bytes.starts_with(std::string_view("\0\0\xfe\xff", 4));
}

void append_utf8(std::string& text, std::uint32_t code) {
  const unsigned continuations = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  constexpr std::uint32_t leads[] = {0, 0xc0, 0xe0, 0xf0};
  text += static_cast<char>(leads[continuations] | code >> (6 * continuations));
  for (unsigned left = continuations; left-- > 0;)
    text += static_cast<char>(0x80U | (code >> (6 * left) & 0x3fU));
}

/// RFC 2781 section 2.2. iconv(3) would load a module at run time, which a static binary cannot.
std::optional<std::string> utf8_of_utf16(std::string_view bytes) {
  if (bytes.size() % 2 != 0) return std::nullopt;
  const std::size_t high = bytes.starts_with(utf16_be_mark) || bytes.front() == '\0' ? 0 : 1;
  const auto unit_at = [&](std::size_t at) -> std::uint32_t {
    return static_cast<unsigned char>(bytes[at + high]) * 256U +
           static_cast<unsigned char>(bytes[at + 1 - high]);
  };
  std::string text;
  text.reserve(bytes.size() / 2);
  for (std::size_t at = 0; at < bytes.size(); at += 2) {
    std::uint32_t code = unit_at(at);
    if (code >= 0xd800 && code < 0xe000) {
      at += 2;
      const std::uint32_t low = at < bytes.size() ? unit_at(at) : 0;
      if (code >= 0xdc00 || low < 0xdc00 || low >= 0xe000) return std::nullopt;
      code = 0x10000 + ((code - 0xd800) << 10U) + (low - 0xdc00);
    }
    append_utf8(text, code);
  }
  return text;
}

/// Concatenated files have a mark at the start of a later line, and a file that was converted twice
/// has CR CR LF.
void normalize_lines(std::string& text) {
  if (text.find('\r') == text.npos && text.find(utf8_mark) == text.npos) return;
  // In a file that has LF, a lone CR is data, as in a sed command.
  const bool cr_ends_line = text.find('\n') == text.npos;
  std::size_t size = 0;
  for (std::string_view rest = text; !rest.empty();) {
    if (rest.starts_with(utf8_mark) && (size == 0 || text[size - 1] == '\n')) {
      rest.remove_prefix(utf8_mark.size());
      continue;
    }
    const std::size_t taken = rest.starts_with("\r\r\n") ? 3 : rest.starts_with("\r\n") ? 2 : 1;
    const char next = rest.front() == '\r' && (taken > 1 || cr_ends_line) ? '\n' : rest.front();
    rest.remove_prefix(taken);
    text[size++] = next;
  }
  text.resize(size);
}

}  // namespace

bool is_utf16(std::string_view bytes) {
  if (bytes.starts_with(utf16_le_mark) || bytes.starts_with(utf16_be_mark)) return true;
  if (bytes.size() < 4) return false;
  const auto is_nul = [&](std::size_t at) { return bytes[at] == '\0'; };
  return is_nul(0) != is_nul(1) && is_nul(0) == is_nul(2) && is_nul(1) == is_nul(3);
}

Result<std::string> decode_text(std::string bytes) {
  if (is_utf32(bytes)) return Error{Code::invalid, "is encoded in UTF-32. Save it as UTF-8"};
  if (is_utf16(bytes)) {
    std::optional<std::string> converted = utf8_of_utf16(bytes);
    if (!converted)
      return Error{Code::invalid,
                   "starts as UTF-16, but is damaged or mixes encodings. Save it as UTF-8"};
    bytes = *std::move(converted);
  }
  normalize_lines(bytes);
  return bytes;
}

std::vector<std::string_view> split_lines(std::string_view text) {
  if (text.empty()) return {};
  if (text.ends_with('\n')) text.remove_suffix(1);
  return split(text, '\n');
}

bool is_blank_line(std::string_view line) { return trimmed(line).empty(); }

bool is_variable_name(std::string_view name) {
  return !name.empty() && !is_digit(name.front()) &&
         std::ranges::all_of(name, [](char c) { return is_alphanumeric(c) || c == '_'; });
}

bool looks_secret(std::string_view name) {
  const std::string lower = to_lower(name);
  // TOKENIZERS_PARALLELISM and MAX_TOKENS are not secret.
  if (lower.find("passw") != lower.npos || lower.find("secret") != lower.npos ||
      lower.ends_with("token"))
    return true;
  return std::ranges::any_of(split(lower, '_'), [](std::string_view part) {
    return std::ranges::count(split("token key apikey pass pwd pat credentials auth", ' '), part) >
           0;
  });
}

}  // namespace gpl
