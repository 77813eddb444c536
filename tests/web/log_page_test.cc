#include "web/log_page.h"

#include <doctest/doctest.h>

#include <string>

namespace gpl::web {
namespace {

constexpr LogStream first_out{1, false};
constexpr LogStream first_err{1, true};

/// Shows each chunk as "[gap]text".
std::string format_page(const LogPage& page) {
  std::string text;
  for (const LogChunk& chunk : page.chunks)
    text += "[" + std::to_string(chunk.skipped_bytes) + "]" + chunk.text;
  return text;
}

LogPage page_of(const LogCursor& cursor, std::uint64_t offset, std::string_view data,
                bool is_final = false) {
  LogPageBuilder builder(cursor);
  builder.add(first_out, offset, data);
  return builder.finish(is_final);
}

}  // namespace

TEST_SUITE("log_page") {
TEST_CASE("output before the cursor is not repeated") {
  CHECK(format_page(page_of(page_of({}, 0, "abc").cursor, 1, "bcde")) == "[0]de");
}

TEST_CASE("a character that is split between polls arrives whole") {
  const LogPage first = page_of({}, 0, "a\xE2\x82");
  CHECK(format_page(first) == "[0]a");
  CHECK(format_page(page_of(first.cursor, 1, "€")) == "[0]€");
}

TEST_CASE("a character that the other stream interrupts arrives whole") {
  LogPageBuilder builder({});
  builder.add(first_out, 0, "\xE2");
  builder.add(first_err, 0, "x");
  builder.add(first_out, 1, "\x82\xAC");
  CHECK(format_page(builder.finish(false)) == "[0]x[0]€");
}

TEST_CASE("the final page withholds nothing") {
  CHECK(format_page(page_of({}, 0, "a\xE2", true)) == "[0]a\xE2");
}

TEST_CASE("a gap includes the rest of the character in which it ends") {
  CHECK(format_page(page_of({}, 10, "\x82\xACx")) == "[12]x");
}

TEST_CASE("a full page keeps the newest output and reports the rest") {
  const std::string full(LogPageBuilder::max_bytes, 'x');
  LogPageBuilder builder({});
  builder.add(first_err, 0, "old");
  builder.add(first_out, 0, "ab" + full);
  const LogPage page = builder.finish(false);
  CHECK((format_page(page) == "[3][2]" + full));
  CHECK(page.cursor.wants_tail);
  CHECK_FALSE(page_of(page.cursor, full.size() + 2, "slow").cursor.wants_tail);
}

TEST_CASE("many attempts neither grow the cursor nor repeat") {
  const auto poll = [](const LogCursor& cursor) {
    LogPageBuilder builder(cursor);
    for (std::uint64_t attempt = 1; attempt < 1000; ++attempt) builder.add({attempt}, 0, "x");
    return builder.finish(false);
  };
  CHECK(poll(parse_cursor(format_cursor(poll({}).cursor)).value()).chunks.empty());
}

TEST_CASE("a malformed cursor is rejected") {
  for (const char* text : {"x", "n.", "n.1", "n.1o", "n.1o2x", "t.1e99999999999999999999"})
    CHECK_FALSE(parse_cursor(text).has_value());
}
}  // TEST_SUITE("log_page")

}  // namespace gpl::web
