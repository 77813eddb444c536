#include "gpl/artifact/destination_links.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstddef>
#include <filesystem>
#include <utility>

#include "gpl/artifact/folder.h"
#include "gpl/artifact/git_listing.h"
#include "gpl/artifact/path_patterns.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"

namespace gpl::artifact {
namespace {

namespace fs = std::filesystem;

/// NTFS stores multiples of 100 ns.
constexpr long downloaded_link_ns = 745'745'700;

bool is_in_directory(const fs::path& path, const fs::path& directory) {
  return (path.string() + "/").starts_with(directory.string() + "/");
}

/// Returns why git rules the link out, or "". Its own directory may be in a submodule.
std::string git_objection(const fs::path& link) {
  const std::string directory = link.parent_path();
  if (!work_tree_above(directory)) return "";
  posix::ToolRun git(
      git_command(directory, {"ls-files", "-z", "--", ":(literal)" + link.filename().string()}));
  const Result<std::string> tracked = answer_of(git);
  if (tracked.ok()) return tracked.value().empty() ? "" : "is tracked by git";
  return tracked.error().code == Code::not_found
             ? ""
             : "may be tracked by git (" + tracked.error().message + ")";
}

}  // namespace

LinkRules LinkRules::below(const std::string& link) const {
  LinkRules inner{follows_all, {}, remedy};
  const PathPatterns patterns(own_patterns);
  for (const std::string& path : patterns.literal_paths())
    if (path.starts_with(link + "/")) inner.own_patterns.push_back(path.substr(link.size() + 1));
  return inner;
}

DestinationLinks::DestinationLinks(std::string root, LinkRules rules)
    : root_(std::move(root)), rules_(std::move(rules)) {}

const std::optional<DestinationLinks::Link>& DestinationLinks::on_way_to(const std::string& path) {
  const std::optional<Link>* found = &by_directory_[""];
  for (std::size_t end = path.find('/'); end != std::string::npos && !*found;
       end = path.find('/', end + 1)) {
    const auto [known, is_new] = by_directory_.try_emplace(path.substr(0, end));
    found = &known->second;
    if (!is_new || !leads_out(known->first)) continue;
    const std::string objection = objection_to(known->first);
    std::string refusal;
    if (!objection.empty())
      refusal =
          "would be written through a symbolic link that points outside the destination "
          "directory: " +
          in_quotes(known->first) + " " + objection +
          (rules_.remedy.empty() ? "" : ". To allow this, " + rules_.remedy);
    known->second = Link{known->first, std::move(refusal)};
  }
  return *found;
}

bool DestinationLinks::leads_out(const std::string& path) const {
  if (!read_link(AT_FDCWD, (root_ + "/" + path).c_str())) return false;
  const Result<posix::Fd> root = posix::open_folder(root_);
  return root.ok() && !posix::open_directory_beneath(root.value().get(), path).valid() &&
         errno != ENOENT;
}

std::string DestinationLinks::objection_to(const std::string& link) const {
  if (rules_.follows_all) return "";
  std::error_code failed;
  const fs::path root = fs::canonical(root_, failed);
  const fs::path path =
      fs::canonical((root / link).parent_path(), failed) / fs::path(link).filename();
  struct stat status = {};
  if (::lstat(path.c_str(), &status) != 0) return "cannot be examined";
  if (is_downloaded_link(status)) return "was downloaded from a job";
  if (std::string objection = git_objection(path); !objection.empty()) return objection;
  if (!PathPatterns(rules_.own_patterns).names_literally(link))
    return "is not named by your --out or PATTERN";
  if (posix::mtime(status).tv_nsec == 0)
    return "may have been downloaded, because its modification time has no sub-second precision";
  // The user's link may lead on to one that a job or a repository has put there.
  for (fs::path at = path.parent_path(); const fs::path& name : fs::read_symlink(path, failed)) {
    at /= name;
    if (fs::is_symlink(at, failed) &&
        is_in_directory(fs::canonical(at.parent_path(), failed), root))
      return "leads to another link";
  }
  return "";
}

bool is_downloaded_link(const struct stat& status) {
  return posix::mtime(status).tv_nsec == downloaded_link_ns;
}

void mark_downloaded_link(int directory, const std::string& path) {
  struct stat status = {};
  if (::fstatat(directory, path.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0) return;
  const timespec times[] = {{0, UTIME_OMIT}, {posix::mtime(status).tv_sec, downloaded_link_ns}};
  ::utimensat(directory, path.c_str(), times, AT_SYMLINK_NOFOLLOW);
}

}  // namespace gpl::artifact
