#pragma once

#include <sys/types.h>
#include <sys/wait.h>

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/confinement.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/watchdog.h"

// POSIX leaves this declaration to the program.
extern "C" char** environ;

namespace gpl::posix {

/// Closes every descriptor from 3 on that is not in `kept`: for a process that was just forked.
void close_descriptors_but(std::vector<int> kept);

/// `fd`, or a copy of it where it is 0, 1 or 2.
int above_stdio(int fd);

/// Makes ps, pgrep and pkill know this process by `title` (of which the short name keeps 15 bytes).
/// It is written over the words that the process was started with: nothing may read those any more.
void set_process_title(const char* title);

/// What a job's first process is made of. Strings are bytes without NUL.
struct Command {
  std::vector<std::string> argv;         ///< at least one word
  std::vector<std::string> environment;  ///< "NAME=VALUE"
  std::string working_folder;            ///< absolute
  pid_t view = 0;  ///< a process whose mounts it has, and its user namespace; 0: the caller's
  std::optional<JobAccount> account = {};  ///< must be the caller's effective one
  int cgroup = -1;                         ///< an open cgroup.procs file that the process joins
};

/// With this process's variables and folder.
Command command_here(std::vector<std::string> words);

/// The path by which the caller reaches what is at `path` for a process with that view.
std::string seen_in(pid_t view, const std::string& path);

/// The value of `name` in "NAME=VALUE" entries, as getenv(3): the first.
std::optional<std::string_view> value_in(const std::vector<std::string>& environment,
                                         std::string_view name);

/// Descriptors that become the process's 0, 1 and 2.
struct Stdio {
  int in = -1;
  int out = -1;
  int err = -1;
  bool controls = false;  ///< `in` is a terminal, and becomes that of its session
};

/// Why a command did not start: an errno value, and whether it is 126 or 127 to a shell.
struct SpawnFailure {
  int errno_value = 0;
  int exit_status = 127;  ///< 126 found but not executable, 127 not found
};

/// The path that execvp(3) would run in the command's working folder: `argv[0]` itself when it
/// holds a slash, else the first executable file of that name on the command's own PATH. A file
/// that is there without permission gives EACCES, nothing at all ENOENT.
struct Program {
  std::string path;
  SpawnFailure failure;  ///< errno_value 0: found
};
Program find_program(const Command& command);

/// Those that this process ignores or handles: a call to the system for each that there is.
std::vector<int> signals_not_by_default();

/// Starts `program` in a new session and process group, all signals unblocked and at their
/// default, SIGKILLed on Linux when the calling thread ends, with no descriptors but 0, 1, 2.
/// Every other descriptor of the caller must be close-on-exec. A file that is no binary and has no
/// #! line is run by /bin/sh, as execvp(3) does. Returns the pid, or -1 with `failure` filled.
/// The calling thread is stopped only until exec (vfork), however large its process is. `signals`:
/// the caller's signals_not_by_default(). `watchdog`: the descriptor of a Watchdog.
pid_t spawn(const std::string& program, const Command& command, const Stdio& stdio,
            SpawnFailure& failure, const std::vector<int>& signals, int watchdog = -1);

/// One run of a program for what it prints. That goes to files in memory, so it never waits for who
/// reads. Whatever is left of its group is killed when it has ended, or with this object.
class ToolRun {
 public:
  /// `input` is what it reads.
  explicit ToolRun(const Command& command, std::string_view input = {});
  /// Gives a process up that SIGKILL does not end within 300 ms (state D in the kernel).
  ~ToolRun();

  /// errno's value when it did not start, else 0: only then may the rest be asked.
  int failure() const { return failure_; }
  /// To poll: readable once it has ended. -1 before Linux 5.3, and in the portable back end.
  int descriptor() const { return process_.get(); }
  /// As waitpid(2) tells it. Nothing while it runs; not to be asked again after an answer.
  std::optional<int> status() { return take_status(WNOHANG); }
  int wait_for_status() { return *take_status(0); }
  void kill();

  /// Of stdout or stderr, whichever is more.
  std::size_t printed_bytes() const;
  std::string out() const;
  std::string err() const;

 private:
  std::optional<int> take_status(int options);

  pid_t pid_ = -1;
  int failure_ = 0;
  Instant killed_at_;
  Fd process_;
  Fd out_;
  Fd err_;
  Watchdog watchdog_;
};

}  // namespace gpl::posix
