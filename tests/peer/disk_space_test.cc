#include "peer/base/disk_space.h"

#include <doctest/doctest.h>

TEST_SUITE("disk space") {

TEST_CASE("a prefetch leaves most of the free space to running jobs") {
  const gpl::peer::DiskSpace disk{550, 1000};
  CHECK(disk.has_room_for_prefetch(100));
  CHECK(!disk.has_room_for_prefetch(101));
  CHECK(!disk.has_room_for_prefetch(std::uint64_t{1} << 62U));
}

}  // TEST_SUITE("disk space")
