#include "gpl/artifact/git_listing.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"

namespace gpl::artifact {
namespace {

// What a repository could name to be run or asked: the monitor of its files, a pager, and the
// server that what is missing of it would be fetched from.
const std::vector<std::string> git_words = {"git", "--no-optional-locks", "--no-pager", "-c",
                                            "core.fsmonitor=false"};
const std::vector<std::string> git_settings = {"GIT_NO_LAZY_FETCH=1", "GIT_ALLOW_PROTOCOL=none",
                                               "LC_ALL=C"};
// Which repository it is hangs on the folder alone, also below a hook of git's.
constexpr std::array<std::string_view, 8> git_places = {
    "GIT_DIR=",       "GIT_WORK_TREE=", "GIT_INDEX_FILE=",       "GIT_COMMON_DIR=",
    "GIT_NAMESPACE=", "GIT_PREFIX=",    "GIT_OBJECT_DIRECTORY=", "GIT_LITERAL_PATHSPECS="};

std::vector<std::string> git_environment() {
  std::vector<std::string> all = git_settings;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view text = *entry;
    const auto same_name = [&](std::string_view other) {
      return text.starts_with(other.substr(0, other.find('=') + 1));
    };
    if (std::none_of(git_settings.begin(), git_settings.end(), same_name) &&
        std::none_of(git_places.begin(), git_places.end(), same_name))
      all.emplace_back(text);
  }
  return all;
}

/// "fatal: detected dubious ownership in ...\nTo add an exception ..., call:\n\n\tgit config ...":
/// the first line, and the command that helps.
std::string said_by_git(const std::string& text) {
  const std::size_t fatal = text.find("fatal: ");
  const std::size_t begin = fatal == std::string::npos ? 0 : fatal + 7;
  std::string said = text.substr(begin, text.find('\n', begin) - begin);
  if (const std::size_t help = text.find("\n\t", begin); help != std::string::npos)
    said += " (" + text.substr(help + 2, text.find('\n', help + 2) - help - 2) + ")";
  return said.empty() ? "no error message" : said;
}

}  // namespace

posix::Command git_command(const std::string& folder, const std::vector<std::string>& words) {
  std::vector<std::string> all = git_words;
  all.insert(all.end(), words.begin(), words.end());
  return {std::move(all), git_environment(), folder};
}

Result<std::string> answer_of(posix::ToolRun& git) {
  if (git.failure() == ENOENT) return Error{Code::unsupported, "git is not installed"};
  if (git.failure() != 0) return posix::io_error("cannot run git", git.failure());
  int status = git.wait_for_status();
  if (WIFEXITED(status) && WEXITSTATUS(status) <= 1) return git.out();
  const std::string why = git.err();
  const bool none = why.find("not a git repository (or any") != std::string::npos;
  return Error{none ? Code::not_found : Code::io, "git failed: " + said_by_git(why)};
}

bool is_work_tree(int folder, const std::string& path) {
  struct stat status{};
  return ::fstatat(folder, (path + ".git").c_str(), &status, 0) == 0 &&
         (S_ISREG(status.st_mode) ||
          ::fstatat(folder, (path + ".git/HEAD").c_str(), &status, AT_SYMLINK_NOFOLLOW) == 0);
}

std::optional<std::string> work_tree_above(const std::string& folder) {
  std::string at = folder.ends_with('/') ? folder : folder + "/";
  while (!is_work_tree(AT_FDCWD, at)) {
    if (at.size() == 1) return std::nullopt;
    at.resize(at.rfind('/', at.size() - 2) + 1);
  }
  return at;
}

GitListing::GitListing(std::string folder, bool is_tracked_only)
    : folder_(std::move(folder)),
      is_tracked_only_(is_tracked_only),
      git_(git_command(folder_,
                       {"ls-files", is_tracked_only ? "-zstc" : "-zstco", "--exclude-standard"})) {}

std::shared_ptr<GitListing> GitListing::begin(const std::string& folder) {
  return work_tree_above(folder) ? std::make_shared<GitListing>(folder) : nullptr;
}

