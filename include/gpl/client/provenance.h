#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/run_record.h"
#include "gpl/wire/client_message.h"

namespace gpl::client {

struct DataOrigin {
  std::string name;          ///< in the job's directory; "" for --worker-data without a name
  std::string source;        ///< a path on the client or the worker, or JOB[.TASK]:PATH
  std::string content = {};  ///< the hash of the uploaded tree, in hex; "": unknown
  std::uint64_t size_bytes = 0;
  bool is_on_worker = false;
  friend bool operator==(const DataOrigin&, const DataOrigin&) = default;
};

/// The inputs and machines that produced a job's results. An unknown value is empty.
struct Provenance {
  std::string directory;
  std::string commit;
  bool is_dirty = false;    ///< tracked files differed from the commit
  std::string environment;  ///< a directory, a worker's name for one, a lock file or an image
  std::string environment_digest;  ///< of its package versions or its lock file, in hex
  std::string python_version;
  std::map<std::string, std::string> packages;  ///< versions by name
  bool has_all_packages = false;                ///< otherwise `packages` has only the frameworks
  std::vector<DataOrigin> data;
  /// Without secrets. Another user's values, and those that look like credentials, are "(hidden)".
  std::map<std::string, std::string> variables;
};

/// Returns nothing if the job has no description, for example because it belongs to another user.
/// The full package list needs a listing with `JobScope::records`.
std::optional<Provenance> provenance_of(const wire::JobSummary& job);

/// Returns the machine, GPUs and driver of the task's latest attempt, or null if they are unknown.
/// Needs a listing with `JobScope::records`.
const AttemptSetup* setup_of(const wire::JobSummary& job, TaskId task);

/// Returns text such as "2 x NVIDIA A100", or "" without GPUs.
std::string format_gpus(const AttemptSetup& setup);

}  // namespace gpl::client
