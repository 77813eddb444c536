#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "attempt/keeper/save_history.h"
#include "attempt/keeper/save_writers.h"
#include "gpl/attempt/attempt_run.h"
#include "gpl/core/job.h"
#include "gpl/posix/file_events.h"

namespace gpl::attempt {

class SaveWatch;

/// The file events of all attempts of a keeper, which share them because the system allows each
/// user only a few queues.
class SaveEvents {
 public:
  explicit SaveEvents(posix::Loop& loop);

 private:
  friend class SaveWatch;
  /// Returns false if more events may be waiting.
  bool dispatch();

  posix::Fd events_ = posix::open_file_events();
  posix::Watch readable_;
  std::map<int, SaveWatch*> owners_;
};

/// Observes how an attempt writes its checkpoint. It tells the peer, through the attempt's
/// directory, while the last save looks incomplete.
class SaveWatch {
 public:
  /// Must be created before the command starts. `work` is the private copy as the job sees it.
  SaveWatch(AttemptSite& site, const AttemptFolder& folder, const std::string& work,
            const JobDescription& job, std::shared_ptr<JobNamespace> space = {});
  ~SaveWatch();
  SaveWatch(const SaveWatch&) = delete;
  SaveWatch& operator=(const SaveWatch&) = delete;

  /// When the job last wrote to its checkpoint. Unset without file events.
  std::optional<Moment> written_at() const { return written_at_; }
  /// Once no process is left: what the checkpoint must leave out. A command that was
  /// stopped `has_failed` even if it `exited_with_0`.
  InterruptedSave finish(bool has_failed, bool exited_with_0,
                         const std::optional<Interruption>& interruption);

 private:
  friend class SaveEvents;
  // The paths of these methods are relative to `start_`.
  std::string stored(const std::string& path) const;
  bool is_relevant(const std::string& path, bool is_directory) const;
  std::uint64_t size_of(const std::string& path) const;
  SaveHistory new_history() const;
  SaveHistory::Change compare_end(const std::string& path);
  SaveHistory::Verdict judge(const std::set<std::string>& open);
  void review();
  void review_later();
  void watch_below(const std::string& path, bool is_new);
  void forget_below(const std::string& path);
  void unwatch(int watch);
  void note_write(const std::string& path);
  void take(const posix::FileEvent& event);
  void replay_file_times();

  posix::Loop& loop_;
  std::shared_ptr<SaveEvents> events_;
  const AttemptFolder& folder_;
  CheckpointWish checkpoint_;
  std::string directory_;  ///< of the job's layout
  std::string start_;      ///< the placed directory from which the checkpoint's paths do not climb,
                           ///< with a slash
  std::string root_;       ///< contains all of them; "": `start_` itself
  Instant started_at_;
  posix::Fd work_;
  std::map<int, std::string> directories_;  ///< by watch; each is "" or ends with a slash
  std::optional<SaveHistory> history_;
  SaveWriters writers_;
  /// The size of each file as last seen, and a hash of its first and last bytes.
  std::map<std::string, std::pair<std::uint64_t, std::size_t>> ends_;
  std::uint32_t move_cookie_ = 0;  ///< of the last removal
  std::optional<Moment> written_at_;
  std::optional<Moment> in_doubt_since_;
  std::string last_save_;  ///< as the peer knows it
  posix::Timer review_;
  bool is_complete_ = true;
};

}  // namespace gpl::attempt
