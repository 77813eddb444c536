#include "gpl/client/salvaged_runs.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <set>
#include <utility>

#include "client/local/run_manifest.h"
#include "gpl/artifact/hard_links.h"
#include "gpl/client/run_folders.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/record.h"
#include "gpl/posix/write_errors.h"
#include "gpl/probe/machine.h"

namespace gpl::client {
namespace {

Status write_salvaged_file(const std::string& work, const std::string& path,
                           const std::string& bytes) {
  const std::string target = work + "/" + path;
  const std::string parent = target.substr(0, target.rfind('/'));
  if (Status made = posix::make_folders(parent, 0700); !made.ok()) return made;
  const Result<posix::Fd> directory = posix::open_folder(parent);
  if (!directory.ok()) return directory.error();
  return posix::replace_file_at(directory.value().get(), target.substr(parent.size() + 1), bytes);
}

Status link_salvaged_files(const attempt::SalvagedJob& job, const attempt::AttemptFolder& run) {
  const Result<posix::Fd> work = posix::open_folder(run.work_path());
  if (!work.ok()) return work.error();
  std::map<std::string, RecordedFile> manifest;
  for (const auto& [path, file] : job.files) {
    if (file.bytes) {
      if (Status written = write_salvaged_file(run.work_path(), path, *file.bytes); !written.ok())
        return written;
      continue;
    }
    if (file.content) manifest[path] = {file.entry.type, file.entry.size_bytes, *file.content};
    const Result<posix::Fd> source = posix::open_folder(file.directory);
    if (!source.ok() && source.error().code == Code::not_found && file.content) continue;
    if (!source.ok()) return source.error();
    Status linked = artifact::link_or_copy(
        source.value().get(), file.entry.source.empty() ? file.entry.path : file.entry.source,
        work.value().get(), path);
    if (!linked.ok()) return linked;
    // The manifest reports a missing file only if it has a hash. The others may just have moved.
    if (struct stat status{}; !file.content && ::fstatat(work.value().get(), path.c_str(), &status,
                                                         AT_SYMLINK_NOFOLLOW) != 0)
      return posix::io_error("cannot keep " + path);
  }
  return write_run_manifest(run, manifest);
}

Status link_salvaged_checkpoint(const artifact::StoreFolders& store, const artifact::Manifest& tree,
                                const attempt::AttemptFolder& run) {
  if (tree.entries.empty()) return success();
  const Result<std::string> encoded = artifact::encode_manifest(tree);
  if (!encoded.ok()) return encoded.error();
  if (Status linked = artifact::link_chunks(store, tree, run.path() + "/store"); !linked.ok())
    return linked;
  return posix::replace_file_at(run.descriptor(), "checkpoint", encoded.value());
}

Status describe_salvaged_job(PeerId self, const attempt::SalvagedJob& job,
                             attempt::AttemptFolder& run) {
  AttemptOrder order;
  order.job = job.job;
  order.description = job.description;
  if (Status written = run.write_order(order, {"", job.submitted_at}); !written.ok())
    return written;
  if (!job.problems.empty()) {
    posix::Record problems;
    for (const std::string& message : job.problems) problems.add("message", message);
    Status written = posix::replace_file_at(run.descriptor(), "left_out", problems.encode());
    if (!written.ok()) return written;
  }
  posix::Record origin;
  origin.add("peer", std::to_string(self.value));
  origin.add("job", std::to_string(job.job.value));
  origin.add("submitted_ms", job.submitted_at.since_epoch_ms);
  origin.add("label", job.label);
  if (job.files.contains(attempt::spawned_answer_path)) origin.add("value", "1");
  origin.add("kept_ms", posix::wall_clock().since_epoch_ms);
  return posix::replace_file_at(run.descriptor(), "origin", origin.encode());
}

/// `files` appears last, so that an interrupted run counts as empty and is removed.
Status fill_salvaged_run(PeerId self, const attempt::SalvagedJob& job,
                         const artifact::StoreFolders& store, Duration uptime,
                         RunFolders::Run& run) {
  Status status = describe_salvaged_job(self, job, run.folder);
  if (status.ok()) status = link_salvaged_files(job, run.folder);
  if (status.ok()) status = link_salvaged_checkpoint(store, job.checkpoint, run.folder);
  if (!status.ok()) return status;
  if (::renameat(run.folder.descriptor(), "work", run.folder.descriptor(), "files") != 0)
    return posix::io_error("cannot create " + run.folder.files_path());
  return run.folder.write_collected(
      {run.job, TaskId{}, job.ended_at, format_run_outcome(job.outcome), uptime});
}

}  // namespace

Result<std::vector<std::string>> write_salvaged_runs(
    const std::string& state_directory, PeerId self,
    const std::vector<attempt::SalvagedJob>& jobs) {
  Result<RunFolders> opened = RunFolders::open(state_directory);
  if (!opened.ok()) return opened.error();
  RunFolders& runs = opened.value();
  const auto store = artifact::StoreFolders::open(state_directory + "/store");
  if (!store.ok()) return store.error();
  const Result<Duration> uptime = probe::count_uptime(runs.descriptor());
  if (!uptime.ok()) return uptime.error();
  const std::vector<SalvagedRun> earlier = list_salvaged_runs(state_directory);
  std::vector<std::string> directories;
  std::set<std::pair<JobId, Instant>> written;
  const auto write_all_runs = [&]() -> Status {
    for (const attempt::SalvagedJob& job : jobs) {
      Result<RunFolders::Run> run = runs.make();
      if (!run.ok()) return run.error();
      directories.push_back(run.value().folder.path());
      // Without a record of the job, an earlier run may have files whose originals are gone.
      if (job.submitted_at != Instant{}) written.emplace(job.job, job.submitted_at);
      Status filled = fill_salvaged_run(self, job, *store.value(), uptime.value(), run.value());
      if (!filled.ok()) return filled;
    }
    if (!posix::sync_file_system(runs.descriptor()))
      return posix::io_error("cannot sync " + runs.path());
    for (const std::string& path : directories)
      if (Status checked = posix::check_written(AT_FDCWD, path, posix::SyncDepth::tree);
          !checked.ok())
        return checked;
    return success();
  };
  if (const Status status = write_all_runs(); !status.ok()) {
    for (const std::string& path : directories) (void)posix::remove_tree_at(AT_FDCWD, path);
    return status.error();
  }
  for (const SalvagedRun& run : earlier)
    if (run.peer == self && written.contains({run.job, run.submitted_at}))
      (void)runs.remove(run.run);
  return directories;
}

std::vector<SalvagedRun> list_salvaged_runs(const std::string& state_directory) {
  constexpr std::size_t max_origin_bytes = 4096;
  const Result<posix::Fd> directory = posix::open_folder(state_directory + "/jobs");
  if (!directory.ok()) return {};
  const int at = directory.value().get();
  const auto id_in = [](std::string_view text) {
    return number_in<std::uint64_t>(text).value_or(0);
  };
  std::vector<SalvagedRun> runs;
  for (const std::string& name : posix::names_in(at).value_or({})) {
    const auto bytes = posix::read_file_at(at, name + "/origin", max_origin_bytes);
    const auto record = bytes.ok() ? posix::Record::decode(bytes.value()) : bytes.error();
    if (!record.ok()) continue;
    const posix::Record& origin = record.value();
    runs.push_back({JobId{id_in(name)}, PeerId{id_in(origin.get("peer"))},
                    JobId{id_in(origin.get("job"))}, Instant{origin.number("submitted_ms")},
                    std::string(origin.get("label")), origin.number("value") != 0,
                    Instant{origin.number("kept_ms")}});
  }
  std::ranges::sort(runs, {}, &SalvagedRun::run);
  return runs;
}

Result<artifact::Manifest> read_salvaged_checkpoint(const std::string& run_directory) {
  const Result<std::string> bytes =
      posix::read_file_at(AT_FDCWD, run_directory + "/checkpoint", artifact::max_manifest_bytes);
  if (!bytes.ok() && bytes.error().code == Code::not_found) return artifact::Manifest();
  return bytes.ok() ? artifact::decode_manifest(bytes.value()) : bytes.error();
}

}  // namespace gpl::client
