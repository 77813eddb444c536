#include "client/downloads/replaced_downloads.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>

#include "gpl/client/fetch.h"
#include "gpl/client/point_directories.h"
#include "gpl/client/run_report.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"

namespace gpl::client {
namespace {

using ReplacedFiles = std::map<std::string, DownloadRecord::Origin>;

std::string format_replaced(const ReplacedFiles& files) {
  return printable(files.begin()->first) +
         (files.size() > 1 ? " and " + counted(files.size() - 1, "other file") : "");
}

std::map<JobId, ReplacedFiles> find_replaced(const DownloadRecord& record,
                                             const ArrivedFiles& arrived) {
  const artifact::Sparing& sparing = arrived.sparing;
  artifact::DestinationLinks links(arrived.target, sparing.links);
  std::map<JobId, ReplacedFiles> by_job;
  for (const artifact::Entry& entry : arrived.entries) {
    const auto origin = record.origin_of(entry.path);
    if (!origin || origin->job == arrived.job) continue;
    const std::string path = arrived.target + "/" + entry.path;
    struct stat status = {};
    if (::lstat(path.c_str(), &status) != 0 || !S_ISREG(status.st_mode)) continue;
    const artifact::Entry local = artifact::entry_of(entry.path, status);
    const auto& link = links.on_way_to(entry.path);
    if (sparing.protects(entry.path, local) || (link && !link->refusal.empty()) ||
        artifact::has_same_content(path, arrived.from + "/" + entry.path))
      continue;
    by_job[origin->job][entry.path] = *origin;
  }
  return by_job;
}

/// Removes and returns the files that can be downloaded again. Raises `level` to their highest.
ReplacedFiles take_still_stored(Session& session, JobId job, const std::string& target,
                                ReplacedFiles& files, std::size_t& level) {
  ReplacedFiles found;
  Result<JobFiles> listing = JobFiles::ask(session, {job, std::nullopt, false, true});
  if (!listing.ok() || !PointDirectories(session, job).place(listing.value(), target).ok())
    return found;
  for (const wire::ResultFile& file : listing.value().listed()) {
    const auto own = files.find(std::string(split_level(file.local_path()).rest));
    const std::optional<wire::StoredFile>& stored = *file.stored;
    if (own != files.end() && own->second.attempt == file.attempt &&
        own->second.job_mtime_ns <= file.mtime_ns && (!stored || !stored->holders.empty())) {
      found.insert(files.extract(own));
      level = std::max(level, split_level(file.path).level);
    }
  }
  return found;
}

Status keep_last_copies(const std::string& target, const ReplacedFiles& files,
                        const std::string& suffix) {
  for (const auto& file : files) {
    const std::string path = target + "/" + file.first;
    std::string beside = path + suffix;
    while (::access(beside.c_str(), F_OK) == 0) beside += '~';
    if (::rename(path.c_str(), beside.c_str()) != 0)
      return posix::io_error("cannot keep the last copy of " + path);
  }
  return success();
}

}  // namespace

Status prepare_replacement(Session& session, const DownloadRecord& record,
                           const ArrivedFiles& arrived,
                           std::map<std::string, std::string>& notices) {
  const std::string start = name_of_job(arrived.job) + " replaces ";
  for (auto& [job, files] : find_replaced(record, arrived)) {
    const std::string number = std::to_string(job.value);
    std::size_t level = 0;
    const ReplacedFiles stored = take_still_stored(session, job, arrived.target, files, level);
    const std::string pattern = level == 0 ? "**" : relative_path(stored_path(level, ""));
    if (!stored.empty())
      notices[number] = start + format_replaced(stored) + " from " + name_of_job(job) +
                        ". To get that job's files back before they expire, run: " +
                        shell_words({"gpl", "get", number, pattern, "--into", "job-" + number}) +
                        (arrived.sparing.gate.has_task_directories ? "" : " --per-task");
    if (files.empty()) continue;
    const std::string suffix = sparing_of(job, {}).suffix;
    if (Status kept = keep_last_copies(arrived.target, files, suffix); !kept.ok()) return kept;
    notices[suffix] = (start + format_replaced(files) + " from " + name_of_job(job) +
                       ", which cannot be downloaded again. Each is kept as NAME")
                          .append(suffix);
  }
  return success();
}

}  // namespace gpl::client
