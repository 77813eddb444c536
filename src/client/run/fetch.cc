#include "gpl/client/fetch.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <map>
#include <set>

#include "gpl/client/progress_line.h"
#include "gpl/client/taken_files.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/signals.h"

namespace gpl::client {
namespace {

/// A folder beside where the files are to be, so that they are moved there in one step.
struct Landing {
  ~Landing() { (void)posix::remove_tree_at(AT_FDCWD, path); }
  const std::string path;
};

/// Brings one file after the other.
class Fetching {
 public:
  Fetching(Session& session, JobId job, TransferLine& line, std::uint64_t all_bytes,
           const bool& interrupted)
      : session_(session),
        job_(job),
        line_(line),
        all_bytes_(all_bytes),
        interrupted_(interrupted) {}

  /// Makes the file at the same path below `landing`.
  Status bring(const wire::ResultFile& file, const std::string& landing) {
    if (!lies_in_a_folder(file.path))
      return Error{Code::denied, "has no path that can be in a folder"};
    const std::string path = landing + "/" + file.path;
    const std::string folder = path.substr(0, path.rfind('/'));
    if (Status made = posix::make_folders(folder, 0700); !made.ok()) return made;
    was_changing_ = false;
    Status brought = file.is_link ? bring_link(file, path) : bring_file(file, path);
    for (int again = 0; again < 2 && !brought.ok() && was_changing_ && !interrupted_; ++again) {
      ::unlink(path.c_str());
      brought = bring_file(file, path);
    }
    if (!brought.ok()) ::unlink(path.c_str());  // it may be what fills the disk
    return brought;
  }

  /// The last one, but not in its beginning: as a log does.
  bool was_changing() const { return was_changing_; }

 private:
  Result<wire::FilePiece> piece(const wire::ResultFile& file, std::uint64_t offset) {
    std::optional<wire::Answer> answer;
    const Asked asked =
        session_.ask(wire::FetchFile{job_, file.task, file.path, offset, wire::piece_limit_bytes},
                     [&](wire::Answer&& told) { answer.emplace(std::move(told)); });
    Status waited = session_.run_until([&] { return answer || interrupted_; });
    if (!waited.ok()) return std::move(waited).error();
    if (interrupted_) return Error{Code::busy, "was not brought: interrupted"};
    if (auto* piece = std::get_if<wire::FilePiece>(&*answer)) return std::move(*piece);
    if (const auto* refused = std::get_if<wire::Refused>(&*answer)) {
      return Error{Code::io, "cannot be brought: " + refused->message};
    }
    return Error{Code::io, "cannot be brought: the peer's answer is of another kind"};
  }

  static Error torn() {
    return {Code::busy,
            "is written anew faster than it can be brought: try again, or after the job's end"};
  }

  Status bring_link(const wire::ResultFile& file, const std::string& path) {
    Result<wire::FilePiece> target = piece(file, 0);
    if (!target.ok()) return std::move(target).error();
    if (::symlink(target.value().data.c_str(), path.c_str()) != 0) {
      return posix::io_error("cannot be written");
    }
    return success();
  }

  Status bring_file(const wire::ResultFile& file, const std::string& path) {
    const posix::Fd to(
        ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600));
    if (!to.valid()) return posix::io_error("cannot be written");
    std::uint64_t offset = 0;
    wire::FilePiece first;
    for (bool last = false; !last;) {
      Result<wire::FilePiece> got = piece(file, offset);
      if (!got.ok()) return std::move(got).error();
      last = got.value().last;
      if (offset == 0) first = got.value();
      was_changing_ = got.value().changed_ns != first.changed_ns;
      if (got.value().inode != first.inode) return torn();
      if (!last && got.value().data.empty()) {
        return Error{Code::io, "cannot be brought: the peer sent a piece of no bytes"};
      }
      if (Status put = posix::write_all(to.get(), got.value().data); !put.ok()) {
        return Error{put.error().code, "cannot be written: " + put.error().message};
      }
      offset += got.value().data.size();
      line_.show(file.path, here_bytes_ += got.value().data.size(), all_bytes_);
    }
    if (was_changing_)
      if (const auto now = piece(file, 0); !now.ok() || now.value().data != first.data)
        return torn();
    const timespec times[] = {{0, UTIME_OMIT}, posix::to_timespec(file.mtime_ns)};
    if (::fchmod(to.get(), file.mode & 0777U) != 0 || ::futimens(to.get(), times) != 0) {
      return posix::io_error("cannot be written");
    }
    return success();
  }

