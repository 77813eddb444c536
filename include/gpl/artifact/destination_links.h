#pragma once

#include <sys/stat.h>

#include <map>
#include <optional>
#include <string>
#include <vector>

/// A download may pass through a symbolic link that leads out of its destination only if the user
/// made that link and named it. A link from a job or a repository could point anywhere.
namespace gpl::artifact {

struct LinkRules {
  bool follows_all = false;
  std::vector<std::string> own_patterns = {};  ///< those that the downloading user chose
  std::string remedy = {};                     ///< completes "To allow this, ..."

  /// The rules for the directory to which the link leads.
  LinkRules below(const std::string& link) const;
};

/// Finds the links on the way to files below one directory, and remembers the results.
class DestinationLinks {
 public:
  struct Link {
    std::string path;
    std::string refusal;  ///< follows a file's path in a sentence; "": the link may be followed
  };

  DestinationLinks(std::string root, LinkRules rules);

  /// The first link that leads out of the root, among the directories above `path`.
  const std::optional<Link>& on_way_to(const std::string& path);

 private:
  bool leads_out(const std::string& path) const;
  std::string objection_to(const std::string& link) const;

  std::string root_;
  LinkRules rules_;
  std::map<std::string, std::optional<Link>> by_directory_;
};

/// Records in the fraction of its modification time that gpl has created this link.
void mark_downloaded_link(int directory, const std::string& path);
bool is_downloaded_link(const struct stat& status);

}  // namespace gpl::artifact
