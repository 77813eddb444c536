#include "attempt/project_view.h"

#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <csignal>
#include <filesystem>

#include "gpl/artifact/path_search.h"
#include "gpl/artifact/withheld_list.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/posix/mount_namespace.h"
#include "gpl/posix/privileges.h"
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

std::optional<helper::Graft> graft_of(const ProjectMount& project) {
  using When = ProjectMount::When;
  if (project.when != When::always && project.when != When::if_missing) return std::nullopt;
  // A keeper does not see an old clone in a directory that only the job's account can enter.
  helper::Graft graft{project.source, project.target,
                      project.when == When::always || project.target != project.former,
                      project.kept};
  std::erase_if(graft.kept, [](const std::string& path) {
    return !path.starts_with('/') || path.size() >= PATH_MAX;
  });
  return graft;
}

int ProjectView::enter(Launch& launch, const std::optional<GraftResult>& own_graft) {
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
  GraftResult grafted = own_graft.value_or(GraftResult());
  if (const auto graft = graft_of(project); graft && !own_graft)
    grafted = mount(*graft, launch.command.view, false);
  if (grafted.error != 0 && project.when == When::always) return grafted.error;
  is_mounted_ = !grafted.point.empty();
  if (is_mounted_) {
    move_command(launch.command, project.source, project.target);
    if (!own_graft) launch.command.view = holder_;
    launch.work = grafted.point;
  }
  if (!project.checkpoint.empty() && !(is_mounted_ && project.former == project.target))
    warn_of_moved_checkpoint(launch);
  return 0;
}

GraftResult ProjectView::enter_as_guard(const helper::Graft& graft) {
  GraftResult grafted = mount(graft, 0, true);
  posix::drop_privileges();
  if (holder_ <= 0) return grafted;
  posix::set_process_title("gpl-mount");
  int status = 1;
  ::waitpid(holder_, &status, 0);
  point_.reset();
  // After a failure, the helper kills what the guard has left.
  ::_exit(status == 0 ? 0 : 1);
}

GraftResult ProjectView::mount(const helper::Graft& graft, pid_t view, bool becomes_guard) {
  const std::string missing = first_missing_directory(graft.target);
  if (missing.empty() && !graft.hides_target) return {};
  if (!missing.empty()) point_.emplace(missing);
  const std::string& point = missing.empty() ? graft.target : missing;
  const int error =
      is_foreign_mount_point(point, becomes_guard)
          ? EBUSY
          : start_holder({graft.source, graft.target, point, graft.kept}, view, becomes_guard);
  if (error == 0) return {0, point};
  end_holder();
  point_.reset();
  return {error};
}

int ProjectView::start_holder(const posix::DirectoryGraft& graft, pid_t view, bool becomes_guard) {
  int ends[2];
  if (!posix::make_socket_pair(ends)) return errno;
  link_.reset(ends[0]);
  posix::Fd other(ends[1]);
  holder_ = ::fork();
  if (holder_ < 0) return errno;
  int error = 0;
  if (holder_ == 0) {
    if (!becomes_guard) posix::close_descriptors_but({other.get()});
    if (!posix::enter_grafted_namespace(view, graft)) error = errno != 0 ? errno : EPERM;
    const bool has_reported = ::write(other.get(), &error, sizeof error) > 0;
    if (has_reported && becomes_guard && error == 0) return 0;
    if (has_reported && !becomes_guard) (void)posix::read_bytes(other.get(), 1);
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
