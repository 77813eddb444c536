#include "gpl/client/call_values.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "client/inputs/tree_upload.h"
#include "gpl/artifact/tree_snapshot.h"
#include "gpl/client/submission.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/spawn.h"
#include "gpl/probe/machine.h"

namespace gpl::client {
namespace {

/// Uploading less takes only milliseconds, and leaves the job free to run anywhere.
constexpr off_t min_shared_bytes = off_t{1} << 20U;
constexpr std::size_t max_remembered_files = 1024;
constexpr Duration release_timeout = seconds(5);

std::string file_name_of(const std::string& path) { return path.substr(path.rfind('/') + 1); }

Result<std::vector<artifact::Entry>> list_arguments(const std::string& directory,
                                                    const std::vector<std::string>& files) {
  artifact::SelectionOptions all;
  all.always = {"."};
  all.only_always = true;
  Result<artifact::Selection> listed =
      directory.empty() ? artifact::Selection() : artifact::select(directory, all);
  if (!listed.ok()) return listed.error();
  std::vector<artifact::Entry> entries = std::move(listed.value().entries);
  for (const std::string& path : files) {
    struct stat status {};
    if (::stat(path.c_str(), &status) != 0) return posix::io_error("cannot read " + path);
    entries.emplace_back(artifact::entry_of(file_name_of(path), status)).source = path;
  }
  std::ranges::sort(entries, {}, &artifact::Entry::path);
  return entries;
}

}  // namespace

bool has_only_values(const wire::Results& results) {
  return results.lacking.empty() && results.missing->empty() && !*results.has_more &&
         std::ranges::all_of(results.files, [](const wire::ResultFile& file) {
           return is_value_path(file.path) || (file.is_folder && file.path == ".gpl");
         });
}

/// The peer may be in a container, or this process may be.
bool CallValues::can_peer_read(const std::string& file) const {
  const std::optional<net::Credentials>& peer = session_.local_peer();
  struct stat here {};
  struct stat there {};
  return peer && peer->uid == ::geteuid() && ::stat(file.c_str(), &here) == 0 && peer->pid > 0 &&
         ::stat(posix::seen_in(peer->pid, file).c_str(), &there) == 0 &&
         here.st_dev == there.st_dev && here.st_ino == there.st_ino;
}

bool CallValues::keep_local(const std::vector<std::string>& files, bool is_single_task,
                            Requirement& needs) {
  off_t bytes = 0;
  for (const std::string& path : files)
    if (struct stat status{}; ::stat(path.c_str(), &status) == 0) bytes += status.st_size;
  if (!own_peer_ || bytes < min_shared_bytes || !can_peer_read(files.front())) return false;
  Requirement local = needs;
  local.on = hex(own_peer_->value);
  if (!needs.on.empty() && needs.on != local.on && needs.on != probe::host_name()) return false;
  const auto here = session_.ask_for<wire::Explained>(wire::AskExplanation{std::nullopt, local});
  const auto count_candidates = [](const Result<wire::Explained>& said) {
    const auto may_fit = [](const PeerAnswer& peer) { return peer.fits != PeerAnswer::Fits::no; };
    return said.ok() ? std::ranges::count_if(said.value().explanation.peers, may_fit) : 0;
  };
  if (count_candidates(here) == 0) return false;
  const bool starts_now = is_single_task && here.value().explanation.verdict == Verdict::fits;
  if (!starts_now && count_candidates(session_.ask_for<wire::Explained>(
                         wire::AskExplanation{std::nullopt, needs})) != 1)
    return false;
  needs = std::move(local);
  return true;
}

Result<DataSet> CallValues::upload(const std::string& directory,
                                   const std::vector<std::string>& files,
                                   const Requirement& needs) {
  const Result<std::vector<artifact::Entry>> entries = list_arguments(directory, files);
  if (!entries.ok()) return entries.error();
  artifact::StatCache cache;
  for (const artifact::Entry& file : entries.value())
    if (const auto known = hashes_.find(file.source); known != hashes_.end())
      cache.assume({file.device, file.inode, file.size_bytes, file.mtime_ns, file.ctime_ns},
                   known->second);
  DataSet set{DataSet::Kind::arguments, "", "", 0};
  const Status uploaded = upload_with_retries(session_, [&]() -> Status {
    TreeUpload upload(session_, "arguments", voice_);
    upload.forward_for(needs, entries.value());
    const Result<artifact::TreeSnapshot> taken = artifact::snapshot_tree(
        directory.empty() ? "/" : directory, entries.value(), &cache, upload, {}, {});
    if (!taken.ok()) return taken.error();
    const artifact::Manifest& manifest = taken.value().manifest;
    Result<ContentId> tree = upload.commit(manifest);
    if (!tree.ok()) return tree.error();
    set.tree = std::move(tree).value();
    for (const artifact::TreeEntry& entry : manifest.entries) set.size_bytes += entry.size_bytes;
    if (hashes_.size() > max_remembered_files) hashes_.clear();
    for (const std::string& path : files)
      if (const artifact::TreeEntry* entry = manifest.find(file_name_of(path)))
        hashes_[path] = entry->chunks;
    return success();
  });
  if (!uploaded.ok()) return uploaded.error();
  return set;
}

void CallValues::release(JobId job) {
  if (stored_.erase(job) == 0) return;
  releases_[job] = session_.ask(wire::AskResults{job, {}}, [this, job](wire::Answer&& response) {
    // The user's own output files stay. The value then goes with them, or first on a full disk.
    const auto* results = std::get_if<wire::Results>(&response);
    wire::Question request = wire::ForgetFiles{job, TaskId{0}, {value_path}};
    if (results != nullptr && has_only_values(*results)) request = wire::ForgetJob{job};
    releases_[job] =
        session_.ask(std::move(request), [this, job](wire::Answer&&) { releases_.erase(job); });
  });
}

void CallValues::release_all() {
  while (!stored_.empty()) release(*stored_.begin());
  bool is_late = false;
  const posix::Timer limit = session_.loop().after(release_timeout, [&] { is_late = true; });
  (void)session_.run_until([&] { return is_late || releases_.empty(); });
}

}  // namespace gpl::client
