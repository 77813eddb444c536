#include "gpl/core/shell_tokens.h"

#include <utility>

#include "gpl/core/text.h"

namespace gpl {

std::vector<std::string> shell_tokens(std::string_view text, const ShellSyntax& syntax,
                                      bool* lacks_quote) {
  std::vector<std::string> tokens;
  bool is_in_word = false;
  const auto word = [&]() -> std::string& {
    return std::exchange(is_in_word, true) ? tokens.back() : tokens.emplace_back();
  };
  for (TextCursor in(text); !in.at_end();) {
    const char next = in.rest().front();
    in.take(next);
    const auto is_in = [&](std::string_view set) { return set.find(next) != set.npos; };
    if (next == '#' && (syntax.comments == ShellSyntax::Comments::anywhere ||
                        (syntax.comments == ShellSyntax::Comments::at_word_start && !is_in_word)))
      break;
    if (is_in(syntax.operators) || is_in(syntax.separators)) {
      is_in_word = false;
      if (is_in(syntax.operators)) tokens.emplace_back(";");
    } else if (syntax.has_quoting && is_in("\"'")) {
      word() += in.take_while([&](char c) { return c != next; });
      if (!in.take(next) && lacks_quote != nullptr) *lacks_quote = true;
    } else if (syntax.has_quoting && next == '\\') {
      word() += in.take_while([](char) { return true; }, 1);
    } else if (!is_in(syntax.removed)) {
      word() += next;
    }
  }
  return tokens;
}

}  // namespace gpl
