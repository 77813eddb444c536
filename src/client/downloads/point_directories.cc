#include "gpl/client/point_directories.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <format>
#include <set>
#include <sstream>

#include "client/downloads/download_record.h"
#include "gpl/artifact/chunk.h"
#include "gpl/client/delivered_files.h"
#include "gpl/client/job_grid.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

std::string without_task_number(const std::string& directory) {
  return directory.substr(std::min(directory.find_first_not_of("0123456789"), directory.size()));
}

/// The directory's name without its number, if that spells out all values. Otherwise "/".
std::string telling_name(const Grid& grid, TaskId task) {
  std::string spelled;
  for (const auto& [name, text] : task_values(grid, task))
    spelled.append("_").append(name).append("=").append(text);
  return !has_attached_rows(grid) && without_task_number(task_directory(grid, task)) == spelled
             ? spelled
             : "/";
}

SweepMark mark_of(const JobSpec& spec, JobId first_job) {
  std::string recipe = shell_words(spec.command);
  for (const EnvironmentVariable& variable : spec.env)
    if (!variable.name.starts_with("GPL_")) recipe += "\n" + variable.name + "=" + variable.value;
  return {spec.name.empty() ? 0 : artifact::quick_sum(spec.name), first_job.value,
          artifact::quick_sum(recipe)};
}

std::map<std::string, PointRecord::Row> read_point_rows(const std::string& path) {
  std::map<std::string, PointRecord::Row> rows;
  std::istringstream lines(posix::read_file_at(AT_FDCWD, path, std::size_t{1} << 30U).value_or(""));
  std::string name;
  for (PointRecord::Row row; lines >> name >> row.point >> row.sweep.name >> row.sweep.first_job >>
                             row.sweep.recipe >> row.files;)
    rows[name] = row;
  return rows;
}

}  // namespace

PointRecord::PointRecord(std::string target, const JobDescription& job, JobId sweep)
    : target_(std::move(target)), job_(job), points_(job), sweep_(mark_of(job.spec, sweep)) {
  struct stat status = {};
  if (::stat(target_.c_str(), &status) != 0) return;
  file_name_ = "points-" + std::to_string(status.st_ino);  // it stays if the project is renamed
  const auto stored = read_point_rows(download_records() + "/" + file_name_);
  std::pair<bool, std::uint64_t> best;
  std::error_code error;
  for (std::filesystem::directory_iterator at(target_, error), end; at != end;
       at.increment(error)) {
    const std::string name = at->path().filename();
    const auto row = stored.find(name);
    if (row == stored.end()) {
      unrecorded_.emplace(without_task_number(name), name);
      continue;
    }
    rows_.insert(*row);
    by_point_.emplace(row->second.point, name);
    if (const SweepMark& holder = row->second.sweep; holder.name == sweep_.name)
      best = std::max(best, {holder.recipe == sweep_.recipe, holder.first_job});
  }
  // Without a name, only the command says that this is the same sweep.
  if (sweep == JobId{} && (best.first || sweep_.name != 0)) sweep_.first_job = best.second;
}

PointRecord::Rows PointRecord::find(TaskId task, bool skips_existing) const {
  Rows found;
  const std::string point = points_.of(task);
  for (auto [at, end] = by_point_.equal_range(artifact::quick_sum(point)); at != end; ++at) {
    const SweepMark& holder = rows_.at(at->second).sweep;
    const bool has_name = holder.name == sweep_.name;
    const bool is_unnamed = holder.name == 0 || sweep_.name == 0;
    // As at home, an unnamed command that is repeated replaces its results.
    const bool may_be_repeat = skips_existing ? has_name || is_unnamed : has_name && is_unnamed;
    if ((has_name && holder.first_job == sweep_.first_job) ||
        (may_be_repeat && holder.recipe == sweep_.recipe))
      found.emplace_back(*rows_.find(at->second));
  }
  // A directory that was copied here has only its name to show, which a repeated point shares.
  const Grid& grid = *grid_of(job_);
  const bool is_repeat =
      static_cast<std::size_t>(std::ranges::count(point, '\0')) > parameter_names(grid).size();
  std::string name = telling_name(grid, task);
  if (unrecorded_.contains(name + "@" + job_.spec.name)) name += "@" + job_.spec.name;
  for (auto [at, end] = unrecorded_.equal_range(name); at != end; ++at)
    if (!rows_.contains(at->second) && (!is_repeat || at->second == task_directory(grid, task)))
      found.emplace_back(at->second, Row());
  return found;
}

