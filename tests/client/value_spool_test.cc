#include "gpl/client/value_spool.h"

#include <doctest/doctest.h>

#include <filesystem>
#include <optional>

#include "../temporary_folder.h"

TEST_SUITE("value spool") {

TEST_CASE("a large value arrives whole or leaves no segment") {
  const TemporaryFolder directory;
  const std::string line = "3 0 8388608\n";
  const std::string half(std::size_t{4} << 20U, 'x');
  std::optional<gpl::client::ValueSpool> spool(std::in_place);
  std::string pending = line;
  REQUIRE(spool->append(pending, half, directory.path()).ok());
  REQUIRE(pending.empty());
  const std::filesystem::path segment = *std::filesystem::directory_iterator(directory.path());
  SUBCASE("it is complete") {
    REQUIRE(spool->append(pending, half + "next", directory.path()).ok());
    spool.reset();
    CHECK(pending.ends_with("\nS" + segment.filename().string() + "next"));
    CHECK(std::filesystem::file_size(segment) == 2 * half.size());
  }
  SUBCASE("its segment is deleted meanwhile") {
    std::filesystem::remove(segment);
    REQUIRE(spool->append(pending, half, directory.path()).ok());
    CHECK((pending == line + half + half));
  }
  SUBCASE("its attempt is lost") {
    spool.reset();
    CHECK(std::filesystem::is_empty(directory.path()));
  }
}
}  // TEST_SUITE("value spool")
