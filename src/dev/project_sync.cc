#include "gpl/dev/project_sync.h"

#include <fcntl.h>
#include <poll.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "dev/git_follower.h"
#include "dev/sync_sender.h"
#include "gpl/artifact/git_copy.h"
#include "gpl/client/file_fates.h"
#include "gpl/client/project_layout.h"
#include "gpl/client/taken_files.h"
#include "gpl/client/upload_check.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/locked_environment.h"
#include "gpl/posix/change_watch.h"
#include "gpl/posix/error.h"
#include "gpl/posix/foreground_process.h"
#include "gpl/posix/socket.h"

namespace gpl::dev {
namespace {

/// Catches what no event reports, such as an edit from another machine or a resolved conflict.
constexpr Duration full_scan_interval = seconds(3);
constexpr int change_poll_ms = 20;

/// Selects as a submission does, except for the paths that the job has from elsewhere.
Result<artifact::Selection> select_project(const JobDescription& job, const SyncRecord& record) {
  const JobSpec& spec = job.spec;
  std::vector<std::string> never = {".gpl"};
  for (const std::string& text : spec.data)
    if (const Result<client::DataWish> data = client::parse_data(text); data.ok())
      never.push_back(data.value().name);
  for (const WorkerData& data : worker_data_of(spec))
    if (!data.name.empty()) never.push_back(data.name);
  if (job.checkpoint && !*job.checkpoint->is_pattern) never.push_back(job.checkpoint->folder);
  const std::string top(ancestor_of(spec.folder, project_levels(spec)));
  if (const auto& python = job.requirement.python;
      python && python->environment.root.starts_with(top + "/") &&
      !(spec.folder + "/").starts_with(python->environment.root + "/"))
    never.push_back(stored_path_at(spec.folder, python->environment.root));
  if (const LockedEnvironment* locked = job.requirement.locked->get())
    never.push_back(project_prefix(*locked) + (uses_pixi(*locked) ? ".pixi/envs" : ".venv"));
  // A file that the session got because it was modified stays up to date.
  const auto needed_by_git = [&] {
    std::vector<std::string> paths;
    if (std::ranges::count(spec.env, "GPL_GIT_COMMIT", &EnvironmentVariable::name) > 0)
      paths = artifact::GitCopy(spec.folder).changed_paths();
    for (const auto& [path, file] : record.files)
      if (is_above(path))
        paths.push_back(placed_path(spec.folder.substr(top.size() + 1), path).value_or(""));
    return paths;
  };
  auto selection =
      client::select_files(spec, spec.folder, nullptr, std::move(never), needed_by_git);
  if (selection.ok()) client::add_session_packages(selection.value(), job);
  if (selection.ok()) client::remove_withheld(selection.value(), job);
  // `gpl get` gives such a name to the session's side of a conflict.
  if (selection.ok())
    std::erase_if(selection.value().entries, [](const artifact::Entry& entry) {
      constexpr std::string_view mark = ".gpl-";
      const std::size_t at = entry.path.rfind(mark);
      if (at == entry.path.npos) return false;
      const std::string suffix = entry.path.substr(at + mark.size());
      return number_in<std::uint64_t>(suffix.substr(0, suffix.find("-newer"))).has_value();
    });
  return selection;
}

/// Returns the entries to send, sorted by their relative paths.
std::vector<artifact::Entry> synced_entries(const JobSpec& spec,
                                            std::vector<artifact::Entry> entries) {
  if (!*spec.layout) return entries;
  std::erase_if(entries, [](const auto& entry) { return split_level(entry.path).rest.empty(); });
  for (artifact::Entry& entry : entries) entry.path = relative_path(entry.path);
  std::ranges::sort(entries, {}, &artifact::Entry::path);
  return entries;
}

/// A path of --stage may have become a link since the session's files were selected.
Status check_synced_files(const JobSpec& spec, const artifact::Selection& selection) {
  client::SubmissionRequest request;
  request.source = spec.folder;
  request.job.spec.stage = spec.stage;
  request.job.spec.folder = spec.folder;
  request.job.spec.layout = spec.layout;
  for (const std::string& path : spec.stage)
    request.consent.paths[std::filesystem::path(spec.folder) / path] =
        client::UploadConsent::Namer::earlier_job;
  return client::check_uploads(request, selection.entries, {}, "", client::Voice(true));
}

/// Decides when the project is scanned again.
class ProjectWatch {
 public:
  ProjectWatch() {
    if (posix::ChangeWatch::uses_kernel_events()) events_ = posix::ChangeWatch::create();
  }

  /// Watches `directories` as well as the project's.
  Result<artifact::Selection> scan(const JobDescription& job, const SyncRecord& record,
                                   std::set<std::string> directories) {
    if (events_) events_->reset();
    const Instant started = posix::awake_clock();
    Result<artifact::Selection> selection = select_project(job, record);
    const Instant now = posix::awake_clock();
    // Without events, scanning takes at most a third of one CPU.
    next_scan_ =
        now + (events_ ? full_scan_interval
                       : std::max(milliseconds(200), milliseconds(2 * (now - started).count_ms)));
    if (!selection.ok() || !events_) return selection;
    directories.insert(job.spec.folder);
    for (const artifact::Entry& entry : selection.value().entries)
      if (entry.type == artifact::EntryType::directory)
        directories.insert(local_path_of(job.spec.folder, entry));
    if (!std::ranges::all_of(
            directories, [&](const auto& each) { return events_->add(each) || errno != ENOSPC; }))
      events_.reset();
    // A new directory may have changed before it was watched.
    if (directories != directories_) next_scan_ = now;
    directories_ = std::move(directories);
    return selection;
  }