  Session& session_;
  JobId job_;
  TransferLine& line_;
  std::uint64_t all_bytes_;
  std::uint64_t here_bytes_ = 0;
  const bool& interrupted_;
  bool was_changing_ = false;
};

artifact::Entry entry_of(const wire::ResultFile& file) {
  artifact::Entry entry;
  entry.path = file.path;
  entry.type = file.is_link ? artifact::EntryType::symlink : artifact::EntryType::file;
  entry.mode = file.mode & 0777U;
  entry.size_bytes = file.size_bytes;
  entry.mtime_ns = file.mtime_ns;
  return entry;
}

}  // namespace

Result<JobFiles> JobFiles::ask(Session& session, const wire::AskResults& question,
                               std::optional<TaskRange> tasks) {
  Result<wire::Results> made = session.ask_for<wire::Results>(question);
  if (!made.ok()) return std::move(made).error();
  std::vector<wire::ResultFile>& files = made.value().files;
  // Folders are made with what is in them.
  std::erase_if(files, [&](const wire::ResultFile& file) {
    return file.is_folder || (tasks && !tasks->contains(file.task));
  });
  JobFiles all(session, question.job, std::move(files));
  all.lacking_ = std::move(made.value().lacking);
  return all;
}

std::vector<artifact::Entry> JobFiles::entries() const {
  std::vector<artifact::Entry> entries;
  for (const wire::ResultFile& file : files_) entries.push_back(entry_of(file));
  return entries;
}

Result<artifact::Delivered> JobFiles::bring(const std::vector<artifact::Entry>& wanted,
                                            const std::string& target, bool shows_progress,
                                            const artifact::Sparing& sparing) {
  std::set<std::string> paths;
  for (const artifact::Entry& entry : wanted) paths.insert(entry.path);
  bool interrupted = false;
  const Result<posix::Signals> signals = posix::Signals::create(
      session_.loop(), {SIGINT, SIGTERM, SIGHUP}, [&](int) { interrupted = true; });
  if (!signals.ok()) return signals.error();
  std::string made = target + "/.gpl-part-XXXXXX";
  if (::mkdtemp(made.data()) == nullptr)
    return posix::io_error("cannot write to the folder " + target);
  const Landing landing{std::move(made)};
  std::uint64_t all_bytes = 0;
  for (const artifact::Entry& entry : wanted) all_bytes += entry.size_bytes;
  TransferLine line(shows_progress);
  Fetching fetching(session_, job_, line, all_bytes, interrupted);
  artifact::Delivered delivered;
  std::map<std::string, TaskId> of_tasks;
  for (const wire::ResultFile& file : files_) {
    if (!paths.contains(file.path)) continue;
    const artifact::Entry entry = entry_of(file);
    // Tasks may have made a file of the same name: none of them is lost for another.
    if (const auto [first, is_new] = of_tasks.try_emplace(file.path, file.task);
        !is_new && first->second != file.task) {
      const std::string job = std::to_string(job_.value) + ".";
      delivered.failed.push_back(
          {entry, "task " + std::to_string(first->second.value) + " made too: gpl get " + job +
                      std::to_string(file.task.value) + " --into DIR has this one"});
      continue;
    }
    Status brought = fetching.bring(file, landing.path);
    if (!brought.ok()) {
      delivered.failed.push_back({entry, brought.error().message});
      continue;
    }
    if (fetching.was_changing())
      doubts_.push_back(file.path + " was being written while it was brought");
    Result<artifact::Delivered> put =
        artifact::deliver(landing.path, {entry}, target, artifact::Handover::move, sparing);
    if (!put.ok()) return std::move(put).error();
    if (put.value().failed.empty()) {
      delivered.done.push_back(put.value().done.front());
      if (!put.value().spared.empty())
        delivered.spared.push_back(put.value().spared.front());
      else
        brought_.push_back(file);
      continue;
    }
    delivered.failed.push_back(std::move(put.value().failed.front()));
    ::unlink((landing.path + "/" + file.path).c_str());
  }
  return delivered;
}

Status JobFiles::forget_brought() {
  std::map<TaskId, std::vector<std::string>> of_tasks;
  for (const wire::ResultFile& file : brought_) of_tasks[file.task].push_back(file.path);
  for (auto& [task, list] : of_tasks) {
    Status done = session_.do_it(wire::ForgetFiles{job_, task, std::move(list)});
    if (!done.ok()) return done;
  }
  return success();
}

}  // namespace gpl::client
