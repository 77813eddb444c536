#include "gpl/client/run_folders.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <string_view>
#include <utility>

#include "client/local/run_manifest.h"
#include "gpl/artifact/sync_batch.h"
#include "gpl/attempt/temp_folder.h"
#include "gpl/auth/handshake.h"
#include "gpl/client/salvaged_runs.h"
#include "gpl/config/folders.h"
#include "gpl/config/private_queue.h"
#include "gpl/core/irreplaceable.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/probe/machine.h"

namespace gpl::client {
namespace {

constexpr std::int64_t minute_ms = 60'000;
constexpr std::int64_t hour_ms = 60 * minute_ms;

std::int64_t changed_ms(int folder, const char* name) {
  struct stat status;
  if (::fstatat(folder, name, &status, AT_SYMLINK_NOFOLLOW) != 0) return 0;
  return posix::mtime_ns(status) / 1'000'000;
}

/// Adds the files that the manifest has and the directory has lost.
void add_missing_files(KeptRun& run) {
  std::vector<artifact::Entry> missing;
  for (const auto& [path, recorded] : run.manifest) {
    if (std::ranges::binary_search(run.files, path, {}, &artifact::Entry::path)) continue;
    artifact::Entry& entry = missing.emplace_back();
    entry.path = path;
    entry.type = recorded.type;
    entry.size_bytes = recorded.size_bytes;
  }
  const auto added = run.files.insert(run.files.end(), missing.begin(), missing.end());
  std::ranges::inplace_merge(run.files, added, {}, &artifact::Entry::path);
}

void add_checkpoint_files(KeptRun& run, const std::string& directory) {
  Result<artifact::Manifest> tree = read_salvaged_checkpoint(directory);
  if (!tree.ok())
    return run.left_out.push_back("cannot read the checkpoint of job " + local_name(run.job) +
                                  ": " + tree.error().message);
  run.checkpoint = std::move(tree).value();
  const auto own = std::ssize(run.files);
  for (const artifact::TreeEntry& entry : run.checkpoint.entries)
    if (entry.type != artifact::EntryType::directory)
      run.files.push_back({entry.path, entry.type, entry.mode, entry.size_bytes, entry.size_bytes,
                           entry.mtime_ns, entry.link_target, ""});
  std::ranges::inplace_merge(run.files, run.files.begin() + own, {}, &artifact::Entry::path);
}

// Nothing for a run that left nothing. Requires that it is over.
std::optional<KeptRun> read_kept(const RunFolders::Run& run) {
  const Result<AttemptOrder> order = run.folder.read_order();
  const Result<std::optional<attempt::CollectedMark>> end = run.folder.collected();
  Result<std::vector<artifact::Entry>> files = run.folder.files();
  if (!end.ok() || !files.ok()) return std::nullopt;
  KeptRun kept;
  kept.outcome = "lost";
  kept.job = run.job;
  if (order.ok()) {
    const JobSpec& spec = order.value().description.spec;
    kept.command = spec.command;
    kept.name = spec.name;
    kept.source_folder = spec.folder;
  }
  kept.files_path = run.folder.files_path();
  if (const auto started = run.folder.read_trace().started_at)
    kept.started_ms = started->since_epoch_ms;
  if (end.value()) {
    kept.ended_ms = end.value()->at.since_epoch_ms;
    kept.outcome = end.value()->outcome;
    kept.ended_uptime = end.value()->uptime;
  }
  kept.files = std::move(files).value();
  if (auto left_out = run.folder.left_out(); left_out.ok())
    kept.left_out = std::move(left_out).value();
  if (auto manifest = read_run_manifest(run.folder); manifest.ok()) {
    kept.manifest = std::move(manifest).value();
    add_missing_files(kept);
  } else if (manifest.error().code != Code::not_found) {
    kept.warning = "cannot verify the output files of job " + local_name(run.job) + ": " +
                   manifest.error().message;
  } else if (kept.outcome == "lost") {
    kept.warning = "the output files of job " + local_name(run.job) +
                   " may be incomplete: gpl was killed, or the machine stopped, before they were "
                   "synced to disk";
  }
  add_checkpoint_files(kept, run.folder.path());
  if (kept.files.empty()) return std::nullopt;
  return kept;
}

/// A job's name may be too long for a file's.
std::string file_of_name(const std::string& name) { return auth::digest_name(name); }

bool space_is_short(int folder) {
  struct statvfs status;
  if (::fstatvfs(folder, &status) != 0) return false;
  return status.f_bavail < status.f_blocks / 10;
}

}  // namespace

std::string format_run_outcome(const Outcome& outcome) {
  if (const auto* exited = std::get_if<Exited>(&outcome))
    return "exited " + std::to_string(exited->code);
  if (const auto* signalled = std::get_if<Signalled>(&outcome))
    return "signalled " + std::to_string(signalled->signal);
  return std::string(name_of(outcome));
}

Result<RunFolders> RunFolders::open(const std::string& state_folder) {
  // What cannot be made shows below, with a way out.
  (void)config::use_state_folder(state_folder);
  std::string path = state_folder + "/jobs";
  Result<posix::Fd> folder = posix::open_folder(path);
  if (!folder.ok() && folder.error().code == Code::not_found) {
    if (Status made = posix::make_folders(path, 0700); !made.ok()) {
      return Error{made.error().code,
                   made.error().message + ". Set XDG_STATE_HOME to use another state directory"};
    }
    folder = posix::open_folder(path);
  }
  if (!folder.ok()) return std::move(folder).error();
  return RunFolders(std::move(path), std::move(folder).value());
}

// The last number given out is the content of a file, whose lock makes the step atomic.
Result<JobId> RunFolders::next_number(JobId at_least, bool waits) {
  posix::Fd file(::openat(folder_.get(), "last", O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (!file.valid()) return posix::io_error("cannot open " + path_ + "/last");
  while (::flock(file.get(), waits ? LOCK_EX : LOCK_EX | LOCK_NB) != 0) {
    if (errno == EWOULDBLOCK) return Error{Code::busy, path_ + "/last is locked"};
    if (errno != EINTR) return posix::io_error("cannot lock " + path_ + "/last");
  }
  char text[24];
  const ssize_t got = ::pread(file.get(), text, sizeof text, 0);
  if (got < 0) return posix::io_error("cannot read " + path_ + "/last");
  const std::uint64_t last =
      got > 0 ? number_in<std::uint64_t>({text, static_cast<std::size_t>(got)}).value_or(0) : 0;
  const JobId next = std::max(at_least, JobId{last + 1 == 0 ? 1 : last + 1});
  const std::string bytes = std::to_string(next.value);
  const ssize_t put = ::pwrite(file.get(), bytes.data(), bytes.size(), 0);
  if (put != static_cast<ssize_t>(bytes.size())) {
    return posix::io_error("cannot write " + path_ + "/last", put < 0 ? errno : ENOSPC);
  }
  // What was there before can be longer only if it was damaged.
  if (::ftruncate(file.get(), put) != 0) return posix::io_error("cannot write " + path_ + "/last");
  return next;
}

Result<JobId> RunFolders::reserve_for_queue(JobId next) {
  const Result<JobId> number = next_number(next, false);
  if (!number.ok()) return number.error();
  if (number.value().value != last_reserved_.value + 1) above_runs_ = number.value();
  last_reserved_ = number.value();
  return above_runs_;
}

/// The directory `named` has a file for each name, which contains the number.
Status RunFolders::record_name(const std::string& name, JobId job) const {
  if (Status made = posix::make_folders(path_ + "/named", 0700); !made.ok()) return made;
  const Result<posix::Fd> directory = posix::open_folder(path_ + "/named");
  if (!directory.ok()) return directory.error();
  while (::flock(directory.value().get(), LOCK_EX) != 0)
    if (errno != EINTR) return posix::io_error("cannot lock " + path_ + "/named");
  // A damaged record is replaced.
  if (newest_named(name).value_or(JobId{}) > job) return success();
  return posix::replace_file_at(directory.value().get(), file_of_name(name),
                                std::to_string(job.value));
}

Result<JobId> RunFolders::newest_named(const std::string& name) const {
  // Without a queue, no name is recorded, and the counter numbers only runs.
  const bool is_counter =
      name == "last" && !config::find_private_queue(path_.substr(0, path_.rfind('/')));
  const std::string file = is_counter ? "last" : "named/" + file_of_name(name);
  const Result<std::string> text = posix::read_file_at(folder_.get(), file, 24);
  if (!text.ok() && text.error().code == Code::not_found) return JobId{};
  if (const auto number = text.ok() ? number_in<std::uint64_t>(text.value()) : std::nullopt)
    return JobId{*number};
  return Error{Code::io, path_ + "/" + file + " is " + (text.ok() ? "damaged" : "unreadable")};
}

Result<RunFolders::Run> RunFolders::make() {
  for (;;) {
    const Result<JobId> job = next_number();
    if (!job.ok()) return job.error();
    Result<attempt::AttemptFolder> folder = attempt::AttemptFolder::make(path_of(job.value()));
    if (folder.ok()) return Run{job.value(), std::move(folder).value()};
    // The counter's file was lost or damaged: go on above.
    if (folder.error().code != Code::busy) return std::move(folder).error();
  }
}

Result<RunFolders::Run> RunFolders::open_existing(JobId job) const {
  Result<attempt::AttemptFolder> folder = attempt::AttemptFolder::open(path_of(job));
  if (!folder.ok()) return std::move(folder).error();
  if (!folder.value().try_lock()) return Error{Code::busy, name_of_job(job) + " is still running"};
  return Run{job, std::move(folder).value()};
}

Result<std::vector<JobId>> RunFolders::list() const {
  Result<std::vector<std::string>> names = posix::names_in(folder_.get());
  if (!names.ok()) return Error{names.error().code, path_ + ": " + names.error().message};
  std::vector<JobId> jobs;
  for (const std::string& name : names.value()) {
    if (const auto number = number_in<std::uint64_t>(name); number.value_or(0) > 0)
      jobs.push_back(JobId{*number});
  }
  std::sort(jobs.begin(), jobs.end());
  return jobs;
}

Status RunFolders::remove(JobId job) const {
  return posix::remove_tree_at(folder_.get(), std::to_string(job.value));
}

// The gpl of this run was killed, and its guard has ended the job since: nobody has looked at what
// it made.
Status RunFolders::finish_killed(const Run& run) const {
  const Result<AttemptOrder> order = run.folder.read_order();
  // A power loss can empty `order` and leave output files.
  const bool has_order = order.ok() || order.error().code == Code::invalid;
  if (!has_order && order.error().code != Code::not_found) return order.error();
  (void)attempt::TempFolder::remove(run.folder.read_trace().temp_folder);
  const Result<std::optional<attempt::StagedMark>> staged = run.folder.staged();
  if (!staged.ok()) return staged.error();
  if (has_order && staged.value()) {
    const Result<bool> collected =
        run.folder.collect({staged.value()->changed_ns, nullptr}, run.folder.read_layout());
    if (!collected.ok()) return collected.error();
  }
  const Result<std::vector<artifact::Entry>> files = run.folder.files();
  if (!files.ok()) return files.error();
  // Its week begins now: when the run ended nobody has seen.
  if (!files.value().empty()) {
    (void)keep_files(run, "lost");
    return success();
  }
  // A run that has just made its folder and has yet to lock it is none of ours.
  const bool fresh =
      posix::wall_clock().since_epoch_ms - changed_ms(run.folder.descriptor(), ".") < minute_ms;
  return !order.ok() && fresh ? success() : remove(run.job);
}

Status RunFolders::keep_files(const Run& run, const std::string& outcome) const {
  attempt::CollectedMark mark{run.job, TaskId{}, posix::wall_clock(), outcome, std::nullopt};
  // Without one it is given one later.
  if (const Result<Duration> uptime = probe::count_uptime(folder_.get()); uptime.ok())
    mark.uptime = uptime.value();
  // On a full disk this makes room for the mark.
  if (Status removed = run.folder.remove_work(); !removed.ok()) return removed;
  return run.folder.write_collected(mark);
}

Status RunFolders::commit_files(const Run& run, const std::string& outcome) const {
  // On a full disk this makes room for the manifest, and a sync need not write the private copy.
  if (Status removed = run.folder.remove_work(); !removed.ok()) return removed;
  // Without a manifest and an outcome, the files are later delivered with a warning.
  if (Status written = write_run_manifest(run.folder); !written.ok())
    return Error{written.error().code, "cannot sync the output files of job " +
                                           local_name(run.job) + ": " + written.error().message};
  if (Status kept = keep_files(run, outcome); !kept.ok()) return kept;
  artifact::SyncBatch batch;
  for (const char* name : {"order", run_manifest_name, "collected"})
    batch.add_file(path_, std::to_string(run.job.value) + "/" + name);
  return batch.sync();
}

Result<std::vector<KeptRun>> RunFolders::kept(const Voice* voice) const {
  const Result<std::vector<JobId>> jobs = list();
  if (!jobs.ok()) return jobs.error();
  std::vector<KeptRun> all;
  for (const JobId job : jobs.value()) {
    const Result<Run> run = open_existing(job);
    if (!run.ok()) continue;  // it runs, or has gone meanwhile
    const Result<bool> ended = posix::exists_at(run.value().folder.descriptor(), "collected");
    if (!ended.ok() || !ended.value()) {
      const Status finished = ended.ok() ? finish_killed(run.value()) : ended.error();
      if (!finished.ok()) {
        if (voice != nullptr) voice->complain(finished.error().message);
        continue;
      }
    }
    if (std::optional<KeptRun> kept = read_kept(run.value())) all.push_back(std::move(*kept));
  }
  return all;
}

std::vector<KeptRun> RunFolders::running() const {
  const Result<std::vector<JobId>> jobs = list();
  std::vector<KeptRun> all;
  for (const JobId job : jobs.ok() ? jobs.value() : std::vector<JobId>()) {
    const Result<attempt::AttemptFolder> folder = attempt::AttemptFolder::open(path_of(job));
    if (!folder.ok() || folder.value().try_lock()) continue;
    const auto order = folder.value().read_order();
    const auto mark = folder.value().staged();
    if (!order.ok() || !mark.ok() || !mark.value()) continue;
    const JobSpec& spec = order.value().description.spec;
    auto made = artifact::made_files(
        folder.value().work_path(), {mark.value()->changed_ns, nullptr}, layout_of(spec).directory);
    if (!made.ok()) continue;
    KeptRun& run = all.emplace_back();
    run.job = job;
    run.command = order.value().description.spec.command;
    run.source_folder = spec.folder;
    run.files_path = folder.value().work_path() + "/" + layout_of(spec).directory;
    run.started_ms = mark.value()->changed_ns / 1'000'000;
    run.files = std::move(made.value().files);
  }
  return all;
}

void RunFolders::sweep(const std::function<bool()>& short_of_space) const {
  constexpr const char* stamp = "swept";
  const std::int64_t at_ms = posix::wall_clock().since_epoch_ms;
  const std::int64_t last_ms = changed_ms(folder_.get(), stamp);
  if (last_ms <= at_ms && at_ms - last_ms < hour_ms) return;
  const posix::Fd touched(
      ::openat(folder_.get(), stamp, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (!touched.valid() || ::futimens(touched.get(), nullptr) != 0) return;
  const Result<Duration> uptime = probe::count_uptime(folder_.get());
  const Result<std::vector<KeptRun>> kept = this->kept();
  // Not this run's business; `gpl get` and `gpl history` say it.
  if (!uptime.ok() || !kept.ok()) return;
  for (const KeptRun& each : kept.value()) {
    const Result<Run> run = open_existing(each.job);
    if (!run.ok()) continue;
    if (!each.ended_uptime) {
      (void)keep_files(run.value(), each.outcome);
    } else if (!is_irreplaceable(
                   {.age = milliseconds(uptime.value().count_ms - each.ended_uptime->count_ms)}) &&
               (short_of_space ? short_of_space() : space_is_short(folder_.get()))) {
      (void)remove(each.job);
    }
  }
}

}  // namespace gpl::client
