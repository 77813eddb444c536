#include "attempt/project_view.h"

#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <filesystem>

#include "gpl/artifact/path_search.h"
#include "gpl/artifact/withheld_list.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/posix/mount_namespace.h"
#include "gpl/posix/socket.h"

namespace gpl::attempt {
namespace {

/// Returns a file at or below `directory` that contains `path`, or "". Small files come first.
std::string find_file_with_path(const std::string& directory, const std::string& path) {
  constexpr std::size_t max_files = 10'000;
  constexpr std::uint64_t max_total_bytes = std::uint64_t{1} << 30U;
  std::vector<std::pair<std::uint64_t, std::string>> files = {{0, directory}};
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator at(directory, error), end;
       at != end && files.size() < max_files; at.increment(error)) {
    struct stat status = {};
    if (::lstat(at->path().c_str(), &status) != 0 || artifact::is_placeholder(status))
      at.disable_recursion_pending();
    else if (S_ISREG(status.st_mode))
      files.emplace_back(status.st_size, at->path());
  }
  std::ranges::sort(files);
  std::uint64_t total_bytes = 0;
  const auto has_path = [&](std::string_view piece) {
    total_bytes += piece.size();
    return artifact::mentions_path(piece, path);
  };
  for (const auto& [size, file] : files)
    if (total_bytes < max_total_bytes && artifact::search_file(file, has_path)) return file;
  return "";
}

void warn_of_moved_checkpoint(const Launch& launch) {
  const ProjectMount& project = launch.project;
  const std::string directory =
      posix::seen_in(launch.command.view, launch.command.working_folder) + "/";
  const std::string file = find_file_with_path(directory + project.checkpoint, project.former);
  if (file.empty()) return;
  (void)posix::write_all(
      launch.stdio.err,
      "gpl: warning: " + printable(file.substr(directory.size())) +
          " contains the path at which the job ran before, and this attempt has another one. The "
          "program may not find its earlier saves. To keep one path on every machine, start the "
          "job "
          "with --same-path\n");
}

}  // namespace

void move_command(posix::Command& command, const std::string& from, const std::string& to) {
  const auto replace = [&](std::string& text) {
    for (std::size_t at = 0; (at = text.find(from, at)) != std::string::npos; at += to.size())
      text.replace(at, from.size(), to);
  };
  replace(command.working_folder);
  std::ranges::for_each(command.argv, replace);
  std::ranges::for_each(command.environment, replace);
}

int ProjectView::enter(Launch& launch) {
  using When = ProjectMount::When;
  const ProjectMount& project = launch.project;
  if (project.when == When::refused) return EPERM;
  if (project.when == When::in_container) {
    // The container shares the home directory, where its runtime would leave a mount point.
    const std::string home(posix::value_in(launch.command.environment, "HOME").value_or("/"));
    if (project.target.starts_with(home + "/") && !first_missing_directory(project.target).empty())
      point_.emplace(project.target);
    is_mounted_ = true;
    return 0;
  }
  const std::string missing =
      project.when == When::never ? "" : first_missing_directory(project.target);
  if (project.when == When::always || !missing.empty()) {
    if (!missing.empty()) point_.emplace(missing);
    const int error = mount(launch, missing.empty() ? project.target : missing);
    is_mounted_ = error == 0;
    if (!is_mounted_) point_.reset();
    if (!is_mounted_ && project.when == When::always) return error;
  }
  if (is_mounted_) {
    move_command(launch.command, project.source, project.target);
    launch.command.view = holder_;
    launch.work = missing.empty() ? project.target : missing;
  }
  if (!project.checkpoint.empty() && !(is_mounted_ && project.former == project.target))
    warn_of_moved_checkpoint(launch);
  return 0;
}

int ProjectView::mount(const Launch& launch, const std::string& point) {
  int ends[2];
  if (!posix::make_socket_pair(ends)) return errno;
  link_.reset(ends[0]);
  posix::Fd other(ends[1]);
  holder_ = ::fork();
  if (holder_ < 0) return errno;
  int error = 0;
  if (holder_ == 0) {
    posix::close_descriptors_but({other.get()});
    const ProjectMount& project = launch.project;
    if (!posix::enter_grafted_namespace(launch.command.view,
                                        {project.source, project.target, point, project.kept}))
      error = errno != 0 ? errno : EPERM;
    if (::write(other.get(), &error, sizeof error) > 0) (void)posix::read_bytes(other.get(), 1);
    ::_exit(0);
  }
  other.reset();
  return ::read(link_.get(), &error, sizeof error) > 0 ? error : ECHILD;
}

void ProjectView::end_holder() {
  link_.reset();
  if (holder_ > 0) ::kill(holder_, SIGKILL);
  while (holder_ > 0 && ::waitpid(holder_, nullptr, 0) < 0 && errno == EINTR) {
  }
  holder_ = -1;
}

}  // namespace gpl::attempt
