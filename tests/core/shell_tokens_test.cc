#include "gpl/core/shell_tokens.h"

#include <doctest/doctest.h>

#include "gpl/core/text.h"

TEST_SUITE("shell tokens") {

using namespace gpl;

TEST_CASE("a scan sees into quotes, and stops at a comment") {
  const ShellSyntax syntax{.operators = "&", .comments = ShellSyntax::Comments::at_word_start};
  CHECK(joined(shell_tokens("sh -c 'a  b#c'&d '' # e", syntax), "|") == "sh|-c|a|b#c|;|d");
}

TEST_CASE("quoting keeps spaces and empty words, and an open quote is reported") {
  const ShellSyntax syntax{.has_quoting = true, .comments = ShellSyntax::Comments::anywhere};
  bool lacks_quote = false;
  CHECK(joined(shell_tokens(R"(a'b #' '' c\ d#')", syntax, &lacks_quote), "|") == "ab #||c d");
  CHECK_FALSE(lacks_quote);
  shell_tokens("'a", syntax, &lacks_quote);
  CHECK(lacks_quote);
}

}  // TEST_SUITE("shell tokens")
