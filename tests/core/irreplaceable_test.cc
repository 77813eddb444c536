#include "gpl/core/irreplaceable.h"

#include "core/state_fixture.h"

using namespace gpl;
using namespace gpl::test;

TEST_CASE("only the last copy of an unfetched result is irreplaceable") {
  for (const ItemKind kind :
       {ItemKind::output_file, ItemKind::checkpoint, ItemKind::spawned_value}) {
    CHECK(is_irreplaceable({.kind = kind}));
    CHECK_FALSE(is_irreplaceable({.kind = kind, .has_other_copy = true}));
    CHECK_FALSE(is_irreplaceable({.kind = kind, .is_fetched = true}));
  }
  CHECK_FALSE(is_irreplaceable({.kind = ItemKind::log}));
}

TEST_CASE("retention follows --keep, but is at least a week for output files") {
  const Duration week = HistoryLimits().age;
  const Duration almost = milliseconds(week.count_ms - 1);
  for (const ItemKind kind :
       {ItemKind::output_file, ItemKind::checkpoint, ItemKind::spawned_value}) {
    CHECK(is_irreplaceable({.kind = kind, .age = almost}));
    CHECK_FALSE(is_irreplaceable({.kind = kind, .age = week}));
    CHECK(is_irreplaceable({.kind = kind, .age = week}, {HistoryLimits::max_age}));
    CHECK(is_irreplaceable({.kind = kind, .age = almost}, {HistoryLimits::min_age}) ==
          (kind == ItemKind::output_file));
  }
}

TEST_CASE("from level 5 on, the summary of an ended call says whether it was spawned") {
  Cluster cluster(4);
  const auto ended_call = [&](const std::string& output) {
    JobDescription call = one_task();
    call.spec.calls = "";
    call.spec.outputs = {output};
    const JobId job = cluster.add(call);
    cluster.fine(command::Cancel{job, std::nullopt, cluster.now()});
    return *cluster.state.find_job(job);
  };
  const JobRecord old = ended_call(".gpl/values/result");
  CHECK(old.description->spec.outputs.empty());
  CHECK_FALSE(is_attached_call(old));
  cluster.cut();
  CHECK(output_kind(ended_call(".gpl/values/result")) == ItemKind::spawned_value);
  CHECK(is_attached_call(ended_call("model.pt")));
}
