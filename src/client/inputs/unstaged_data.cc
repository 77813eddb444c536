#include "client/inputs/unstaged_data.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>

#include "gpl/artifact/delivery.h"

namespace gpl::client {
namespace {

bool is_different_file(const artifact::Entry& data, const std::string& path) {
  struct stat status {};
  if (::stat(path.c_str(), &status) != 0 || !S_ISREG(status.st_mode)) return true;
  const artifact::Entry local = artifact::entry_of(path, status);
  if (local.device == data.device && local.inode == data.inode) return false;
  std::error_code missing;
  return local.size_bytes != data.size_bytes ||
         !artifact::has_same_content(data.source, std::filesystem::canonical(path, missing));
}

}  // namespace

Status check_unstaged_data(const JobSpec& spec, const std::vector<DataWish>& data,
                           const artifact::Selection& selection) {
  if (spec.staging != StagingMode::none) return success();
  for (const DataWish& wish : data) {
    if (struct stat status{}; ::stat((spec.folder + "/" + wish.name).c_str(), &status) != 0)
      continue;
    const auto differs = [&](const artifact::Entry& entry) {
      return entry.type == artifact::EntryType::file &&
             (entry.path + "/").starts_with(wish.name + "/") &&
             is_different_file(entry, spec.folder + "/" + entry.path);
    };
    if (std::ranges::any_of(selection.entries, differs))
      return Error{Code::invalid,
                   "--data " + printable(wish.path) +
                       ": with --no-stage, the job would read this directory's " +
                       in_quotes(wish.name) +
                       ", which is different. Remove --no-stage, or put the data there first"};
  }
  return success();
}

}  // namespace gpl::client
