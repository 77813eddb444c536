#pragma once

#include <optional>
#include <string>

#include "gpl/attempt/temp_folder.h"
#include "gpl/posix/fd.h"
#include "gpl/probe/python_env.h"

namespace gpl::client {

/// A virtual environment with the package metadata of another one, but none of its code. uv starts
/// the interpreter of any environment that it inspects, and that would run the .pth files there.
///
/// The state directory keeps the last one, so that uv's cache knows its interpreter. It stays
/// unchanged while this object lives.
class InertEnvironment {
 public:
  /// Code::denied if the interpreter is a file of `project`, which a repository could supply.
  static Result<InertEnvironment> open(const probe::LocalPython& python,
                                       const std::string& project);

  const std::string& root() const { return root_; }

 private:
  std::string root_;
  posix::Fd lock_;
  std::optional<attempt::TempFolder> temp_;  ///< if the kept one is unavailable
};

}  // namespace gpl::client
