#include "gpl/artifact/upper_layer.h"

#include <set>

#include "artifact/tree/tree_diff.h"
#include "gpl/artifact/materialise.h"
#include "gpl/core/job_paths.h"
#include "gpl/posix/mount_namespace.h"

namespace gpl::artifact {

UpperLayer UpperLayer::between(const Manifest& lower, const Manifest& tree) {
  const TreeDiff diff = diff_trees(lower, tree);
  std::set<std::string_view> paths;
  const auto add = [&](std::string_view path) {
    while (!path.empty() && paths.insert(path).second) path = ancestor_of(path, 1);
  };
  for (const TreeEntry& entry : diff.added) add(entry.path);
  for (const TreeEntry& entry : diff.directories) add(entry.path);
  UpperLayer layer;
  for (const TreeEntry& entry : diff.removed) {
    const std::string_view above = ancestor_of(entry.path, 1);
    const TreeEntry* parent = tree.find(above);
    if (tree.find(entry.path) != nullptr ||
        (!above.empty() && (parent == nullptr || parent->type != EntryType::directory)))
      continue;
    layer.whiteouts.push_back(entry.path);
    add(above);
  }
  for (const std::string_view path : paths) layer.files.entries.push_back(*tree.find(path));
  return layer;
}

Status UpperLayer::write(const ChunkStore& store, const std::string& directory,
                         const std::function<bool()>& interrupted) const {
  if (Status made = materialise_tree(files, store, directory, interrupted); !made.ok()) return made;
  const std::string prefix = directory + "/";
  for (const std::string& path : whiteouts)
    if (!posix::make_whiteout(prefix + path))
      return Error{Code::unsupported, "cannot hide " + path};
  return success();
}

}  // namespace gpl::artifact
