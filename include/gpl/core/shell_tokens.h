#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace gpl {

/// The default removes quotes without grouping, so that a scan also sees into `bash -c '...'`.
struct ShellSyntax {
  enum class Comments { none, at_word_start, anywhere };
  std::string_view separators = " \t\n\v\f\r";
  std::string_view operators = {};  ///< each becomes the token ";"
  std::string_view removed = "\"'";
  bool has_quoting = false;            ///< quotes and backslashes make text literal
  Comments comments = Comments::none;  ///< where '#' ends the text
};

/// Splits text into words, and expands nothing. Sets `*lacks_quote` if a quote is not closed.
std::vector<std::string> shell_tokens(std::string_view text, const ShellSyntax& syntax,
                                      bool* lacks_quote = nullptr);

}  // namespace gpl
