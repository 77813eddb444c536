#include "gpl/core/short_list.h"

#include <doctest/doctest.h>

TEST_SUITE("short list") {

TEST_CASE("a short list is complete, and a long one says where the rest is") {
  CHECK(gpl::short_list({"a", "b", "c"}, "see gpl ls 7", 3) == "a, b and c");
  CHECK(gpl::short_list({"a", "b", "c", "d"}, "see gpl ls 7", 2) ==
        "a, b and 2 more (see gpl ls 7)");
}

TEST_CASE("long names leave room for fewer, but the first is always whole") {
  const std::string path(200, 'x');
  CHECK(gpl::short_list({path, path, path}) == path + " and 2 more");
}

}  // TEST_SUITE("short list")
