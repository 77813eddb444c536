#include "jobspec/project_settings.h"

#include <algorithm>
#include <filesystem>

#include "gpl/cli/user_files.h"
#include "gpl/core/text.h"
#include "jobspec/option_values.h"

namespace gpl::jobspec {
namespace {

/// A relative path in a project file starts at the project's root.
std::string resolved_setting(const JobOption& option, const std::string& value,
                             const std::filesystem::path& root) {
  const std::string_view name = option.row.name;
  std::error_code error;
  if (name == "environment" && !lock_file_in(value).empty()) return root / cli::expand_home(value);
  // These take either a name or a path.
  if (name == "environment" || name == "image" || name == "launcher") {
    const bool is_path = name == "environment"
                             ? value != "none" && value != "system"
                             : value.starts_with('.') || value.ends_with(".toml") ||
                                   to_lower(value).ends_with(".sif");
    if (!is_path || !std::filesystem::exists(root / value, error))
      return name == "environment" ? value : cli::expand_home(value);
  } else if (option.type != JobOption::Type::path) {
    return value;
  }
  if (name == "data")
    if (const auto wish = client::parse_data(value, root); wish.ok() && !wish.value().job.empty())
      return value;
  return value.empty() ? value : (root / cli::expand_home(value)).string();
}

}  // namespace

Result<Project> read_project() {
  Result<std::optional<config::ProjectFile>> found = config::find_project_file();
  if (!found.ok()) return found.error();
  if (!found.value()) return Project();
  config::ProjectFile& file = *found.value();
  if (std::ranges::count(file.table.keys(), "command") > 0)
    file.table.refuse("command", Code::invalid,
                      "a project has no default command. Put it in a job file; see gpl-job(5)");
  Project project{file.root, {}};
  cli::ParsedOptions read;
  for (const JobOption& option : job_options) {
    const std::string key = key_of(option.row.name);
    if (read.has(option.row.name) || key == "no_default") continue;
    if (const std::string peers = key == "peers" ? file.read_peers() : ""; !peers.empty())
      read.values[key] = {peers};
    if ((option.scope & JobOption::in_file) != 0) read_key(file.table, option, read);
    if (!read.has(option.row.name)) continue;
    std::vector<std::string> values = read.all(option.row.name);
    if (values.empty()) values.emplace_back();
    for (const std::string& value : values) {
      // The system would use a shorter path than the one that was checked.
      if (value.find('\0') != std::string::npos)
        file.table.refuse(key, Code::invalid, key + ": a value contains a NUL byte");
      project.settings.push_back(
          {&option, resolved_setting(option, value, file.root), file.location_of(key)});
    }
  }
  if (Status known = file.table.finish(); !known.ok()) return known.error();
  return project;
}

}  // namespace gpl::jobspec
