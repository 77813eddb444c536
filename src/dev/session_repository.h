#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "dev/sync_sender.h"

namespace gpl::dev {

struct GitHead {
  std::string commit;
  std::string ref;  ///< "refs/heads/NAME", "HEAD" if detached, or "" if unknown
  friend bool operator==(const GitHead&, const GitHead&) = default;
};

bool is_object_id(std::string_view text);
Result<std::string> local_git(const std::string& directory,
                              const std::vector<std::string>& arguments,
                              std::string_view input = {});
/// "git in the session", followed by the path of a submodule.
std::string name_of_repository(const std::string& path);

/// One update of a repository in a session. It never touches working files, and can be repeated
/// after a failure. Code::busy means that the connection has ended.
class SessionRepository {
 public:
  /// `path` leads from `root` to the work tree, and is empty or ends with a slash.
  SessionRepository(SyncSender& sender, const std::string& root, const std::string& path,
                    const client::Voice& voice)
      : sender_(sender), local_(root + "/" + path), path_(path), voice_(voice) {}

  /// Must be called first. Returns false if the session lacks git or gpl's repository.
  Result<bool> inspect();
  /// `copy` is the directory of a GitCopy. Returns false if that is not at `target`.
  Result<bool> follow(const std::string& copy, const GitHead& target,
                      const std::string& last_commit);

 private:
  using Arguments = std::vector<std::string>;

  // After the first error, these three do nothing.
  std::string in_local(const Arguments& arguments, std::string_view input = {});
  std::string in_copy(Arguments arguments);
  std::string in_session(const char* script, Arguments arguments = {}, std::string_view input = {});
  std::string output_of(Result<std::string> result);

  bool is_only_in_session(const std::string& object) const;
  void send_objects(const std::string& commit, const std::string& last_commit);
  void keep_commits(const GitHead& target, const std::string& last_commit);
  void mark_absent_files();
  void send_refs_and_settings();

  SyncSender& sender_;
  std::string local_;
  std::string path_;
  const client::Voice& voice_;
  std::string copy_;
  std::string head_ref_;                     ///< in the session
  std::map<std::string, std::string> refs_;  ///< likewise, including HEAD
  Status status_ = success();
};

}  // namespace gpl::dev
