#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gpl/artifact/entry.h"

namespace gpl::artifact {

/// A local file or directory from which a job takes files, and who chose it.
struct UploadOrigin {
  /// A link is *foreign* if git tracks it or a job returned it.
  enum class Trust : std::uint8_t {
    project,    ///< nothing outside the project may be read
    found,      ///< the path and its links may lead anywhere, except for foreign links
    typed,      ///< the same, except only for links below the path that a job returned
    permitted,  ///< no exception
  };
  std::string path;  ///< absolute, with its links unresolved
  Trust trust = Trust::project;
  /// The files and directories from which gpl learned `path`. If one of them is tracked in the
  /// project, came from a job or lies behind a foreign link, `trust` counts as `project`.
  std::vector<std::string> declared_by = {};
  /// Whether the user has accepted this tracked link with this target before. May be empty.
  std::function<bool(const std::string& link, const std::string& target)> is_accepted = {};
};

/// Finds the uploads from outside a project that the user did not choose. It resolves every path
/// itself, and refuses a file that no origin explains. It caches what it reads, so use one object
/// for one submission, on one thread. It runs git only for a file outside the project.
class UploadGate {
 public:
  /// Maps each real path outside the project to the link or file that leads there, or to "".
  using Exits = std::map<std::string, std::string>;
  /// The key is the origin's path in the tree; "" is the top. The longest match applies.
  using Origins = std::map<std::string, UploadOrigin, std::less<>>;

  /// `scratch` are the absolute directories of the files that gpl has generated or rewritten.
  UploadGate(const std::string& project, const std::vector<std::string>& scratch);

  /// Judges a path that is uploaded whole, without following links below it. Call this first.
  void check_path(const UploadOrigin& origin);
  /// Judges the files of a tree. An entry without a source must lie in the project.
  void check_tree(const std::vector<Entry>& entries, const Origins& origins);

  /// The paths that need the user's permission.
  const Exits& refused() const { return refused_; }
  /// The paths that a tracked link below a typed path adds.
  const Exits& notable() const { return notable_; }
  /// The links, each with its target, that the user has accepted by typing a path.
  const std::set<std::pair<std::string, std::string>>& accepted() const { return accepted_; }

 private:
  struct Hop {
    std::string link;    ///< without links above it
    std::string target;  ///< where the origin's path, or the name below it, finally leads
    bool is_below_origin = false;
  };
  struct Route {
    std::string real = {};  ///< "" is the root directory
    std::vector<Hop> hops = {};
  };
  struct TrackedFiles {
    bool is_unknown = false;  ///< git failed, so any file may be tracked
    std::string listing;      ///< in lower case, because a file system may ignore case
    std::set<std::pair<std::uint64_t, std::uint64_t>> links;  ///< device and inode
  };

  static void follow(Route& route, std::string_view path);
  static Route extended(Route route, std::string_view path, bool is_below_origin);
  const Route& route_to(const std::string& origin, std::string_view below = {});
  void check_file(const Entry& file, const Origins& origins);
  void judge(const UploadOrigin& origin, const Route& route);
  bool is_foreign_declaration(const std::string& path);
  std::string tree_that_tracks(const std::string& link, const struct stat& status);
  const TrackedFiles& tracked_in(const std::string& top);

  std::string project_;
  std::vector<std::string> scratch_;
  std::set<std::string, std::less<>> checked_paths_;
  std::map<std::pair<std::string, std::string>, Route> routes_;
  std::map<std::string, TrackedFiles> tracked_;
  std::map<std::string, bool> declarations_;
  Exits refused_;
  Exits notable_;
  std::set<std::pair<std::string, std::string>> accepted_;
};

/// Marks a downloaded file if it can add directories to a Python environment, as a .pth file can.
void mark_if_declaration(const std::string& path);

}  // namespace gpl::artifact
