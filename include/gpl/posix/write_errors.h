#pragma once

#include <string>

#include "gpl/core/result.h"

namespace gpl::posix {

/// Whether `sync_file_system` fails if data could not be written. syncfs(2) does since Linux 5.8.
bool file_system_sync_reports_errors();

enum class SyncDepth { path, tree };

/// Call this after `sync_file_system`, for each path that must be durable. Where that reports no
/// errors, this syncs the file or directory itself, which does. It skips links, special files and
/// paths that are missing or inaccessible.
Status check_written(int at, const std::string& path, SyncDepth depth);

}  // namespace gpl::posix
