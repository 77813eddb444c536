#include "gpl/artifact/unnamed_environments.h"

#include <cstddef>
#include <string_view>

#include "gpl/artifact/path_patterns.h"

namespace gpl::artifact {
namespace {

/// Returns the directory of the environment that this file identifies, or "".
std::string environment_of(const std::string& path) {
  const std::size_t end =
      path.ends_with("/pyvenv.cfg") ? path.rfind('/') : path.find("/conda-meta/");
  if (end == std::string::npos) return "";
  constexpr std::string_view pixi = ".pixi";
  const std::size_t in_pixi = ("/" + path).find("/.pixi/envs/");
  return path.substr(0, in_pixi < end ? in_pixi + pixi.size() : end);
}

}  // namespace

UnnamedEnvironments::UnnamedEnvironments(const std::vector<Entry>& output_files,
                                         const std::vector<std::string>& patterns) {
  std::set<std::string> all;
  for (const Entry& file : output_files)
    if (std::string root = environment_of(file.path); !root.empty()) all.insert(std::move(root));
  for (const std::string& root : all)
    if (!contains(root)) roots_.insert(root);
  const PathPatterns named(patterns);
  std::erase_if(roots_, [&](const std::string& root) { return named.names_literally(root); });
}

std::string UnnamedEnvironments::root_of(const std::string& path) const {
  for (std::size_t end = path.find('/'); !roots_.empty() && end != std::string::npos;
       end = path.find('/', end + 1))
    if (roots_.contains(path.substr(0, end))) return path.substr(0, end);
  return "";
}

}  // namespace gpl::artifact
