#include "engine/pool_files.h"

#include <doctest/doctest.h>

#include "../temporary_folder.h"
#include "gpl/engine/engine.h"

TEST_SUITE("pool files") {

using namespace gpl;
using namespace gpl::engine;

TEST_CASE("pruning keeps the newest logs and those of live allocations") {
  const TemporaryFolder directory;
  const PoolFiles files(directory / "pool");
  REQUIRE(files.write_ticket(1, "ticket").ok());
  for (std::uint64_t number = 1; number <= PoolFiles::max_finished_logs + 2; ++number)
    REQUIRE(files.write_log(number, "log").ok());
  files.prune_logs();
  CHECK(files.read_log(1).ok());
  CHECK(files.read_log(2).error().code == Code::not_found);
  CHECK(files.read_log(3).ok());
}

TEST_CASE("only the end of a long log is read") {
  const TemporaryFolder directory;
  const std::string end(Engine::max_log_bytes, 'x');
  directory.write("1.log", "start" + end);
  CHECK(PoolFiles(directory.path()).read_log(1).value() == end);
}

TEST_CASE("an older copy of gpl stays while an allocation may run it") {
  const TemporaryFolder directory;
  const PoolFiles files(directory.path());
  const std::string older = directory.write("bin-1-1/gpl", "old");
  REQUIRE(files.write_ticket(1, "ticket").ok());
  REQUIRE(files.install_program().ok());
  CHECK(std::filesystem::exists(older));
  files.remove_ticket(1);
  REQUIRE(files.install_program().ok());
  CHECK_FALSE(std::filesystem::exists(older));
}

}  // TEST_SUITE("pool files")
