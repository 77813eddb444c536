#pragma once

#include <map>
#include <string>

#include "gpl/attempt/attempt_folder.h"
#include "gpl/client/run_folders.h"
#include "gpl/core/result.h"

/// The file `manifest` in the directory of a local run. It is a posix::Record with `path`, `size`
/// and `content` for each file in `files/`, followed by `count`. The content is the file's hash
/// (artifact::hash_files) or a link's target, in hexadecimal. A link has the size -1.
namespace gpl::client {

inline constexpr const char* run_manifest_name = "manifest";

/// Hashes and syncs the run's output files, and then writes their manifest. The caller syncs that.
Status write_run_manifest(const attempt::AttemptFolder& run);
/// Writes the manifest of files that have been hashed before. Does not sync.
Status write_run_manifest(const attempt::AttemptFolder& run,
                          const std::map<std::string, RecordedFile>& files);

/// Returns the files by path. Fails with Code::not_found if the run has no manifest, and with
/// Code::invalid if it is damaged.
Result<std::map<std::string, RecordedFile>> read_run_manifest(const attempt::AttemptFolder& run);

}  // namespace gpl::client
