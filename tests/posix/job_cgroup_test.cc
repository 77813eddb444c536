#include "gpl/posix/job_cgroup.h"

#include <doctest/doctest.h>
#include <unistd.h>

#include "gpl/posix/process_usage.h"
#include "temporary_folder.h"

TEST_SUITE("job_cgroup") {

TEST_CASE("a counter is found by its whole key") {
  CHECK(gpl::posix::parse_counter("oom_kill 2\noom 3\n", "oom") == 3U);
  CHECK(gpl::posix::parse_counter("SwapPss: 1 kB\nPss:\t 12 kB\n", "Pss:") == 12U);
  CHECK(!gpl::posix::parse_counter("max 99999999999999999999", "max"));
}

TEST_CASE("only the parent of a version 2 supervisor cgroup counts as delegated") {
  CHECK(gpl::posix::parse_delegated_cgroup("1:cpu:/\n0::/a.service/gpl-supervisor\n") ==
        "/a.service");
  for (const char* text :
       {"", "0::/a.service", "4:memory:/a/gpl-supervisor", "0::/../gpl-supervisor",
        "0::/system.slice/gpl-worker.service/gpl-supervisor"})
    CHECK(!gpl::posix::parse_delegated_cgroup(text));
}

TEST_CASE("a job's cgroup sets its limits and reads the kernel's events") {
  using Exceeded = gpl::LimitExceeded;
  const TemporaryFolder parent;
  CHECK(!gpl::posix::JobCgroup::create(parent.path(), {4096, 9, true}));  // no controllers
  const std::string job = "job-" + std::to_string(::getpid()) + "/";
  for (const char* name :
       {"memory.max", "pids.max", "memory.oom.group", "cgroup.procs", "cpu.weight"})
    parent.write(job + name, "");
  const auto cgroup = gpl::posix::JobCgroup::create(parent.path(), {4096, 9, true}, 3);
  REQUIRE(cgroup.get() != nullptr);
  CHECK(parent.read(job + "memory.max") == "4096");
  CHECK(parent.read(job + "pids.max") == "9");
  CHECK(parent.read(job + "cpu.weight") == "300");
  parent.write(job + "memory.events", "max 7\noom_kill 0\n");
  CHECK(!cgroup->exceeded());
  parent.write(job + "pids.events", "max 1\n");
  CHECK(cgroup->exceeded() == Exceeded{Exceeded::Resource::processes, 9, 9});
  parent.write(job + "memory.events", "oom_kill 1\n");
  parent.write(job + "memory.peak", "4100\n");
  CHECK(cgroup->exceeded() == Exceeded{Exceeded::Resource::memory, 4096, 4100});
  parent.write(job + "memory.events", "oom 0\noom_kill 1\n");  // the machine ran out
  CHECK(cgroup->exceeded() == Exceeded{Exceeded::Resource::memory, 0, 4100});
}
}  // TEST_SUITE("job_cgroup")
