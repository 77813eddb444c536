#include "gpl/artifact/early_sync.h"

#include <doctest/doctest.h>

namespace early_sync_test {
namespace {

using gpl::artifact::EarlySync;
using gpl::posix::Fd;

TEST_CASE("a failed early sync is reported, also after later ones") {
  const Fd unsyncable(::open("/", O_PATH | O_CLOEXEC)), root(::open("/", O_RDONLY | O_CLOEXEC));
  EarlySync sync;
  sync.wrote(unsyncable.get(), EarlySync::interval_bytes - 1);
  CHECK(sync.wait());
  sync.wrote(unsyncable.get(), 1);
  CHECK_FALSE(sync.wait());
  sync.wrote(root.get(), EarlySync::interval_bytes);
  errno = 0;
  const bool has_succeeded = sync.wait();
  const int error = errno;
  CHECK_FALSE(has_succeeded);
  CHECK(error == EBADF);
}

TEST_CASE("an early sync ignores a file that does not support syncs") {
  const Fd device(::open("/dev/null", O_WRONLY | O_CLOEXEC));
  EarlySync sync;
  sync.wrote(device.get(), EarlySync::interval_bytes);
  CHECK(sync.wait());
}

}  // namespace
}  // namespace early_sync_test
