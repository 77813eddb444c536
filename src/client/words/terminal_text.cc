// Measures, cuts, wraps and styles text for a terminal.
#include <algorithm>
#include <utility>

#include "gpl/client/text_table.h"
#include "gpl/core/utf8.h"

namespace gpl::client {
namespace {

/// A character or a style sequence.
struct Glyph {
  std::string_view bytes;
  std::size_t width = 0;
  bool is_style = false;
};

/// Removes the first glyph from `text`, which must not be empty.
Glyph take_glyph(std::string_view& text) {
  const auto take = [&](std::size_t size) {
    return std::exchange(text, text.substr(size)).substr(0, size);
  };
  if (text.starts_with("\x1b["))
    if (const std::size_t end = text.find_first_not_of("0123456789;", 2);
        end != text.npos && text[end] == 'm')
      return {take(end + 1), 0, true};
  if (static_cast<unsigned char>(text.front()) < 0x80) return {take(1), 1};
  const auto [bytes, code] = first_character(text);
  return {take(bytes.size()), code ? column_count(*code) : 1};
}

}  // namespace

std::string styled(std::string text, Style style, bool has_colour) {
  if (!has_colour || text.empty()) return text;
  switch (style) {
    case Style::plain:
      break;
    case Style::bold:
      return "\x1b[1m" + text + "\x1b[22m";
    case Style::dim:
      return "\x1b[2m" + text + "\x1b[22m";
    case Style::good:
      return "\x1b[32m" + text + "\x1b[39m";
    case Style::warning:
      return "\x1b[33m" + text + "\x1b[39m";
    case Style::bad:
      return "\x1b[31m" + text + "\x1b[39m";
    case Style::selected:
      return "\x1b[7m" + text + "\x1b[27m";
  }
  return text;
}

std::size_t shown_width(std::string_view text) {
  std::size_t width = 0;
  while (!text.empty()) width += take_glyph(text).width;
  return width;
}

std::string shortened(std::string_view text, std::size_t width, std::size_t kept_end) {
  const std::size_t total = shown_width(text);
  if (total <= width) return std::string(text);
  if (width == 0) return "";
  std::string out;
  bool is_cut = false;
  for (std::size_t column = 0; !text.empty();) {
    const Glyph glyph = take_glyph(text);
    const bool is_in_end = kept_end > 0 && column >= total - kept_end;
    column += glyph.width;
    if (glyph.is_style || column < width - kept_end || is_in_end)
      out += glyph.bytes;
    else if (!std::exchange(is_cut, true))
      out += "…";
  }
  return out;
}

std::string wrapped(std::string_view text, std::size_t indent, std::size_t width) {
  std::string out;
  std::size_t column = indent;
  while (!text.empty()) {
    const std::size_t end = std::min(text.find(' '), text.size());
    const std::string_view word = text.substr(0, end);
    if (column > indent && column + 1 + shown_width(word) > width) {
      out += "\n" + std::string(indent, ' ');
      column = indent;
    } else if (column > indent) {
      out += ' ';
      ++column;
    }
    out += word;
    column += shown_width(word);
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return out;
}

std::vector<std::string> folded(std::string_view text, std::size_t width) {
  std::vector<std::string> pieces(1);
  for (std::size_t column = 0; !text.empty();) {
    const Glyph glyph = take_glyph(text);
    if (column > 0 && column + glyph.width > width) {
      pieces.emplace_back();
      column = 0;
    }
    pieces.back() += glyph.bytes;
    column += glyph.width;
  }
  return pieces;
}

}  // namespace gpl::client
