#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"

/// Reads the few facts that gpl needs from uv.lock and pixi.lock. Both are generated, with one fact
/// on each line, and a full parse of several megabytes would delay every job.
namespace gpl::probe {

inline constexpr std::size_t max_lock_file_bytes = std::size_t{64} << 20U;

struct LockedDependency {
  std::string name;
  std::vector<std::string> extras = {};
  std::string marker = {};  ///< PEP 508; "": it always applies
};

struct LockedPackage {
  enum class Source {
    archive,    ///< an index, a URL, a repository or a file
    directory,  ///< built from `path`
    editable,   ///< imported from `path`
    none,       ///< a project at `path` that has dependencies, but is not a package
  };
  using Dependencies = std::vector<LockedDependency>;
  std::string name;
  std::string version;  ///< "": dynamic
  Source source = Source::archive;
  std::string path;         ///< relative to the lock file, or absolute
  bool has_wheels = false;  ///< or is a conda package
  // Only in uv.lock:
  std::string archive;  ///< the path of a local wheel or source archive
  Dependencies dependencies;
  std::map<std::string, Dependencies> extras;
  std::map<std::string, Dependencies> groups;
};

struct LockFile {
  std::vector<LockedPackage> packages;  ///< for all platforms, so a name may occur several times
  bool has_conflicts = false;           ///< some extras or groups exclude each other
  std::string python;                   ///< the versions that the project supports

  /// Whether a package of this kind has to be built.
  bool builds(LockedPackage::Source source) const;
};

/// These accept any text, and skip what they do not recognize.
LockFile parse_uv_lock(std::string_view text);
LockFile parse_pixi_lock(std::string_view text);

/// What an editable install of a project would provide, according to its pyproject.toml.
struct ProjectLayout {
  std::vector<std::string> import_directories;  ///< relative to the project
  std::map<std::string, std::map<std::string, std::string>> entry_points;  ///< by group and name
};
ProjectLayout read_project_layout(const std::string& directory);

/// The normalised names of the distributions in these site-packages directories.
std::vector<std::string> installed_package_names(const std::vector<std::string>& sites);

}  // namespace gpl::probe