  void make_due() { next_scan_ = {}; }
  bool is_due() const {
    return next_scan_ <= posix::awake_clock() || (events_ && events_->has_changed());
  }

 private:
  std::optional<posix::ChangeWatch> events_;
  std::set<std::string> directories_;
  Instant next_scan_;
};

/// Returns success when the connection ends.
Status sync_over(int socket, SyncSender& sender, GitFollower& git, const JobDescription& job,
                 const SyncRecord& record, const client::Voice& voice) {
  ProjectWatch watch;
  std::string problem;
  Instant next_retry;
  // The receiver sends nothing by itself, so a readable socket has ended.
  for (pollfd link{socket, POLLIN, 0};
       sender.can_read() && ::poll(&link, 1, change_poll_ms) <= 0;) {
    if (!watch.is_due()) continue;
    const Result<artifact::Selection> selection = watch.scan(job, record, git.reflog_directories());
    if (const Status usable = selection.ok() ? check_synced_files(job.spec, selection.value())
                                             : Status(selection.error());
        !usable.ok()) {
      const std::string message = "syncing is paused: " + usable.error().message;
      // --trust-project allows the paths of the latest refusal, so each new one is shown.
      const std::string previous = std::exchange(problem, message);
      if (previous.empty() || (selection.ok() && previous != message))
        for (const std::string_view line : split(message, '\n')) voice.complain(line);
      continue;
    }
    if (!std::exchange(problem, {}).empty()) voice.say("syncing continues");
    const bool retries = next_retry <= posix::awake_clock();
    const Status pushed = sender.push(synced_entries(job.spec, selection.value().entries), retries);
    if (!pushed.ok()) return pushed.error().code == Code::busy ? success() : pushed;
    if (git.read_heads(selection.value()))
      watch.make_due();
    else
      git.follow(selection.value(), sender, retries, voice);
    if (retries) next_retry = posix::awake_clock() + seconds(2);
  }
  return success();
}

}  // namespace

Status record_submitted_files(SyncRecord record, const JobDescription& job, Instant selected_at) {
  constexpr std::uint64_t max_hashed_bytes = std::uint64_t{16} << 20U;
  const Result<posix::Fd> lock = record.lock();
  const Result<artifact::Selection> selection =
      lock.ok() ? select_project(job, record) : lock.error();
  if (!selection.ok()) return selection.error();
  record.remove_old_records();
  record.root = job.spec.folder;
  for (const artifact::Entry& entry : synced_entries(job.spec, selection.value().entries)) {
    const std::string path = local_path_of(record.root, entry);
    SyncRecord::File file{
        stamp_of(entry),
        entry.size_bytes <= max_hashed_bytes ? content_at(AT_FDCWD, path).value_or("?") : "?", "",
        ""};
    // File times lag behind the clock by up to one tick.
    struct stat status{};
    const bool is_as_submitted =
        ::lstat(path.c_str(), &status) == 0 &&
        Instant{posix::ctime_ns(status) / 1'000'000} + milliseconds(10) < selected_at;
    record.files[entry.path] = is_as_submitted ? std::move(file) : SyncRecord::File();
  }
  if (Status saved = record.save(); !saved.ok()) return saved;
  return GitFollower(job.spec, record).record_submitted(selection.value());
}

Status sync_project(SyncRecord record, const JobDescription& job, const SshEntry& entry,
                    const std::function<Result<bool>()>& has_ended, const client::Voice& voice) {
  const Result<posix::Fd> lock = record.lock();
  if (!lock.ok()) return lock.error();
  record.load();
  record.root = job.spec.folder;
  GitFollower git(job.spec, record);
  for (std::string reported;; ::poll(nullptr, 0, 1000)) {
    int ends[2];
    if (!posix::make_socket_pair(ends)) return posix::io_error("cannot create a socket");
    const posix::Fd socket(ends[0]);
    posix::Fd other(ends[1]);
    const Result<posix::Fd> errors = posix::make_stream_file();
    if (!errors.ok()) return errors.error();
    const auto ssh = posix::ForegroundProcess::start(
        entry.command(std::string(sync_command)), {other.get(), other.get(), errors.value().get()});
    if (!ssh.ok()) return ssh.error();
    other.reset();
    if (SyncSender sender(socket.get(), record, voice); sender.greet()) {
      voice.say("syncing your edits to " + entry.host() +
                ". Ctrl-C stops that, and leaves the session running");
      reported.clear();
      if (Status synced = sync_over(socket.get(), sender, git, job, record, voice); !synced.ok())
        return synced;
    }
    std::string output = posix::read_stream_file(errors.value());
    if (output.starts_with("gpl: ")) output.erase(0, output.find(' '));
    const std::string message =
        "not syncing: " + (output.empty() ? "the connection has ended"
                                          : std::string(trimmed(split(output, '\n').front())));
    if (std::exchange(reported, message) != message) voice.complain(message);
    const Result<bool> ended = has_ended();
    if (!ended.ok()) return ended.error();
    if (ended.value()) return success();
  }
}

}  // namespace gpl::dev
