#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gpl/artifact/manifest.h"
#include "gpl/core/attempt.h"
#include "gpl/core/job.h"

namespace gpl::attempt {

/// Among the files of a SalvagedJob, this one is the standard output of a spawned call.
inline constexpr const char* spawned_answer_path = ".gpl/values/answer";

struct SalvagedFile {
  std::string directory;
  artifact::Entry entry;                  ///< its path is relative to `directory`
  std::optional<std::string> content;     ///< as artifact::hash_files returns it, if known
  std::optional<std::string> bytes = {};  ///< if set, the file is written instead of linked
};

/// Results without a queue: those that a leaving peer cannot hand over, or of an old local run.
struct SalvagedJob {
  JobId job;
  std::string label;  ///< "job 7", or "tasks 0-3 of job 7"
  JobDescription description;
  Instant submitted_at;
  std::optional<Instant> started_at;
  Instant ended_at;
  Outcome outcome;
  std::map<std::string, SalvagedFile> files;  ///< by their path in the results
  artifact::Manifest checkpoint;              ///< further files, which are in the chunk store
  std::vector<std::string> problems;          ///< why files are missing or may be incomplete
  std::string doubt;                          ///< why all files may be incomplete
};

}  // namespace gpl::attempt
