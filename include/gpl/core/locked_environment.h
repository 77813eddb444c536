#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "gpl/core/job_paths.h"
#include "gpl/core/requirement.h"

namespace gpl {

inline constexpr std::size_t locked_key_digits = 32;

/// Whether the last component of `path` is uv.lock or pixi.lock.
bool is_lock_file(std::string_view path);
inline bool uses_pixi(const LockedEnvironment& locked) {
  return locked.file.ends_with("pixi.lock");
}
/// The directory of the lock file within the job's: "", or a path that ends in a slash.
inline std::string project_prefix(const LockedEnvironment& locked) {
  const std::string file = relative_path(locked.file);
  return file.substr(0, file.rfind('/') + 1);
}
/// The name of the workspace's environment that the options select.
std::string pixi_environment_name(const LockedEnvironment& locked);

/// The part of `validate` that checks Requirement::locked.
Status validate_locked(const Requirement& requirement);

}  // namespace gpl
