// Decides where the paths of --data appear in a job.
#include <sys/stat.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <utility>

#include "gpl/client/project_layout.h"
#include "gpl/core/job_paths.h"

namespace gpl::client {
namespace {

/// Whether the name stands for the submitted directory or one of its parents.
bool is_whole_directory(const std::string& name) {
  return name == "." || split_level(name).rest.empty();
}

bool can_be_staged(const std::filesystem::path& path) {
  struct stat status{};
  return ::stat(path.c_str(), &status) == 0 && (S_ISREG(status.st_mode) || S_ISDIR(status.st_mode));
}

bool has_own_place(const SubmissionRequest& request, const DataWish& wish) {
  const JobDescription& job = request.job;
  if (job.spec.staging == StagingMode::none) return false;
  if (job.checkpoint && job.checkpoint->folder == wish.alias) return false;
  const std::size_t level = split_level(wish.name).level;
  if (request.skips_directory)
    return level <= project_levels(job.spec) && !is_whole_directory(wish.name);
  const bool may_leave_project = wish.job.empty() && !*job.requirement.same_path;
  return level == 0 || may_leave_project || level <= find_project_levels(request.source);
}

bool is_name_free(const SubmissionRequest& request, const std::vector<DataWish>& others,
                  const std::string& name) {
  const auto uses = [&](const auto& other) { return is_at_or_below(other.name, name); };
  struct stat status{};
  return ::lstat((request.source + "/" + name).c_str(), &status) != 0 &&
         std::ranges::none_of(others, uses) &&
         std::ranges::none_of(*request.job.spec.inputs, uses) &&
         std::ranges::none_of(worker_data_of(request.job.spec), uses);
}

std::filesystem::path absolute_path(const std::string& source, std::string path) {
  if (const char* home = std::getenv("HOME"); home != nullptr && path.starts_with("~/"))
    path.replace(0, 1, home);
  const std::filesystem::path whole = (std::filesystem::path(source) / path).lexically_normal();
  return whole.has_filename() ? whole : whole.parent_path();
}

/// Returns the path of the job's copy, if `text` names local data by a path that the job lacks.
std::optional<std::string> path_of_copy(const SubmissionRequest& request, const std::string& text) {
  // A plain word may be a subcommand. As a path, it leads to the project's own file.
  if (text.find_first_of("/.") == std::string::npos) return std::nullopt;
  const std::filesystem::path path = absolute_path(request.source, text);
  const std::string stored = stored_path_at(request.source, path.native());
  if (!text.starts_with('/') && !text.starts_with("~/") &&
      std::ranges::contains(request.data, stored.empty() ? "." : stored, &DataWish::name))
    return std::nullopt;
  for (const DataWish& wish : request.data)
    if (wish.job.empty() && wish.name != ContainerImage::staged_path &&
        absolute_path(request.source, wish.path) == path)
      return (wish.name.starts_with('-') ? "./" : "") + relative_path(wish.name) +
             (text.ends_with('/') ? "/" : "");
  return std::nullopt;
}

void redirect_arguments(SubmissionRequest& request) {
  JobSpec& spec = request.job.spec;
  if (spec.calls || *spec.has_long_command || spec.staging == StagingMode::none) return;
  for (std::size_t i = *spec.batch ? 1 : 0; i < spec.command.size(); ++i) {
    std::string& word = spec.command[i];
    const std::size_t equals = word.find_first_of("= /");
    if (const auto copy = path_of_copy(request, word))
      word = i == 0 && !copy->contains('/') ? "./" + *copy : *copy;
    else if (equals != std::string::npos && word[equals] == '=')
      if (const auto value = path_of_copy(request, word.substr(equals + 1)))
        word.replace(equals + 1, std::string::npos, *value);
  }
}

}  // namespace

void place_data(SubmissionRequest& request) {
  std::vector<DataWish>& data = request.data;
  for (DataWish& wish : data)
    if (!wish.alias.empty() && !has_own_place(request, wish))
      wish.name = std::exchange(wish.alias, "");
  // The last one gets a base name that several have, because project defaults come first.
  for (std::size_t i = data.size(); i-- > 0;) {
    const std::string alias = std::exchange(data[i].alias, "");
    if (alias.empty() || !is_name_free(request, data, alias)) continue;
    DataWish copy = data[i];
    copy.name = alias;
    data.insert(data.begin() + static_cast<std::ptrdiff_t>(i) + 1, std::move(copy));
  }
}

void stage_project_data(SubmissionRequest& request) {
  if (request.data.empty()) return;
  place_data(request);
  redirect_arguments(request);
  JobSpec& spec = request.job.spec;
  const bool selects = !request.skips_directory && spec.staging != StagingMode::none;
  std::vector<DataWish> kept;
  for (DataWish& wish : request.data) {
    const auto encloses = [&](const DataWish& earlier) {
      return is_at_or_below(wish.name, earlier.name);
    };
    // It has no name of its own, so it is no data set.
    if (is_whole_directory(wish.name)) {
      if (selects && !std::ranges::contains(spec.stage, wish.path)) spec.stage.push_back(wish.path);
      continue;
    }
    if (selects && wish.job.empty() && !wish.is_staged && std::ranges::none_of(kept, encloses) &&
        can_be_staged(std::filesystem::path(request.source) / wish.path) &&
        staged_path_of(request.source, wish.path) == wish.name &&
        job_path_of(wish.path).front() != '/') {
      spec.stage.push_back(wish.path);
      wish.is_staged = true;
    }
    kept.push_back(std::move(wish));
  }
  request.data = std::move(kept);
}

}  // namespace gpl::client
