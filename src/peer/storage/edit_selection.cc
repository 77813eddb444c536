#include "peer/storage/edit_selection.h"

#include <algorithm>
#include <cstdint>
#include <map>

#include "gpl/artifact/unnamed_environments.h"

namespace gpl::peer {

std::set<std::string> select_edits(const std::vector<artifact::Entry>& files) {
  constexpr std::uint64_t max_total_edit_bytes = std::uint64_t{64} << 20U;
  constexpr std::uint64_t min_cost_bytes = 4096;  // limits the number of files
  struct Edit {
    const std::string* path = nullptr;
    std::uint64_t cost_bytes = 0;
    std::uint64_t directory_bytes = 0;  // with the smaller files of its top-level directory
  };
  const artifact::UnnamedEnvironments environments(files, {});
  std::vector<Edit> edits;
  for (const artifact::Entry& file : files)
    if (file.size_bytes <= max_edit_bytes && !environments.contains(file.path))
      edits.push_back({&file.path, std::max(file.size_bytes, min_cost_bytes)});
  std::ranges::stable_sort(edits, {}, &Edit::cost_bytes);
  std::map<std::string, std::uint64_t> directories;
  for (Edit& edit : edits)
    edit.directory_bytes = directories[edit.path->substr(0, edit.path->find('/') + 1)] +=
        edit.cost_bytes;
  std::ranges::stable_sort(edits, {}, &Edit::directory_bytes);
  std::set<std::string> selected;
  std::uint64_t total_bytes = 0;
  for (const Edit& edit : edits) {
    if (total_bytes + edit.cost_bytes > max_total_edit_bytes) continue;
    total_bytes += edit.cost_bytes;
    selected.insert(*edit.path);
  }
  return selected;
}

}  // namespace gpl::peer
