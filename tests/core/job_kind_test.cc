#include "gpl/core/job_kind.h"

#include <doctest/doctest.h>

#include "scheduler_scene.h"

TEST_SUITE("job kind") {

using namespace gpl;
using namespace gpl::scheduler_test;

TEST_CASE("exactly the refusals name an alternative") {
  using Effect = KindRule::Effect;
  for (const KindRule& rule : kind_rules) {
    CAPTURE(format_trait(rule.trait));
    CHECK(rule.instead.empty() !=
          (rule.effect == Effect::refused || rule.effect == Effect::no_option));
  }
}

TEST_CASE("every trait has a name") {
  for (std::uint64_t i = 0; i < enumerator_count<JobTrait>; ++i)
    CHECK(!format_trait(static_cast<JobTrait>(i)).empty());
}

TEST_CASE("the state machine refuses what the table refuses") {
  Scene scene({machine(1)});
  JobDescription job = for_cpus(1);
  job.spec.staging = StagingMode::none;
  job.spec.stage = {"data"};
  const Applied applied = scene.state.apply(command::Submit{{0, 1}, {}, job, {}, scene.now()});
  REQUIRE(applied.refused);
  CHECK(applied.refused->message.starts_with("--stage cannot be combined with --no-stage. Remove"));
}

TEST_CASE("a snapshot can be restored after the end of a session from an array's task") {
  Scene scene({machine(1)});
  JobDescription job = array_of(1, for_cpus(1));
  job.spec.is_session = true;
  job.spec.port = std::optional(JobPort{});
  scene.end(scene.run(job, PeerId{1}, {1, 0, {}, ""}));
  CHECK(!validate(abridged(job)).ok());
  scene.restore_snapshot();
}

}  // TEST_SUITE("job kind")
