#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "gpl/artifact/chunk_store.h"
#include "gpl/core/attempt.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/wire/client_message.h"
#include "peer/base/event.h"
#include "peer/base/pool.h"
#include "peer/results/result_manifest.h"

namespace gpl::peer {

/// The stored files of a job that `--out` has not delivered.
struct ResultUsage {
  std::uint64_t files = 0;
  std::uint64_t bytes = 0;
  std::optional<Instant> kept_until;  ///< of those that expire first
};

/// The output files on this peer: those of its own attempts, below STATE/attempts, and second
/// copies and adopted files, below STATE/copies. Used on the loop's thread. The pool must
/// outlive it. A pointer that it returns is valid until control returns to the loop.
class ResultStore {
 public:
  using Done = std::function<void(Status)>;

  /// `chunks`, which must outlive the pool, gets to know the files.
  ResultStore(Pool& pool, const std::string& state_folder,
              const artifact::ChunkStore* chunks = nullptr);
  ~ResultStore() { *interrupted_ = true; }
  ResultStore(const ResultStore&) = delete;
  ResultStore& operator=(const ResultStore&) = delete;

  /// Finds the files of earlier processes, and removes unfinished copies (blocking). Continues
  /// after an error, and returns the first one.
  Status restore();

  /// Writes the manifest of a collected attempt, syncs it with the files and adds it to the store.
  /// Attempts that are ready together share one sync. It may be repeated, also after a crash.
  void seal(ManifestRequest request, Done done);

  /// Writes the manifests of copies whose files are in place, and syncs them with the files. The
  /// caller then adds or removes the copies.
  void seal_copies(std::shared_ptr<const std::vector<AttemptResults>> copies, Done done);
  void add(AttemptResults results);
  /// Removes the directory of a second copy, whether it was added or not.
  void remove_copy(JobId job, const Fence& attempt);

  const AttemptResults* find(JobId job, const Fence& attempt) const;
  /// Ordered by task, then by age.
  std::vector<const AttemptResults*> of_job(JobId job, std::optional<TaskRange> tasks = {}) const;
  /// The newest attempt of the task whose file at `path` is stored here.
  const AttemptResults* newest_with(JobId job, TaskId task, const std::string& path) const;
  /// This peer's attempts of the task that have a file which no later one of them has replaced.
  std::set<Fence> with_newest_files(JobId job, TaskId task) const;
  /// A second copy counts only if `counts_copy` accepts it.
  ResultUsage usage(JobId job, const std::function<bool(const AttemptResults&)>& counts_copy) const;
  bool has_job(JobId job) const { return jobs_.contains(job); }
  /// Whether a file is stored that `--out` has not delivered.
  bool has_kept(JobId job) const;
  bool has_kept(JobId job, const Fence& attempt) const;
  /// Ascending.
  std::vector<JobId> jobs() const;

  const std::string& copies_directory() const { return copies_directory_; }
  std::string directory_of(const AttemptResults& results) const;

  /// Records that a client has these files of a task. A delivered file without a manifest is
  /// deleted instead, as by the release that collected it.
  void record_use(const wire::ForgetFiles& report);
  /// Whether a client has reported to this process that it read the value of a spawned call.
  bool is_value_fetched(JobId job) const { return fetched_values_.contains(job); }
  void forget_value(JobId job) { fetched_values_.erase(job); }
  void mark_damaged(JobId job, const Fence& attempt, const std::string& path);

  /// Deletes the files of an attempt that a client has. Their manifest stays.
  void evict_used(JobId job, const Fence& attempt);
  /// Deletes all files of an attempt, with their manifest.
  void remove(JobId job, const Fence& attempt);
  /// Deletes all files of a job, and what the `uncollected` attempts left in their work
  /// directories.
  void remove_job(JobId job, const std::vector<Fence>& uncollected, Done done);
  /// Calls `done` once all deletions that were requested before have finished.
  void after_removals(std::function<void()> done);

  /// An attempt of this peer has no files any more. Not published from within a call.
  Event<const Fence&> emptied;
  /// Files of one of the job's attempts were deleted, or a copy was found damaged.
  Event<JobId> copy_lost;

  /// For other work in the directories of attempts.
  Pool& pool() const { return pool_; }

 private:
  using Attempts = std::map<std::pair<TaskId, Fence>, AttemptResults>;
  struct Unsynced {
    AttemptResults results;
    Done done;
  };

  AttemptResults* find_mutable(JobId job, const Fence& attempt);
  Status restore_directory(const std::string& directory, bool are_copies);
  void share_chunks(const AttemptResults& results);
  void unshare_chunks(const Fence& attempt);
  void sync_next();
  void mark(AttemptResults& results, FileMark what, std::vector<std::size_t> files);
  void delete_files(const AttemptResults& results, const std::vector<std::size_t>& files);
  void erase(JobId job, const Fence& attempt);

  Pool& pool_;
  const artifact::ChunkStore* chunks_;
  bool is_restoring_ = false;
  std::string attempts_directory_;
  std::string copies_directory_;
  std::map<JobId, Attempts> jobs_;
  std::set<JobId> fetched_values_;
  std::vector<Unsynced> unsynced_;  ///< wait for the next sync
  bool is_syncing_ = false;
  std::shared_ptr<std::atomic<bool>> interrupted_ = std::make_shared<std::atomic<bool>>(false);
  Strand changes_;  ///< marks, deletions and the manifests of copies, in order
  Ticket ticket_;
};

}  // namespace gpl::peer
