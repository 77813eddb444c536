#include "engine/slurm/slurm_engine.h"

#include <doctest/doctest.h>

#include "../forked.h"
#include "../temporary_folder.h"

TEST_SUITE("Slurm engine") {

using namespace gpl;
using namespace gpl::engine;

TEST_CASE("sacct is asked only for vanished jobs, and a reused ID proves nothing") {
  const TemporaryFolder bin;
  bin.write("squeue", "#!/bin/sh\necho '11|p-1|RUNNING|None|n1'\n", 0755);
  bin.write("sacct",
            "#!/bin/sh\necho \"$3\" > \"$0.ids\"\necho "
            "'12|p-2|FAILED|None|n1\n13|other|FAILED|None|n1'\n",
            0755);
  bin.write("2.log", "crashed");
  CHECK(forked([&] {
          ::setenv("PATH", bin.path().c_str(), 1);
          SlurmEngine slurm({{}, "p-", bin.path(), {}, nullptr});
          const auto seen = slurm.poll({{1, "11"}, {2, "12"}, {3, "13"}, {4, ""}}).value();
          return seen.size() == 2 && seen[1].log_tail == "crashed" ? 0 : 1;
        }) == 0);
  CHECK(bin.read("sacct.ids") == "12,13\n");
}

}  // TEST_SUITE("Slurm engine")
