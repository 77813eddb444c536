#include "dev/git_follower.h"

#include <fcntl.h>

#include <algorithm>
#include <optional>

#include "dev/small_files.h"
#include "gpl/artifact/git_copy.h"
#include "gpl/artifact/git_listing.h"
#include "gpl/core/job_paths.h"

namespace gpl::dev {
namespace {

const artifact::Entry* find_selected(const artifact::Selection& selection,
                                     const std::string& path) {
  const auto entry =
      std::ranges::find(selection.entries, stored_path(path), &artifact::Entry::path);
  return entry == selection.entries.end() ? nullptr : &*entry;
}

}  // namespace

GitFollower::GitFollower(const JobSpec& spec, const SyncRecord& record)
    : spec_(spec), record_(record) {
  const std::optional<std::string> top = artifact::work_tree_above(spec.folder);
  if (!top) return;
  for (const auto& [name, value] : spec.env)
    if (name == "GPL_GIT_COMMIT" && is_object_id(value)) submitted_commit_ = value;
  const std::size_t levels = depth_of(spec.folder) - depth_of(top->substr(0, top->size() - 1));
  for (std::size_t i = 0; i < levels; ++i) top_ += "../";
  is_supported_ = *spec.layout && levels == project_levels(spec);
  followed_[top_].commit = submitted_commit_;
  const std::string text = read_file(record.git_heads_file()).value_or("");
  const std::vector<std::string_view> fields = split(text, '\0');
  for (std::size_t i = 0; i + 3 < fields.size(); i += 3)
    followed_[std::string(fields[i])] = {std::string(fields[i + 1]), std::string(fields[i + 2])};
}

Status GitFollower::save() const {
  std::string text;
  for (const auto& [path, head] : followed_) append_fields(text, {path, head.commit, head.ref});
  return put_file(record_.git_heads_file(), text);
}

Status GitFollower::record_submitted(const artifact::Selection& selection) {
  if (!read_heads(selection)) return success();
  followed_ = local_;
  followed_[top_].commit = submitted_commit_;
  return save();
}

bool GitFollower::read_heads(const artifact::Selection& selection) {
  if (submitted_commit_.empty() || find_selected(selection, top_ + ".git") != nullptr) return false;
  std::set<std::string> work_trees = {top_};
  for (const artifact::Entry& entry : selection.entries)
    if (is_supported_ && entry.type == artifact::EntryType::directory &&
        artifact::is_work_tree(AT_FDCWD, local_path_of(spec_.folder, entry) + "/") &&
        find_selected(selection, entry.path + "/.git") == nullptr)
      work_trees.insert(relative_path(entry.path) + "/");
  Heads heads;
  for (const std::string& path : work_trees) {
    const std::string text =
        local_git(spec_.folder + "/" + path,
                  {"rev-parse", "--absolute-git-dir", "HEAD", "--symbolic-full-name", "HEAD", "--"})
            .value_or("");
    const std::vector<std::string_view> lines = split(text, '\n');
    if (lines.size() < 3 || !is_object_id(lines[1])) continue;
    reflog_directories_.insert(std::string(lines[0]) + "/logs");
    heads[path] = {std::string(lines[1]), std::string(lines[2])};
  }
  return std::exchange(local_, heads) != heads;
}

Result<artifact::Selection> GitFollower::add_git_copies(artifact::Selection selection) const {
  artifact::GitCopy git(spec_.folder);
  const auto head = git.add_to(selection, record_.state_directory() + "/git");
  if (!head.ok()) return head.error();
  if (head.value().commit.empty()) return Error{Code::io, "'git status' fails on this machine"};
  return selection;
}

void GitFollower::follow(const artifact::Selection& selection, SyncSender& sender, bool retries,
                         const client::Voice& voice) {
  std::optional<Result<artifact::Selection>> copies;
  const auto follow_one = [&](const std::string& path, const GitHead& head) -> Status {
    if (!is_supported_)
      return Error{Code::unsupported,
                   "this session cannot follow commits, so 'git restore' there would undo yours. "
                   "Start a new session"};
    SessionRepository repository(sender, spec_.folder, path, voice);
    const Result<bool> exists = repository.inspect();
    if (!exists.ok()) return exists.error();
    if (exists.value()) {
      if (!copies) copies = add_git_copies(selection);
      if (!copies->ok()) return copies->error();
      if (const auto* sign = find_selected(copies->value(), path + artifact::GitCopy::sign)) {
        const Result<bool> moved = repository.follow(std::string(ancestor_of(sign->source, 2)),
                                                     head, followed_[path].commit);
        if (!moved.ok()) return moved.error();
        if (!moved.value()) return success();
      }
    }
    followed_[path] = head;
    return save();
  };
  for (const auto& [path, head] : local_) {
    GitHead& last = followed_[path];
    if (!is_supported_ && last.ref.empty()) last.ref = head.ref;
    if (!retries && problems_.contains(path)) continue;
    const Status done = head == last ? success() : follow_one(path, head);
    if (done.ok())
      problems_.erase(path);
    else if (const std::string& reason = done.error().message;
             done.error().code != Code::busy && std::exchange(problems_[path], reason) != reason)
      voice.complain("warning: " + name_of_repository(path) + " is out of date: " + reason);
  }
}

}  // namespace gpl::dev
