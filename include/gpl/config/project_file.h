#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/config/folders.h"
#include "gpl/core/result.h"
#include "gpl/probe/toml_table.h"

namespace gpl::config {

/// A .gpl.toml, or the table [tool.gpl] of a pyproject.toml.
struct ProjectFile {
  std::string root;  ///< the absolute directory that contains the file
  std::string name;  ///< its path from the current directory, for messages
  probe::TomlTable table;

  /// Returns "NAME:LINE".
  std::string location_of(std::string_view key) const;
  /// Reads the key `peers` as a value of --peers; "" if it is absent.
  std::string read_peers();
};

/// Finds the nearest project file, from the current directory up to the top of a git work tree or
/// the home directory. There is none inside a job. A file that cannot be parsed is an error only if
/// it contains the text `subject`.
Result<std::optional<ProjectFile>> find_project_file(std::string_view subject = "");

/// The settings of one project that the user has allowed. A permission covers one key with one
/// value, so a setting that arrives with a later `git pull` needs a new one.
class ProjectTrust {
 public:
  ProjectTrust(const Folders& folders, std::string root);
  bool allows(const std::string& key, const std::string& value) const;
  Status allow(const std::string& key, const std::string& value);

 private:
  std::string line_for(const std::string& key, const std::string& value) const;

  std::string directory_;
  std::string root_;
  std::string lines_;
};

/// Returns the project's `peers`, or "". Code::invalid unless the user has allowed them.
Result<std::string> project_peers(const Folders& folders);

/// Returns the option names in these values of --no-default and in $GPL_NO_DEFAULT.
std::vector<std::string> disabled_defaults(std::vector<std::string> values);

}  // namespace gpl::config
