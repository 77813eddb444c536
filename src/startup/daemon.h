#pragma once

#include <functional>
#include <string>

namespace gpl::startup {

/// What a service exits with that could not begin, or had to end.
inline constexpr int exit_no_service = 1;

/// How a service tells whoever started it that it serves, or why not.
class Announcement {
 public:
  /// To standard error, as a program in the foreground does.
  Announcement() = default;
  /// Through a pipe to the process that waits for it (`detach`).
  explicit Announcement(int pipe) : pipe_(pipe) {}

  /// 0: it serves. `words` without "gpl: "; told once.
  void tell(const std::string& words, int exit_code);
  /// Prints one line about a slow start. It goes to the log, and to a process that is still
  /// waiting.
  void report_progress(const std::string& line) const;
  /// Leaves the announcement to a forked child.
  void hand_to_child();

 private:
  int pipe_ = -1;
};

/// Runs `serve` in a process of its own, out of reach of the terminal, its stderr in `log_path`.
/// Returns, in this process, once it has announced itself: 0, or the exit code that it gave, its
/// words having been said. SIGINT before the announcement stops the new process too.
int detach(const std::string& log_path, const std::function<int(Announcement&)>& serve);

/// Before a line is written to the log at `path`, which is standard error: one that has got long is
/// renamed to `path`.old, in the place of the one before it, and begun anew.
void keep_log_short(const std::string& path);

/// As process 1 of a container, whose orphans nobody else would wait for: `serve` runs in a child,
/// this process passes signals on to it, waits for whoever ends, and leaves with its exit code.
/// `forked` is called in this process, once the child exists.
int serve_as_init(const std::function<int()>& serve, const std::function<void()>& forked = {});

}  // namespace gpl::startup
