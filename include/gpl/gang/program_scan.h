#pragma once

#include <set>
#include <string>
#include <string_view>

#include "gpl/posix/spawn.h"

namespace gpl::gang {

/// The text of a command and of the job's own scripts that it runs, for guessing which framework it
/// uses. Follows file arguments, `-m MODULE` and Python imports inside the working directory, up to
/// 200 files and 4 MiB. Nothing is executed.
class ProgramScan {
 public:
  explicit ProgramScan(const posix::Command& command);

  /// Whether any of the Python code imports this top-level module.
  bool imports(const std::string& module) const { return imports_.contains(module); }
  /// Whether the text appears in the command or in Python code.
  bool mentions(std::string_view text) const;
  /// The lines of shell code, including the command, with single spaces and without comments.
  const std::string& shell_code() const { return shell_; }

 private:
  void scan_shell(std::string_view code);
  void scan_python(std::string_view code, const std::string& folder);
  void scan_module(std::string_view module, const std::string& folder);
  void scan_file(const std::string& path);

  std::string top_;
  std::string python_;
  std::string shell_;
  std::set<std::string> imports_;
  std::set<std::string> files_;
};

}  // namespace gpl::gang
