#pragma once

#include <sys/types.h>

#include <csignal>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gpl/artifact/withheld_list.h"
#include "gpl/attempt/attempt_run.h"
#include "gpl/posix/open_watch.h"

namespace gpl::attempt {

/// The keeper gets this signal when a process opens a placeholder.
inline constexpr int placeholder_signal = SIGURG;

/// The events of all placeholders of a keeper. A user has few inotify instances.
struct PlaceholderEvents {
  /// Returns whether there were any.
  bool take();

  posix::Fd descriptor;
  posix::Watch readable;
  std::map<int, std::vector<posix::UseEvent::Kind>> by_watch;
};

/// The stand-ins for the withheld files in one private copy. Attempts that leave the copy as it was
/// use them one after the other. See docs/internals/withheld.md.
class Placeholders {
 public:
  using Row = artifact::WithheldRow;

  /// Creates them below `work`, wherever nothing else has their names. `site` must outlive this.
  Placeholders(AttemptSite& site, const std::string& work, const JobLayout& layout);
  Placeholders(const Placeholders&) = delete;
  Placeholders& operator=(const Placeholders&) = delete;
  ~Placeholders();

  /// A row that cannot be watched, so that no job may start. Otherwise null.
  const Row* unwatched() const { return unwatched_; }
  /// A directory that lacks some of its names, or null.
  const Row* incomplete() const;
  /// Forgets what happened before an attempt.
  void begin();
  /// Returns the rows that were read since the last call. A reader waits until `abandon` or its
  /// death. Writers go on once the attempt's first process, `command`, is known.
  std::vector<const Row*> check(std::optional<pid_t> command);
  /// Whether a file can be read without waiting for the keeper, as after an append.
  bool is_exposed() const;
  /// Whether a process has read such a file. If not, nothing that the job wrote before this call
  /// has a placeholder's bytes.
  bool has_leaked();
  /// After `finish`: keeps the files that may have such bytes out of the results.
  void hide_leaks();
  /// What a line of .gplignore should send or hide, in the relative form: a path, or DIR/*.SUFFIX.
  std::string pattern_for(const Row& row) const;
  /// Lets the reader of a row continue. The file becomes empty, unless the job has appended to it.
  void abandon(const Row& row);
  /// Call this once no process is left. Turns what was written into ordinary files, and returns the
  /// rows that were read, renamed, linked or given another mode.
  std::vector<const Row*> finish();
  /// After `finish`: whether another attempt can use them.
  bool are_intact() const { return are_intact_; }

 private:
  enum class State : std::uint8_t { blocked, watched, settled };
  struct Item {
    const Row* row = nullptr;
    std::string path;  ///< placed
    posix::Fd file;
    State state = State::blocked;
    int watch = -1;
    bool is_appending = false;  ///< its writer is known to append
    bool is_open = false;       ///< a file by the job, or a directory by gpl
    bool is_read = false;       ///< while it was watched
    bool is_reported = false;
  };

  bool create(const Row& row, const std::string& path);
  bool watch(Item& item);
  bool admit_writer(Item& item, pid_t command);
  void apply_events(Item& item);
  bool was_used(Item& item);
  void settle(Item& item);

  AttemptSite& site_;
  std::string work_path_;
  posix::Fd work_;
  std::vector<Row> rows_;
  std::vector<Item> items_;
  const Row* unwatched_ = nullptr;
  std::uint64_t signals_seen_ = 0;
  Instant clean_until_;  ///< nothing had leaked by then
  bool has_leaked_ = false;
  bool are_intact_ = true;
};

/// Names the row and both remedies.
std::string format_unsent(const artifact::WithheldRow& row);

}  // namespace gpl::attempt
