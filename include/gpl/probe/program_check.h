#pragma once

#include <cstdint>
#include <map>
#include <string>
#include "gpl/posix/spawn.h"

namespace gpl::probe {

/// Finds out whether programs could start, without running them. It remembers those that could.
class ProgramCheck {
 public:
  struct Finding {
    std::string lack;         ///< completes "NAME ..."; "": nothing is known to be missing
    std::uint32_t build = 0;  ///< differs between builds of a compiled program; 0: unknown
  };

  /// Looks with the variables, directory, mounts and account of `job` (blocking).
  Finding check(posix::Command job, const std::string& name, bool follows_script = true);

 private:
  std::map<std::string, std::uint32_t> passed_;
};

}  // namespace gpl::probe
