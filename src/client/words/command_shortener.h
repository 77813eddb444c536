#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <string>

namespace gpl::client {

/// Shortens the commands of a table so that the arguments in which they differ remain. Commands
/// are compared with the others that run the same program and script.
class CommandShortener {
 public:
  void add(const std::string& command);

  /// Returns at most `width` columns. Ellipses replace the arguments that most of these commands
  /// have, then the program, then rarer arguments. The rarest ones can only lose their middle.
  std::string shorten(const std::string& command, std::size_t width) const;

 private:
  struct Family {
    std::set<std::string> commands;
    std::map<std::string, std::size_t> uses;  ///< the number of commands with each argument
  };
  std::map<std::string, Family> families_;  ///< by program and script
};

}  // namespace gpl::client
