#include "gpl/core/user_text.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/core/utf8.h"

namespace gpl {
namespace {

constexpr std::string_view utf8_mark = "\xef\xbb\xbf";
constexpr std::string_view utf16_le_mark = "\xff\xfe";
constexpr std::string_view utf16_be_mark = "\xfe\xff";

bool is_utf32(std::string_view bytes) {
  return bytes.starts_with(std::string_view("\xff\xfe\0\0", 4)) ||
         bytes.starts_with(std::string_view("\0\0\xfe\xff", 4));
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
  return bytes.starts_with(utf16_le_mark) || bytes.starts_with(utf16_be_mark);
}

Result<std::string> decode_text(std::string bytes) {
  if (is_utf32(bytes)) return Error{Code::invalid, "is encoded in UTF-32. Save it as UTF-8"};
  if (is_utf16(bytes)) {
    std::optional<std::string> converted = utf8_of_utf16(bytes, bytes.starts_with(utf16_be_mark));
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

}  // namespace gpl
