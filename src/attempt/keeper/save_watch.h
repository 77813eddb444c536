#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "attempt/keeper/hidden_kills.h"
#include "attempt/keeper/save_history.h"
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

/// Records which files in an attempt's checkpoint directory were written under their final names.
/// After a SIGKILL, such a file may be part of an unfinished save. A renamed file is complete.
class SaveWatch {
 public:
  /// Must be created before the command starts. `work` is the private copy as the job sees it.
  SaveWatch(AttemptSite& site, const AttemptFolder& folder, const std::string& work,
            const JobDescription& job, std::shared_ptr<JobNamespace> space = {});
  ~SaveWatch();
  SaveWatch(const SaveWatch&) = delete;
  SaveWatch& operator=(const SaveWatch&) = delete;

  /// Once no process is left: the files of a save that was cut short.
  InterruptedSave unfinished_files(const Interruption& interruption);
  /// Likewise: a file that may be torn although `known` lacks it, or "". It exists only where file
  /// events are missing.
  std::string unverified_file(const std::optional<Interruption>& interruption,
                              const std::vector<std::string>& known) const;
  /// Likewise. See HiddenKills::killed_at.
  std::optional<Moment> killed_at(pid_t command, bool is_reported);
  bool has_seen_oom_kill() const { return kills_.has_seen_oom_kill(); }

 private:
  friend class SaveEvents;
  // The paths of these methods are relative to `start_`.
  std::string stored(const std::string& path) const;
  bool is_relevant(const std::string& path, bool is_directory) const;
  std::function<bool(const std::string&)> log_test() const;
  void take_pending_events();
  void set_doubt(bool is_in_doubt) const;
  void watch_below(const std::string& path, bool is_new);
  void forget_below(const std::string& path);
  void unwatch(int watch);
  void take(const posix::FileEvent& event);
  std::vector<std::string> recent_files(const Interruption& interruption, bool only_in_place) const;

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
  SaveHistory history_{root_};
  HiddenKills kills_{loop_, [this](bool is_in_doubt) { set_doubt(is_in_doubt); }};
  bool is_complete_ = true;
};

}  // namespace gpl::attempt
