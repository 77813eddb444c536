#include "gpl/client/run_report.h"

#include <doctest/doctest.h>

#include <cerrno>

#include "gpl/posix/error.h"

TEST_SUITE("run report") {

using namespace gpl;
using namespace gpl::client;

TEST_CASE("what does not fit on a full disk is brought when there is space") {
  std::vector<artifact::Entry> made(2);
  made[0].path = "fits";
  made[1].path = "model";
  JobSpec spec;
  spec.outputs = {"."};
  int asked = 0;
  const Results results = bring_results(
      made, spec, [](const std::string&) { return true; },
      [&](const std::vector<artifact::Entry>& wanted) {
        artifact::Delivered delivered;
        for (const artifact::Entry& entry : wanted) {
          if (entry.path == "model" && asked == 0)
            delivered.failed.push_back(
                {entry, "cannot be written: cannot write: " + posix::errno_text(ENOSPC)});
          else
            delivered.done.push_back(entry);
        }
        ++asked;
        return Result<artifact::Delivered>(std::move(delivered));
      },
      Voice(false), 0);
  CHECK(asked == 2);
  CHECK(results.complete);
  CHECK(results.brought.size() == 2);
  CHECK(results.kept.empty());
}

}  // TEST_SUITE("run report")
