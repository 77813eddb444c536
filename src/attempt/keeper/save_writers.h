#pragma once

#include <sys/types.h>

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "gpl/core/time.h"
#include "gpl/posix/fd.h"

namespace gpl::attempt {

class JobNamespace;

/// Finds the files that were closed by the death of their writer. A wrapper such as torchrun or a
/// shell script reports such a death as an ordinary failure. Used on the loop's thread.
class SaveWriters {
 public:
  /// For an isolated attempt, whose directory has the path `work` in `space`.
  void search_in(std::shared_ptr<JobNamespace> space, std::string work);
  /// Remembers the processes that are writing `path` in the directory `work`. It searches at most
  /// ten times a second. `is_new`: the file was closed until now.
  void note_write(int work, const std::string& path, bool is_new, Moment now);
  void note_close(const std::string& path, Moment now);
  std::set<std::string> open_at_death(Moment now);

 private:
  struct Writer {
    std::shared_ptr<posix::Fd> exit;
    std::map<std::string, Moment> seen_with = {};  ///< files, and since when
  };
  struct Death {
    std::shared_ptr<posix::Fd> exit;
    Moment at;
    bool was_long_write = false;
  };

  std::shared_ptr<JobNamespace> space_;
  std::string work_path_;
  std::map<pid_t, Writer> writers_;
  std::map<std::string, Death> closed_by_;
  Moment next_search_;
};

}  // namespace gpl::attempt
