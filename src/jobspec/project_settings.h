#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gpl/config/project_file.h"
#include "jobspec/job_options.h"

namespace gpl::jobspec {

/// One value in a project file.
struct ProjectSetting {
  const JobOption* option = nullptr;
  std::string value;     ///< with local paths made absolute; "" for a flag
  std::string location;  ///< FILE:LINE

  std::string name() const { return std::string(option->row.name); }
};

struct Project {
  std::string root;
  std::vector<ProjectSetting> settings;  ///< empty without a project file
};

/// Reads the project of the current directory. Errors start with the file and the line.
Result<Project> read_project();

/// Code::invalid, with a line for each setting that needs a permission that the user has not given.
Status require_trust(const Project& project);

/// Prints the labels by which the project chooses machines, once for each set of them.
void announce_labels(const Project& project);

/// Prints the files and variables that the job file takes from outside the project, once for each
/// set of them. The user named the file, so it needs no permission.
void announce_job_file(const JobRequest& request, const std::string& file);

}  // namespace gpl::jobspec
