#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/added.h"
#include "gpl/core/attempt.h"
#include "gpl/core/id.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/time.h"

/// Listing, fetching and handing over output files.
namespace gpl::wire {

/// What a job made and is kept. Answered with Results once it has ended and that is known.
struct AskResults {
  JobId job;
  std::optional<TaskId> task;
  bool attached = false;  ///< who asks stays with the job, and waits longer for a peer that is away
  bool so_far = false;    ///< at once, with what attempts that run have made by now
  Added<std::optional<TaskRange>> tasks = {};  ///< only the files of these tasks are wanted
  /// Between peers: respond at once with the files that have a manifest, and with checkpoints.
  Added<bool> only_stored = {};
  Added<bool> source = {};        ///< lists the submitted files instead, at once
  Added<std::string> below = {};  ///< with `source`: only the files at or below this path
  /// Also lists the versions that a resumed attempt has replaced, below `earlier_directory`.
  Added<bool> with_earlier = {};
  /// Also lists the new directories and the deleted paths, after the files.
  Added<bool> with_changes = {};
};
inline constexpr std::string_view earlier_directory = "gpl-earlier";

/// Reads part of a file that has no `ResultFile::stored`. Answered with FilePiece.
struct FetchFile {
  JobId job;
  TaskId task;
  std::string path;
  std::uint64_t offset = 0;
  std::uint32_t size_bytes = 0;  ///< up to `piece_limit_bytes`
  Added<bool> only_digest = {};  ///< requests FilePiece::digest in place of the data
};
inline constexpr std::uint32_t piece_limit_bytes = 1024 * 1024;
/// The client has these files on its disk. The peer keeps them and records their `FileUse`.
/// Answered with Done.
struct ForgetFiles {
  JobId job;
  TaskId task;
  std::vector<std::string> paths;
  Added<bool> only_fetched = {};             ///< by `gpl get`; otherwise `--out` delivered them
  Added<std::optional<Fence>> attempt = {};  ///< files of later attempts are not meant
};

/// For peers: of which of these jobs are files kept there? Answered with KeptJobs.
struct AskKeptJobs {
  std::vector<JobId> jobs;
};

/// An ended attempt in a HandOver.
struct HandedAttempt {
  Fence attempt;
  std::uint64_t output_bytes = 0;  ///< of standard output and standard error
  bool has_files = false;          ///< it has a manifest
};
/// From an ephemeral worker: fetch and keep the output and all output files of these attempts.
/// Answered with Done once they are durable, or Refused.
struct HandOver {
  static constexpr std::size_t max_attempts = 500;
  JobId job;
  std::vector<HandedAttempt> attempts;
};
/// Whether a client has downloaded an output file. A later use replaces an earlier one.
enum class FileUse : std::uint8_t { none = 0, fetched = 1, delivered = 2 };

/// What a manifest or a checkpoint records about an output file.
struct StoredFile {
  std::string content;          ///< the hashes of a file's chunks, concatenated, or a link's target
  std::vector<PeerId> holders;  ///< the peers that can send it; none if it is `unavailable`
  FileUse use = FileUse::none;
  bool is_declared = false;  ///< the job's `--out` names it
  bool is_from_checkpoint = false;
  std::string unavailable = {};  ///< the reason, to follow the path in a sentence
};

/// Tasks of which some or all output files cannot be returned.
struct MissingFiles {
  enum class Cause : std::uint8_t {
    unreachable = 0,  ///< their only holder may come back
    lost = 1,         ///< their only holder has left the cluster
    deleted = 2,      ///< they expired, were forgotten, or made room on a full disk
    damaged = 3,
    unverified = 4,   ///< they are listed, but the machine restarted before they were on disk
    left_out = 5,     ///< gpl could not collect them
    interrupted = 6,  ///< the tasks never finished, and their machine does not respond
  };
  std::vector<TaskRange> tasks;
  Cause cause = Cause::lost;
  std::string message;  ///< empty if the files are listed, each with `StoredFile::unavailable`
  std::optional<Fence> attempt = {};  ///< if the attempt's own manifest records the problem
  friend bool operator==(const MissingFiles&, const MissingFiles&) = default;
};

/// What a submitted file is to the tasks of --each-file.
enum class SourceRole : std::uint8_t {
  shared = 0,
  task_input = 1,      ///< only ResultFile::task has it
  skipped_output = 2,  ///< it made --skip-existing skip a task
};

struct ResultFile {
  TaskId task;
  std::string path;
  std::uint64_t size_bytes = 0;
  std::uint32_t mode = 0;
  std::int64_t mtime_ns = 0;
  bool is_link = false;
  bool is_folder = false;
  Fence attempt{};  ///< that made it
  /// Absent if its attempt is still running, or was collected without a manifest.
  Added<std::optional<StoredFile>> stored = {};
  /// An earlier attempt also wrote this path, which the job's checkpoint does not carry over.
  Added<bool> was_restarted = {};
  /// For clients: the `task_directory` of a grid's task. Requests still name the file by `path`.
  Added<std::string> directory = {};
  /// This is no file, but a staged path that the attempt has deleted.
  Added<bool> is_removed = {};
  Added<bool> is_unfinished = {};  ///< for clients: its array task has not succeeded
  Added<SourceRole> role = {};     ///< only with AskResults::below

  /// Where a download puts the file, relative to its target.
  std::string local_path() const {
    return directory->empty() ? relative_path(path) : *directory + "/" + enclosed_path(path);
  }
};
struct Results {
  std::vector<ResultFile> files;
  std::optional<Instant> kept_until;
  std::string lacking = {};  ///< for a person: why these may not be all
  Added<std::vector<MissingFiles>> missing = {};
  Added<bool> has_more = {};       ///< another Results follows; only the last has more than `files`
  Added<bool> ran_on_worker = {};  ///< for clients: a machine with the role worker ran an attempt
};
struct FilePiece {
  std::string data;             ///< a link: its target
  bool last = false;            ///< the file ends with it
  std::int64_t changed_ns = 0;  ///< the file, as seen after reading: a job may still write it
  std::uint64_t inode = 0;
  Added<ContentId> digest = {};  ///< of the data, which is then left out
};
struct KeptJobs {
  std::vector<JobId> jobs;
};

}  // namespace gpl::wire
