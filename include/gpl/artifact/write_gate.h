#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/artifact/delivery.h"
#include "gpl/artifact/path_patterns.h"

namespace gpl::artifact {

/// Decides which of a job's files the client may write. It protects existing git repositories, and
/// admits a new one without the files that make git run programs. gpl-get(1) has the rules.
/// It caches what it finds on disk, so use one object for one batch. Its methods block.
class WriteGate {
 public:
  using Write = std::function<Result<Delivered>(const std::vector<Entry>&)>;

  explicit WriteGate(const std::string& root, GateRules rules = {});

  /// Whether the path may be extended or deleted, or written with any content. A link at its end is
  /// followed only if the path ends with a slash.
  bool allows(const std::string& path);

  /// Calls `write` with the entries that may be written, and adds the others to its result. Their
  /// content is below the directory `from`.
  Result<Delivered> pass(const std::string& from, const std::vector<Entry>& entries,
                         const Write& write);

 private:
  // Paths below are absolute and free of links, unless they are an entry's. "" is the root
  // directory.
  struct Route {
    std::string end;
    std::vector<std::string> steps = {};  ///< every name on the way, including links
  };
  enum class Role { none, new_repository, repository, program };
  struct Place {
    Role role = Role::none;
    std::string top = {};  ///< the path that has the role: the destination, or a directory above it
  };

  static Route resolve(const std::string& path);
  std::string key_of(const std::string& path) const;
  const Route& route_to(const std::string& path);
  std::string destination_of(const std::string& path);

  void survey(const std::string& directory);
  std::string guard(const std::string& path, Role role);
  Role role_of(const std::string& path);
  Place place_of(const std::string& destination);

  bool is_inert_config(const std::string& file, const std::string& repository) const;
  bool has_programs(const std::string& directory) const;
  std::string active_part(const std::string& source, const std::string& destination,
                          const std::string& repository);
  std::optional<Withheld> judge(const std::string& source, const Entry& entry);
  std::string path_in_job(const std::string& path) const;

  GateRules rules_;
  PathPatterns git_patterns_;
  std::string root_;
  std::string current_directory_;
  bool folds_names_ = true;
  std::map<std::string, Route> routes_;  ///< by an entry's directory
  std::set<std::string> surveyed_;
  std::map<std::string, Role> roles_;
  // By `key_of`:
  std::map<std::string, Role> guarded_;  ///< what existing repositories refer to
  std::set<std::string> waypoints_;      ///< a link here would redirect such a reference
  std::set<std::string> incoming_;       ///< the destinations of the batch, and their directories
};

/// Whether a name in the path or pattern is `.git` on any file system.
bool names_git(std::string_view path);

}  // namespace gpl::artifact
