// A rolling upgrade of three voters.

#include <string>
#include <vector>

#include "sim/scenarios.h"
#include "sim/stage.h"

namespace gpl::sim {

namespace {

constexpr std::size_t machine_count = 3;

bool all_at_level(Stage& stage, FeatureLevel level) {
  for (std::size_t number = 1; number <= machine_count; ++number)
    if (!stage.machine(number).up() || stage.replica(number).state().feature_level() != level)
      return false;
  return true;
}

void restart_with(Stage& stage, std::size_t number, FeatureLevel level) {
  stage.cluster().workers()[number - 1]->install(level);
  stage.machine(number).die(Death::killed);
  stage.machine(number).start_after(millis(200));
  stage.run(secs(15));
}

Played rolling_upgrade(Trace::Mode trace) {
  Stage stage(machine_count, 1, trace, 0, [](Setup& setup) {
    setup.workers = machine_count;
    setup.through_codec = true;
  });
  stage.elect(1);
  stage.candidates({});
  stage.run(secs(5));
  restart_with(stage, 1, newest_feature_level);
  restart_with(stage, 2, newest_feature_level);
  restart_with(stage, 1, first_feature_level);
  restart_with(stage, 3, newest_feature_level);
  stage.expect(all_at_level(stage, first_feature_level), "a downgraded peer holds the level back");
  restart_with(stage, 1, 3);
  stage.expect(all_at_level(stage, 3), "the level rises to that of the oldest peer");
  restart_with(stage, 1, newest_feature_level);
  stage.expect(all_at_level(stage, newest_feature_level), "the level rises after the last upgrade");
  return {stage.failure(),
          "the level stays at 1 through a downgrade, and rises with the last peer"};
}

}  // namespace

std::vector<Scenario> upgrade_scenarios() { return {{"rolling-upgrade", rolling_upgrade}}; }

}  // namespace gpl::sim
