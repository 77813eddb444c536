#include "gpl/posix/change_watch.h"

#include <doctest/doctest.h>

#include <filesystem>
#include <fstream>

#include "../marked_processes.h"
#include "../temporary_folder.h"

TEST_SUITE("change watch") {

TEST_CASE("a write in the same clock tick as the previous one is reported") {
  const TemporaryFolder directory;
  std::ofstream(directory / "file") << "one";
  auto watch = gpl::posix::ChangeWatch::create().value();
  REQUIRE(watch.add(directory / "file"));
  std::ofstream(directory / "file") << "two";
  CHECK(watch.has_changed());
}

TEST_CASE("a watched directory reports each kind of change to its files") {
  const TemporaryFolder directory;
  const std::string file = directory.path() + "/file";
  std::ofstream(file) << "one";
  auto watch = gpl::posix::ChangeWatch::create().value();
  // Without kernel events, a new file counts as changed.
  REQUIRE(eventually([&] {
    watch.reset();
    return watch.add(directory.path()) && !watch.has_changed();
  }));
  SUBCASE("a write that keeps the size and the time") {
    const auto time = std::filesystem::last_write_time(file);
    std::ofstream(file) << "two";
    std::filesystem::last_write_time(file, time);
  }
  SUBCASE("a new file") { std::ofstream(file + "2") << "two"; }
  SUBCASE("a removal") { std::filesystem::remove(file); }
  SUBCASE("a new mode") { std::filesystem::permissions(file, std::filesystem::perms::owner_all); }
  CHECK(watch.has_changed());
}

}  // TEST_SUITE("change watch")
