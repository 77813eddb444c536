#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/artifact/git_listing.h"
#include "gpl/artifact/selection.h"
#include "gpl/attempt/attachments.h"
#include "gpl/attempt/temp_folder.h"
#include "gpl/client/voice.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"

namespace gpl::client {

/// One --data: a file or folder that the command finds under `name`.
struct DataWish {
  std::string job;   ///< whose result it is: "12", "last", "sweep.3"; "": it is on this machine
  std::string path;  ///< relative to that job's folder, or to the caller's
  std::string name;  ///< relative to the command's folder
  /// Its base name, if `name` is its own path. `place_data` makes a second wish of it.
  std::string alias = {};
  bool is_staged = false;  ///< it is selected like --stage
  // Set by a rerun:
  bool has_earlier_tasks = false;  ///< includes the files of the jobs that `job` continues
  bool is_by_task = false;
  std::optional<TaskRange> tasks = {};  ///< `job` need not have them
  friend bool operator==(const DataWish&, const DataWish&) = default;
};

/// Reads PATH[=NAME] or JOB:PATH[=NAME]. Without NAME, a path that can keep its place in the job
/// does, and any other gets its base name. Code::invalid for a name that does not lie in a folder.
/// A path that exists in `directory` wins over a job's name.
Result<DataWish> parse_data(std::string_view text, const std::string& directory = ".");

/// Takes what is at `path`, a file or folder of this machine (a link: what it leads to), into the
/// selection under `name`, in place of what was selected there. Code::not_found when nothing is.
Status add_data(artifact::Selection& selection, const std::string& path, const std::string& name);

/// Reserves `name` for an input that the worker will stage there. Removes the selected entries at
/// that path, and adds the directories above it. Code::invalid if one of those is a file.
/// `is_own_path`: the input is the project's directory, so its ignored files still apply.
Status reserve_for_input(artifact::Selection& selection, const std::string& name,
                         bool is_own_path = false);

/// Adds the links of --worker-data, in place of what was selected at their names.
Status add_worker_links(artifact::Selection& selection, const JobSpec& spec);

/// Writes the attachments into `temp`, which is created if necessary, and adds them to the
/// selection.
Status add_attachments(artifact::Selection& selection, const attempt::Attachments& attachments,
                       std::optional<attempt::TempFolder>& temp);

/// Asks git for its list of `source`, for `select_files`: git takes some milliseconds, in which the
/// caller can do other things. Nothing where it will not be needed.
std::shared_ptr<artifact::GitListing> begin_listing(const std::string& source);

/// What a job takes along of `source`, the caller's current folder. Nothing from the home folder or
/// / unless it is named. `listing`: of `begin_listing`, if it was called. With a layout that
/// includes the rest of the project, or if that stays behind, the paths from `needed_by_git`.
Result<artifact::Selection> select_files(
    const JobSpec& spec, const std::string& source, std::shared_ptr<artifact::GitListing> listing,
    std::vector<std::string> never = {},
    const std::function<std::vector<std::string>()>& needed_by_git = {});
/// Adds, without their files, the existing directories above that --out and --checkpoint name.
void add_output_directories(artifact::Selection& selection, const JobDescription& job,
                            const std::string& source);
/// Returns the stored path of a value of --stage.
std::string staged_path_of(const std::string& source, const std::string& path);
/// Of these nothing is taken unless it is named.
bool is_home_or_root(const std::string& folder);

/// Says what a person must know of what is taken, the first few notes of it.
void say_notes(const std::vector<artifact::Note>& notes, const Voice& voice);

}  // namespace gpl::client
