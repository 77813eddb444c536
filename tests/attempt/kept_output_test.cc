#include "gpl/attempt/kept_output.h"

#include <doctest/doctest.h>
#include <fcntl.h>
#include <unistd.h>

#include <filesystem>

#include "../skip.h"
#include "../temporary_folder.h"
#include "gpl/attempt/keeper.h"

TEST_SUITE("kept output") {

using namespace gpl;

TEST_CASE("a log grows beyond 1 GiB while the disk has room") {
  constexpr off_t gibibyte = off_t{1} << 30U;
  const TemporaryFolder directory;
  SKIP_UNLESS(std::filesystem::space(directory.path()).available > 2 * std::uintmax_t{gibibyte},
              "needs 2 GiB of free disk space");
  const posix::Fd sparse(::openat(directory.fd(), "stdout", O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  REQUIRE(::ftruncate(sparse.get(), gibibyte) == 0);
  auto output =
      attempt::KeptOutput::make(directory.fd(), attempt::KeeperOptions{}.output_cap_bytes);
  REQUIRE(output.ok());
  const std::string more(std::size_t{1} << 20U, 'x');
  CHECK(output.value().put(wire::OutputStream::out, more, Moment{}) == more.size());
  CHECK(attempt::read_skipped(directory.fd()).value() == attempt::SkippedOutput{});
}
}  // TEST_SUITE("kept output")
