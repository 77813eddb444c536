#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gpl/attempt/output_record.h"
#include "gpl/core/command.h"
#include "gpl/posix/fd.h"
#include "peer/results/result_manifest.h"

namespace gpl::peer {

struct SourceAttempt {
  std::string directory;                        ///< empty if the attempt has only a record
  std::optional<attempt::OutputRecord> record;  ///< if set, it replaces the output files
  AttemptResults results;
  bool has_output = false;
  wire::AttemptOver over;
};

struct SourceJob {
  command::Import record;                   ///< lacks its submitter, and may exceed a log entry
  std::map<Fence, SourceAttempt> attempts;  ///< numbered as in `record`
};

/// A kept job, an old local run, or the state directory of a child peer.
struct ImportSource {
  std::string path;
  posix::Fd lock;
  std::vector<SourceJob> jobs;
};

/// Ends the unfinished jobs and collects their files (blocking). Code::busy: the directory is in
/// use. The result stays the same when an import has moved files away.
Result<ImportSource> read_import_source(const std::string& path);

/// Returns commands that each fit in a log entry. An unusable description is cut down.
std::vector<command::Import> split_for_log(command::Import record);

}  // namespace gpl::peer
