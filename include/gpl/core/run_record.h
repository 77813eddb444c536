#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "gpl/core/added.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"

/// The facts about a job's execution that the cluster records besides its description, and the
/// limits on how long it keeps ended jobs.
namespace gpl {

/// The machine of an attempt, as its worker offered it when the attempt started.
struct AttemptSetup {
  static constexpr std::size_t max_count = 1024;  ///< of one job; later ones are unknown
  std::string worker;
  std::vector<std::string> gpus = {};  ///< the model of each card, with its MIG profile if any
  std::string driver = {};
  /// The worker's own Python environment, if the job brought none and the scheduler chose one.
  std::string environment = {};
  std::string python_version = {};
  std::vector<std::string> frameworks = {};  ///< of `environment`, each as "NAME VERSION"
  friend bool operator==(const AttemptSetup&, const AttemptSetup&) = default;
};

struct SetupUse {
  AttemptSetup setup;
  /// The tasks whose latest attempt had this setup, ascending. Empty if only earlier ones had it.
  std::vector<TaskRange> tasks = {};
};

/// Links a job to the package list of its Python environment. The jobs of one submitter that have
/// the same digest share one list, which the oldest of them holds.
struct PackageRecord {
  static constexpr std::size_t max_list_bytes = 32768;
  std::string digest;     ///< PythonEnvironment::packages
  std::string list = {};  ///< one line "NAME VERSION" for each package
  friend bool operator==(const PackageRecord&, const PackageRecord&) = default;
};

struct RunRecord {
  static constexpr std::size_t max_ranges = 100'000;
  std::string packages;  ///< PackageRecord::list; "": unknown
  std::vector<SetupUse> setups;
  bool is_truncated = false;  ///< tasks beyond `max_ranges` ranges are missing from `setups`
};

/// An ended job without output files is forgotten when it exceeds either limit. The default age
/// applies only while a disk is short of space.
struct HistoryLimits {
  static constexpr Duration min_age = seconds(3600);
  static constexpr Duration max_age = seconds(std::int64_t{3650} * 86400);
  static constexpr std::uint64_t min_jobs = 1000;
  static constexpr std::uint64_t max_jobs = 200'000;
  Duration age = seconds(std::int64_t{7} * 86400);
  std::uint64_t jobs = 20'000;  ///< the number of jobs that ended later
  Added<bool> is_age_set = {};  ///< not recorded by earlier releases

  bool expires_by_age() const { return *is_age_set || age != HistoryLimits().age; }
  friend bool operator==(const HistoryLimits&, const HistoryLimits&) = default;
};

/// How long output files that were never downloaded are safe from eviction: at least a week.
inline Duration file_retention(const HistoryLimits& limits) {
  return limits.age > HistoryLimits().age ? limits.age : HistoryLimits().age;
}

/// Code::invalid names the option of `gpl history` whose value is out of range.
Status validate(const HistoryLimits& limits);

}  // namespace gpl
