#include <algorithm>
#include <cstdint>

#include "gpl/core/text.h"
#include "gpl/core/utf8.h"

namespace gpl {
namespace {

/// Whether a character does more to a terminal than to show itself: it controls it, or turns the
/// direction of writing.
bool steers(std::uint32_t code) {
  return code < 0x20 || (code >= 0x7f && code < 0xa0) || code == 0x200e || code == 0x200f ||
         (code >= 0x202a && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);
}

}  // namespace

std::string printable(std::string_view text) {
  std::string shown;
  while (!text.empty()) {
    const auto [character, code] = first_character(text);
    if (!code)
      shown += '?';
    else if (steers(*code))
      shown.append("\\u").append(hex(*code).substr(12));
    else
      shown += character;
    text.remove_prefix(character.size());
  }
  return shown;
}

std::string shell_words(const std::vector<std::string>& argv) {
  constexpr std::string_view plain =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
      "@%_-+=:,./";
  std::string line;
  for (const std::string& word : argv) {
    if (!line.empty()) line += ' ';
    if (!word.empty() && word.find_first_not_of(plain) == std::string::npos) {
      line += word;
      continue;
    }
    line += '\'';
    for (const char c : word) {
      if (c == '\'') {
        line += "'\\''";
      } else {
        line += c;
      }
    }
    line += '\'';
  }
  return line;
}

Result<std::vector<std::string>> parse_shell_words(std::string_view text) {
  std::vector<std::string> words;
  bool is_in_word = false;
  char quote = 0;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    if (quote == 0 && std::string_view(" \t\n").contains(c)) {
      is_in_word = false;
      continue;
    }
    if (!std::exchange(is_in_word, true)) words.emplace_back();
    const bool escapes = c == '\\' && at + 1 < text.size() && quote != '\'' &&
                         (quote == 0 || std::string_view("\"\\$`").contains(text[at + 1]));
    if (quote == 0 ? c == '\'' || c == '"' : c == quote)
      quote = quote == 0 ? c : '\0';
    else
      words.back() += escapes ? text[++at] : c;
  }
  if (quote != 0) return Error{Code::invalid, "a quote is not closed in " + in_quotes(text)};
  return words;
}

}  // namespace gpl