std::string PointRecord::choose(TaskId task, JobId job) const {
  std::string usual = task_directory(*grid_of(job_), task);
  // An unknown directory may hold an earlier sweep's results, which a new name must not replace.
  for (const auto& [name, row] : find(task, false))
    if (std::error_code error;
        row.point != 0 || sweep_.first_job != job.value || name.contains('@') ||
        (name == usual &&
         (sweep_.name == 0 || std::filesystem::is_empty(target_ + "/" + name, error))))
      return name;
  const auto is_free = [&](const std::string& name) {
    struct stat status = {};
    return !rows_.contains(name) && ::lstat((target_ + "/" + name).c_str(), &status) != 0;
  };
  if (is_free(usual)) return usual;
  const std::string& name = job_.spec.name;
  const auto is_plain = [](char c) { return is_alphanumeric(c) || c == '-' || c == '_'; };
  const auto holder = rows_.find(usual);
  if (!name.empty() && name.size() <= 64 && std::ranges::all_of(name, is_plain) &&
      (holder == rows_.end() || holder->second.sweep.name != sweep_.name) &&
      is_free(usual + "@" + name))
    return usual + "@" + name;
  std::string numbered = usual + "@" + std::to_string(job.value);
  while (rows_.contains(numbered)) numbered += '+';
  return numbered;
}

void PointRecord::claim(const std::string& name, TaskId task, std::uint64_t files) {
  const Row row{artifact::quick_sum(points_.of(task)), sweep_, files};
  const auto [at, is_new] = rows_.try_emplace(name, row);
  if (is_new) by_point_.emplace(row.point, name);
  has_changed_ = has_changed_ || is_new || at->second.files != files ||
                 at->second.sweep.first_job != sweep_.first_job;
  at->second = row;
  // The download reports a directory that cannot be created.
  if (::mkdir((target_ + "/" + name).c_str(), 0777) == 0) created_.push_back(target_ + "/" + name);
}

Status PointRecord::save() const {
  record_task_directories(created_);
  if (!has_changed_) return success();
  std::string text;
  for (const auto& [name, row] : rows_)
    text += std::format("{} {} {} {} {} {}\n", name, row.point, row.sweep.name, row.sweep.first_job,
                        row.sweep.recipe, row.files);
  const Result<posix::Fd> directory = posix::open_folder(download_records());
  return directory.ok() ? posix::replace_file_at(directory.value().get(), file_name_, text)
                        : directory.error();
}

Status PointDirectories::place(JobFiles& files, const std::string& target,
                               const std::function<bool(const std::string&)>& is_wanted) {
  std::map<TaskId, std::uint64_t> declared;
  std::set<TaskId> wanted;
  for (const auto* rows : {&files.listed(), &files.made_directories()})
    for (const wire::ResultFile& file : *rows) {
      if (!is_in_grid_directory(file)) continue;
      declared[array_task_of(file.task)] += *file.stored && (*file.stored)->is_declared ? 1U : 0U;
      if (is_wanted && is_wanted(relative_path(file.path))) wanted.insert(array_task_of(file.task));
    }
  if (declared.empty()) return success();
  if (!job_) {
    auto listed = list_jobs(session_, ask_about(id_).queries, true);
    if (!listed.ok()) return listed.error();
    if (listed.value().empty()) return success();
    job_ = std::move(listed.value().front());
    (void)load_grid_rows(session_, *job_);  // without them, the task numbers identify the points
  }
  if (!job_->description || grid_of(*job_->description) == nullptr) return success();
  if (Status made = wanted.empty() ? success() : posix::make_folders(target, 0777); !made.ok())
    return made;
  const Result<posix::Fd> lock = lock_download_records();
  PointRecord record(target, *job_->description, sweep_of(*job_));
  std::map<TaskId, std::string> names;
  std::string suffixed;
  for (const auto& [task, count] : declared) {
    const std::string& name = names[task] = record.choose(task, id_);
    if (!wanted.contains(task)) continue;
    if (name.contains('@') && record.find(task, false).empty()) suffixed = name;
    record.claim(name, task, count);
  }
  if (!suffixed.empty())
    session_.voice().complain(suffixed.substr(0, suffixed.find('@')) +
                              " has the results of another point or sweep, so " + name_of_job(id_) +
                              " uses " + suffixed);
  files.rename_directories(names);
  (void)record.save();  // without the record, a directory's name decides
  return success();
}

}  // namespace gpl::client
