#include "gpl/client/kept_run_delivery.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <utility>

#include "gpl/artifact/file_hashes.h"
#include "gpl/artifact/write_gate.h"
#include "gpl/posix/file.h"

namespace gpl::client {

Result<artifact::Delivered> deliver_kept_run(const KeptRun& run,
                                             const std::vector<artifact::Entry>& wanted,
                                             const std::string& target,
                                             const artifact::Sparing& sparing) {
  const Result<posix::Fd> directory = posix::open_folder(run.files_path);
  const int files = directory.ok() ? directory.value().get() : -1;
  const std::string damaged =
      "is damaged in " + run.files_path + ": it differs from what the job wrote. Run the job again";
  std::vector<artifact::Entry> intact;
  std::vector<artifact::Entry> to_hash;
  std::vector<artifact::Undelivered> failed;
  for (const artifact::Entry& file : wanted) {
    const auto recorded = run.manifest.find(file.path);
    struct stat status;
    if (recorded == run.manifest.end())
      intact.push_back(file);
    else if (::fstatat(files, file.path.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0)
      failed.push_back({file, "is missing from " + run.files_path + ". Run the job again"});
    else if (file.type != recorded->second.type || file.size_bytes != recorded->second.size_bytes)
      failed.push_back({file, damaged});
    else
      to_hash.push_back(file);
  }
  const auto all = artifact::hash_files(run.files_path, to_hash);
  for (std::size_t i = 0; i < to_hash.size(); ++i) {
    const artifact::Entry& file = to_hash[i];
    // One unreadable file must not hold back the others.
    const auto content =
        all.ok() ? std::vector{all.value()[i]} : artifact::hash_files(run.files_path, {file});
    if (!content.ok())
      failed.push_back({file, "cannot be verified: " + content.error().message});
    else if (content.value().front() != run.manifest.at(file.path).content)
      failed.push_back({file, damaged});
    else
      intact.push_back(file);
  }
  Result<artifact::Delivered> delivered =
      intact.empty() ? artifact::Delivered()
                     : artifact::deliver_through_gate(run.files_path, intact, target,
                                                      artifact::Handover::copy, sparing);
  if (delivered.ok())
    for (artifact::Undelivered& each : failed) delivered.value().failed.push_back(std::move(each));
  return delivered;
}

}  // namespace gpl::client