Status GitListing::wait() {
  if (!status_) status_ = read();
  return *status_;
}

void GitListing::remove_if(const std::function<bool(std::string_view)>& is_removed) {
  std::erase_if(paths_, is_removed);
  std::erase_if(submodules_, is_removed);
}

Result<std::vector<std::string>> GitListing::filtered() const {
  std::vector<std::string> files;
  if (paths_.empty()) return files;
  std::string input;
  for (const std::string_view path : paths_) input.append(path) += '\0';
  posix::Command command = git_command(folder_, {"check-attr", "-z", "--stdin", "filter"});
  command.environment.insert(command.environment.begin(), "GIT_FLUSH=0");
  posix::ToolRun git(command, input);
  const Result<std::string> answer = answer_of(git);
  if (!answer.ok()) return answer.error();
  constexpr std::array<std::string_view, 4> harmless = {"unspecified", "unset", "lfs",
                                                        "nbstripout"};
  const std::vector<std::string_view> fields = split(answer.value(), '\0');
  for (std::size_t i = 0; i + 2 < fields.size(); i += 3)
    if (std::ranges::count(harmless, fields[i + 2]) == 0) files.emplace_back(fields[i]);
  return files;
}

Status GitListing::read() {
  Result<std::string> answer = answer_of(git_);
  if (!answer.ok()) return std::move(answer).error();
  text_ = std::move(answer).value();
  for (std::string_view rest = text_; !rest.empty();) {
    const std::size_t end = std::min(rest.find('\0'), rest.size());
    // "? PATH" of an untracked one, else "H MODE HASH STAGE\tPATH", where H may be another letter.
    const std::string_view line = rest.substr(0, end);
    const bool untracked = line.starts_with('?');
    paths_.push_back(line.substr(untracked ? 2 : line.find('\t') + 1));
    if (untracked) untracked_.push_back(paths_.back());
    if (!untracked && line.substr(2).starts_with("160000 ")) submodules_.push_back(paths_.back());
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  // The untracked ones come first, and each kind in order; but git 2.39 may repeat some of a sparse
  // index.
  const auto tracked = std::is_sorted_until(paths_.begin(), paths_.end());
  if (std::is_sorted(tracked, paths_.end())) {
    std::inplace_merge(paths_.begin(), tracked, paths_.end());
  } else {
    std::sort(paths_.begin(), paths_.end());
  }
  std::ranges::sort(submodules_);
  std::ranges::sort(untracked_);
  return success();
}

bool GitListing::has(std::string_view path) const {
  return std::binary_search(paths_.begin(), paths_.end(), path);
}

bool GitListing::is_tracked(std::string_view path) const {
  return has(path) && !std::ranges::binary_search(untracked_, path);
}

void GitListing::remove_untracked() {
  remove_if([this](std::string_view path) { return std::ranges::binary_search(untracked_, path); });
  is_tracked_only_ = true;
}

bool GitListing::has_submodule(std::string_view path) const {
  return std::binary_search(submodules_.begin(), submodules_.end(), path);
}

bool GitListing::has_folder(std::string_view path) const {
  if (has_submodule(path)) return true;
  const std::string start = std::string(path) + "/";
  const auto at = std::lower_bound(paths_.begin(), paths_.end(), start);
  return at != paths_.end() && at->starts_with(start);
}

Result<std::vector<std::string>> GitListing::ignored(
    const std::vector<std::string>& folders) const {
  std::string input;
  // Whatever its name looks like. With a slash at its end git takes it for a file in the folder.
  for (const std::string& folder : folders) input += "./" + folder + '\0';
  posix::ToolRun git(git_command(folder_, {"check-ignore", "--no-index", "-z", "--stdin"}), input);
  const Result<std::string> answer = answer_of(git);
  if (!answer.ok()) return answer.error();
  std::vector<std::string> ignored;
  for (std::string_view rest = answer.value(); !rest.empty();) {
    const std::size_t end = rest.find('\0');
    ignored.emplace_back(rest.substr(2, end - 2));
    rest.remove_prefix(end + 1);
  }
  return ignored;
}

}  // namespace gpl::artifact
