#include "attempt/keeper/recovered_files.h"

#include <algorithm>
#include <vector>

#include "gpl/attempt/lent_work.h"

namespace gpl::attempt {

bool has_job_files(const AttemptFolder& folder) {
  if (posix::exists_at(folder.descriptor(), "files").value_or(true)) return true;
  const auto staged = folder.staged();
  if (!staged.ok()) return true;
  const Result<artifact::MadeFiles> made = artifact::made_files(
      locate_work(folder.path()), {staged.value().value_or(StagedMark()).changed_ns});
  return made.ok() ? !made.value().files.empty() : made.error().code != Code::not_found;
}

std::set<std::string> list_interpreters(const AttemptFolders& folders) {
  std::set<std::string> paths;
  for (const std::string& name : posix::names_in(folders.descriptor()).value_or({}))
    if (name.starts_with(interpreter_prefix)) paths.insert(folders.path_of(name));
  return paths;
}

void retire_interpreters(std::set<std::string>& interpreters, const AttemptFolders& folders,
                         BackgroundRemoval& removal) {
  const Result<std::vector<Fence>> attempts =
      std::ranges::any_of(interpreters, has_borrowed_work) ? folders.list() : std::vector<Fence>();
  if (!attempts.ok()) return;
  std::set<std::string> in_use;
  for (const Fence& fence : attempts.value()) {
    const std::string attempt = folders.path_of(AttemptFolder::name_of(fence));
    const std::string work = locate_work(attempt);
    if (work == attempt + "/work") continue;
    // The peer reports a failure, when it tries again to collect the files.
    const Result<AttemptFolder> folder = AttemptFolder::open(attempt);
    if (!folder.ok() || !folder.value().try_lock() || !reclaim_work(attempt).ok())
      in_use.insert(work);
  }
  std::erase_if(interpreters, [&](const std::string& path) {
    if (in_use.contains(call_path(path))) return false;
    if (const auto folder = AttemptFolder::open(path); folder.ok())
      removal.remove_temp_folder(folder.value().read_trace().temp_folder);
    removal.remove_tree(folders.descriptor(), path);
    return true;
  });
}

}  // namespace gpl::attempt
