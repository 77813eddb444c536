#include "peer/execution/gpus/card_file.h"

#include <doctest/doctest.h>

#include <filesystem>
#include <fstream>

#include "temporary_folder.h"

TEST_SUITE("card file") {

using gpl::peer::CardFile;
using gpl::peer::read_card_file;

TEST_CASE("the cards and their drains are read back") {
  const TemporaryFolder directory;
  std::filesystem::create_directory(directory / "peer");
  CHECK(read_card_file(directory.path()).value() == CardFile{});
  CardFile file;
  file.working.emplace_back().id = "cuda:0";
  file.drained = {"GPU-a", "rocm:1"};
  REQUIRE(write_card_file(directory.path(), file).ok());
  CHECK(read_card_file(directory.path()).value() == file);
}

TEST_CASE("a damaged file is an error") {
  const TemporaryFolder directory;
  std::filesystem::create_directory(directory / "peer");
  std::ofstream(directory / "peer/gpus") << "version=1";
  CHECK(!read_card_file(directory.path()).ok());
}

}  // TEST_SUITE("card file")
