#include "gpl/core/user_text.h"

#include <doctest/doctest.h>

#include <string>

TEST_SUITE("user text") {

using namespace std::string_literals;

TEST_CASE("every line end and byte-order mark gives the same text") {
  for (const std::string& bytes : {"a\nb\n"s, "a\r\nb\r\n"s, "a\rb\r"s, "a\r\r\nb\r\r\n"s,
                                   "\xef\xbb\xbf"
                                   "a\n\xef\xbb\xbf"
                                   "b\n"s,
                                   "\xff\xfe"
                                   "a\0\r\0\n\0b\0\r\0\n\0"s,
                                   "\xfe\xff\0a\0\n\0b\0\n"s}) {
    CAPTURE(bytes);
    CHECK(gpl::decode_text(bytes).value() == "a\nb\n");
  }
}

TEST_CASE("UTF-16 becomes UTF-8, and other bytes stay") {
  CHECK(gpl::decode_text("\xff\xfe\xe9\0\xac\x20\x3d\xd8\x00\xde"s).value() ==
        "\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80");
  CHECK(gpl::decode_text("a\rb\n").value() == "a\rb\n");
  CHECK(gpl::decode_text("a\0b\0"s).value() == "a\0b\0"s);
  CHECK(gpl::decode_text("caf\xe9").value() == "caf\xe9");
}

TEST_CASE("damaged UTF-16 and UTF-32 are refused by name") {
  for (const std::string& bytes : {"\xff\xfex"s, "\xff\xfe\x3d\xd8"s, "\xff\xfe\x00\xde\x00\xde"s})
    CHECK(gpl::decode_text(bytes).error().message.find("UTF-16") != std::string::npos);
  CHECK(gpl::decode_text("\xff\xfe\0\0x\0\0\0"s).error().message.find("UTF-32") !=
        std::string::npos);
}

TEST_CASE("the last line needs no line end") {
  using Lines = std::vector<std::string_view>;
  CHECK(gpl::split_lines("").empty());
  CHECK(gpl::split_lines("a\n\nb") == Lines{"a", "", "b"});
  CHECK(gpl::split_lines("a\n\n") == Lines{"a", ""});
}

}  // TEST_SUITE("user text")
