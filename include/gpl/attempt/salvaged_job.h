#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gpl/artifact/manifest.h"
#include "gpl/core/attempt.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"

namespace gpl::attempt {

/// The file of a local run that has the standard output of a spawned call.
inline constexpr const char* spawned_answer_path = ".gpl/values/answer";

struct SalvagedFile {
  std::string directory;
  artifact::Entry entry;                  ///< its path is relative to `directory`
  std::optional<std::string> content;     ///< as artifact::hash_files returns it, if known
  std::optional<std::string> bytes = {};  ///< if set, the file is written instead of linked
};

/// The results of a cluster job that a leaving peer cannot hand over, and keeps as a local run.
struct SalvagedJob {
  JobId job;
  std::string label;  ///< "job 7", or "tasks 0-3 of job 7"
  JobDescription description;
  Instant submitted_at;
  Instant ended_at;
  Outcome outcome;
  std::map<std::string, SalvagedFile> files;  ///< by their path in the run
  artifact::Manifest checkpoint;              ///< further files, which are in the chunk store
  std::vector<std::string> problems;          ///< why files are missing or may be incomplete
};

/// Durably creates a local run for each job, or none at all (blocking). Returns their directories.
/// The originals stay in place.
using LocalRunWriter = std::function<Result<std::vector<std::string>>(
    PeerId self, const std::vector<SalvagedJob>& jobs)>;

}  // namespace gpl::attempt
