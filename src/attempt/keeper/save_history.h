#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gpl/core/time.h"

namespace gpl::attempt {

/// Groups the writes to a checkpoint into saves, and decides whether the last one is whole. It does
/// no I/O and has no clock. See docs/internals/files.md for the rules.
class SaveHistory {
 public:
  using SizeOf = std::function<std::uint64_t(const std::string& path)>;
  /// How a file compares with its previous version, when it is closed.
  enum class Change { unknown, appended, rewritten };
  struct Verdict {
    std::string culprit;  ///< a file of the incomplete save; "": nothing is dropped
    const char* fault = "";
    std::vector<std::string> dropped;  ///< written or removed; a directory follows its contents
    std::string last_save;             ///< describes the last whole one, as a link's target
  };

  /// `inherited` is the `last_save` of an earlier attempt, or "".
  SaveHistory(Duration max_pause, std::string_view inherited, SizeOf size_of);

  /// Returns whether this begins a new version of the file.
  bool modified(const std::string& path, Moment now);
  void closed(const std::string& path, Moment now, Change change);
  void made_directory(const std::string& path, Moment now);
  void removed(const std::string& path, Moment now);
  /// With `is_from_removed`, the source is the path of the last call of `removed`.
  void renamed_to(const std::string& path, Moment now, bool is_from_removed);
  void mark_as_log(const std::string& path);

  std::size_t size() const { return files_.size(); }
  bool is_log(const std::string& path) const;
  /// The files that were closed between `from` and `to`, begun by `begun_by`, and followed by no
  /// other change to a save.
  std::set<std::string> closed_between(Moment from, Moment to, Moment begun_by) const;
  /// `open` has the files that were open when their writer was killed.
  Verdict judge(const std::set<std::string>& open) const;

 private:
  struct Version {
    std::uint64_t save = 0;  ///< 0: there is none in this attempt
    std::uint64_t size_bytes = 0;
    std::uint64_t order = 0;  ///< among all writes
    bool exists = false;
    bool is_complete = false;  ///< closed or renamed, which a link never is
    bool is_in_save = true;    ///< the file was no log or status file then
  };
  struct File {
    Version last, before;
    Moment began_at, written_at;
    std::optional<Moment> outlasts_since;  ///< another file was begun and completed meanwhile
    std::uint64_t writes = 0;
    int quick_writes = 0;  ///< in a row, each within a pause of the one before
    bool is_open = false, is_renamed = false, is_directory = false;
    bool is_log = false;
    std::uint64_t closed_after = 0;  ///< the value of `changes_` when it was closed
    bool is_solo = false;            ///< it was written twice with no other file in between

    bool is_frequent() const { return is_solo || quick_writes >= 3; }
    bool is_in_saves() const { return !is_log && !is_frequent(); }
  };
  /// The files of a save. Those whose paths differ only in digits are of one kind.
  struct Summary {
    struct Amount {
      std::uint64_t files = 0, bytes = 0;
    };
    std::map<std::string, Amount> kinds;
    std::string last_kind, last_path;
    std::uint64_t last_order = 0;
    bool is_all_renamed = true;

    bool resembles(const Summary& other) const;
  };

  File& begin(const std::string& path, Moment now, bool is_directory);
  bool has_paused(Moment now);
  bool is_next_in_series(const std::string& path, Moment now);
  void start_save();
  void note_completed(File& file, Moment now);
  void join_save(const std::string& path, File& file, bool was_in_saves);
  std::map<std::uint64_t, Summary> summarise() const;
  Summary::Amount total(const Summary& save) const;
  const char* find_shortfall(std::uint64_t number, const Summary& save,
                             const Summary& before) const;
  void drop_saves(std::set<std::uint64_t>& saves, Verdict& verdict) const;
  void judge_frequent_files(const std::set<std::string>& open, Verdict& verdict) const;

  Duration max_pause_;
  SizeOf size_of_;
  Summary inherited_;
  std::map<std::string, File> files_;
  std::set<std::string> open_;       ///< those that may yet prove to be logs
  std::set<std::string> temporary_;  ///< names from which files were renamed
  std::set<std::string> log_kinds_;
  std::set<std::string> series_kinds_;
  std::map<std::string, int> member_kinds_;    ///< of the current save, with their numbers of files
  std::vector<std::string> members_;           ///< of the current save, in order
  std::set<std::string> new_directory_kinds_;  ///< likewise
  /// By the sum of the hashes of its files' kinds, the first save that the job has gone on from.
  std::map<std::size_t, std::uint64_t> known_shapes_;
  std::string removed_path_;
  File removed_;  ///< as it was before that removal
  std::uint64_t save_ = 1;
  Moment save_began_at_;
  std::uint64_t order_ = 0;
  std::uint64_t changes_ = 0;  ///< to files of saves
};

}  // namespace gpl::attempt
