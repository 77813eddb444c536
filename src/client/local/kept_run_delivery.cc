#include "gpl/client/kept_run_delivery.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "client/downloads/known_files.h"
#include "gpl/artifact/file_hashes.h"
#include "gpl/artifact/materialise.h"
#include "gpl/artifact/write_gate.h"
#include "gpl/client/delivered_files.h"
#include "gpl/core/job_paths.h"
#include "gpl/posix/file.h"

namespace gpl::client {
namespace {

/// Unpacks the files inside `target`, so that the run's own disk needs no space.
Result<artifact::Delivered> deliver_checkpoint(const KeptRun& run,
                                               const std::vector<artifact::Entry>& wanted,
                                               const std::string& target,
                                               const artifact::Sparing& sparing) {
  if (wanted.empty()) return artifact::Delivered();
  const auto store = artifact::ChunkStore::open(run.files_path + "/../store");
  if (!store.ok()) return store.error();
  std::set<std::string> paths;
  for (const artifact::Entry& file : wanted) paths.insert(file.path);
  artifact::Manifest tree = run.checkpoint;
  std::erase_if(tree.entries, [&](const artifact::TreeEntry& entry) {
    return entry.type != artifact::EntryType::directory && !paths.contains(entry.path);
  });
  const std::string part =
      target + "/" + std::string(artifact::partial_prefix) + local_name(run.job);
  Status unpacked = posix::remove_tree_at(AT_FDCWD, part);
  if (unpacked.ok()) unpacked = posix::make_folders(part, 0700);
  if (unpacked.ok())
    unpacked = artifact::materialise_tree(tree, store.value(), part, [] { return false; });
  Result<artifact::Delivered> delivered =
      unpacked.ok()
          ? artifact::deliver_through_gate(part, wanted, target, artifact::Handover::move, sparing)
          : unpacked.error();
  (void)posix::remove_tree_at(AT_FDCWD, part);
  return delivered;
}

}  // namespace

Result<artifact::Delivered> deliver_kept_run(const KeptRun& run,
                                             const std::vector<artifact::Entry>& wanted,
                                             const std::string& target, artifact::Sparing sparing) {
  KnownFiles known(run.job);
  known.apply_to(sparing);
  const Result<posix::Fd> directory = posix::open_folder(run.files_path);
  const int files = directory.ok() ? directory.value().get() : -1;
  const std::string damaged =
      "is damaged in " + run.files_path + ": it differs from what the job wrote. Run the job again";
  std::vector<artifact::Entry> intact;
  std::vector<artifact::Entry> to_hash;
  std::vector<artifact::Entry> to_unpack;
  std::vector<artifact::Undelivered> failed;
  for (artifact::Entry file : wanted) {
    file.path = stored_path(file.path);
    const auto recorded = run.manifest.find(file.path);
    struct stat status;
    if (run.checkpoint.find(file.path) != nullptr)
      to_unpack.push_back(file);
    else if (recorded == run.manifest.end())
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
  for (artifact::Undelivered& file : failed) file.entry.path = relative_path(file.entry.path);
  const auto layout =
      run.outcome.empty() ? artifact::SourceLayout::relative : artifact::SourceLayout::stored;
  Result<artifact::Delivered> delivered =
      intact.empty() ? artifact::Delivered()
                     : artifact::deliver_through_gate(run.files_path, intact, target,
                                                      artifact::Handover::copy, sparing, layout);
  if (!delivered.ok()) return delivered;
  record_delivered(target, delivered.value().done);
  Result<artifact::Delivered> unpacked = deliver_checkpoint(run, to_unpack, target, sparing);
  known.record_edited();
  if (!unpacked.ok()) return unpacked;
  record_delivered(target, unpacked.value().done);
  artifact::Delivered& total = delivered.value();
  std::ranges::move(unpacked.value().done, std::back_inserter(total.done));
  std::ranges::move(unpacked.value().spared, std::back_inserter(total.spared));
  std::ranges::move(unpacked.value().moved_aside, std::back_inserter(total.moved_aside));
  std::ranges::move(unpacked.value().failed, std::back_inserter(total.failed));
  std::ranges::move(unpacked.value().withheld, std::back_inserter(total.withheld));
  std::ranges::move(failed, std::back_inserter(total.failed));
  return delivered;
}

}  // namespace gpl::client
