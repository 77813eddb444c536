#include "slurm/commands/submit/exported_variables.h"

#include <algorithm>
#include <cstdlib>
#include <vector>

#include "gpl/core/packed_environment.h"
#include "gpl/core/text.h"
#include "gpl/probe/glob.h"
#include "gpl/probe/machine.h"
#include "gpl/slurm/runtime/batch_script.h"

namespace gpl::slurm_commands {
namespace {

/// Whether the caller's value would be wrong in the job, which gets its own.
bool is_set_for_each_job(std::string_view name) {
  constexpr std::string_view globs =
      "SLURM_* SLURMD_* GPL_* TMPDIR HOSTNAME CUDA_VISIBLE_DEVICES HIP_VISIBLE_DEVICES "
      "ROCR_VISIBLE_DEVICES NVIDIA_VISIBLE_DEVICES CUDA_DEVICE_ORDER GPU_DEVICE_ORDINAL "
      "DRI_PRIME MESA_VK_DEVICE_SELECT_FORCE_DEFAULT_DEVICE "
      "ZE_AFFINITY_MASK ZE_FLAT_DEVICE_HIERARCHY ONEAPI_DEVICE_SELECTOR";
  return name != "GPL_PEERS" && std::ranges::any_of(split(globs, ' '), [&](std::string_view glob) {
           return probe::matches(glob, name);
         });
}

/// A comma inside quotes does not separate items. As in Slurm, the quotes stay in the value.
std::vector<std::string> export_items(std::string_view list) {
  std::vector<std::string> items(1);
  char quote = 0;
  for (std::size_t i = 0; i < list.size(); ++i) {
    const char c = list[i];
    if (c == quote)
      quote = 0;
    else if (quote == 0 && (c == '"' || c == '\'') && list.find(c, i + 1) != list.npos)
      quote = c;
    if (c == ',' && quote == 0)
      items.emplace_back();
    else
      items.back() += c;
  }
  return items;
}

}  // namespace

Result<std::string> exported_variables(std::string_view list) {
  std::vector<std::string> all;
  std::vector<std::string> named;
  for (const std::string& item : export_items(list)) {
    if (list.empty() || item.starts_with('='))
      return Error{Code::invalid, "--export: expected ALL, NONE, NAME or NAME=VALUE"};
    if (to_lower(item) == "all")
      all = slurm::without_job_variables(probe::own_environment());
    else if (item.find('=') != item.npos)
      named.push_back(item);
    else if (const char* value = std::getenv(item.c_str()))
      named.push_back(joined({item, value}, "="));
  }
  // An enclosing job's compiler caches are on its own machine.
  const char* cache = std::getenv("GPL_CACHE_DIR");
  std::erase_if(all, [&](std::string_view entry) {
    const std::string_view name = entry.substr(0, entry.find('='));
    return name.empty() || name == entry || is_set_for_each_job(name) ||
           (cache != nullptr && *cache == '/' && entry.substr(name.size() + 1).starts_with(cache));
  });
  std::string packed = pack_environment(all) + pack_environment(named);
  if (packed.size() <= max_packed_environment_bytes) return packed;
  return Error{Code::too_large, "your environment variables exceed " +
                                    format_memory_size(max_packed_environment_bytes) +
                                    ". Select some with --export"};
}

}  // namespace gpl::slurm_commands
