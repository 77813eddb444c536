// How types grow between releases.
#include <doctest/doctest.h>

#include <optional>
#include <string>
#include <utility>

#include "gpl/wire/codec.h"
#include "wire/reader.h"
#include "wire/writer.h"

namespace gpl::wire::growth {

struct Extended {
  int first = 0;
  Added<int> second = {};
  Added<std::string> third = {};
  friend bool operator==(const Extended&, const Extended&) = default;
};

TEST_SUITE("growth") {
namespace {

std::string bytes_of(const Extended& value) {
  Writer out("");
  write(out, value);
  return std::move(out).take();
}

std::optional<Extended> value_of(std::string_view bytes) {
  Reader in(bytes, 0);
  Extended value;
  if (!read(in, value) || in.left() != 0) return std::nullopt;
  return value;
}

}  // namespace

TEST_CASE("added fields are encoded up to the last one that is set") {
  const std::pair<Extended, std::string> cases[] = {
      {{5}, "\x91\x05"},
      {{5, 6}, "\x92\x05\x06"},
      {{5, {}, std::string("x")}, std::string("\x93\x05\x00\xc4\x01x", 6)}};
  for (const auto& each : cases) {
    CHECK(bytes_of(each.first) == each.second);
    CHECK(value_of(each.second) == each.first);
  }
}

TEST_CASE("a trailing default and an unknown field are refused") {
  CHECK_FALSE(value_of(std::string("\x92\x05\x00", 3)));
  CHECK_FALSE(value_of("\x94\x05\x06\xc4\x01x\x01"));
  CHECK_FALSE(value_of("\x90"));
}

}  // TEST_SUITE("growth")

}  // namespace gpl::wire::growth
