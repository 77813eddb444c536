#include "gpl/attempt/cache_eviction.h"

#include <doctest/doctest.h>

#include <array>
#include <ctime>
#include <filesystem>
#include <string>

#include "../temporary_folder.h"

TEST_SUITE("eviction from job caches") {
TEST_CASE("the least recently used units are evicted whole") {
  const TemporaryFolder state;
  const std::string files = "caches/owner/files/";
  const auto add_unit = [&](const std::string& name, time_t read_days, time_t written_days) {
    const auto ago = [](time_t days) { return timespec{std::time(nullptr) - (days * 86400), 0}; };
    const std::array times = {ago(read_days), ago(written_days)};
    for (const std::string& path :
         {state.write(files + name + "/file", std::string(100'000, 'x')), state / (files + name)})
      REQUIRE(::utimensat(AT_FDCWD, path.c_str(), times.data(), 0) == 0);
  };
  const auto has = [&](const char* name) {
    return std::filesystem::exists(state / (files + name));
  };
  add_unit("expired", 31, 31);
  add_unit("environments/old", 3, 3);
  add_unit("environments/new", 2, 2);
  add_unit("read", 0, 40);
  add_unit("../evicted", 0, 0);

  gpl::attempt::CacheLimits limits = gpl::attempt::CacheLimits::routine(state.path(), 1U << 30U);
  limits.min_free_bytes = 0;
  REQUIRE(gpl::attempt::trim_caches(state.path(), limits).ok());
  CHECK_FALSE(has("expired"));
  CHECK_FALSE(has("../evicted"));
  CHECK(has("environments/old"));

  limits.max_bytes = 250'000;
  REQUIRE(gpl::attempt::trim_caches(state.path(), limits).ok());
  CHECK_FALSE(has("environments/old"));
  CHECK(has("environments/new/file"));
  CHECK(has("read/file"));
}
}  // TEST_SUITE("eviction from job caches")
