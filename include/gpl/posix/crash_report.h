#pragma once

#include <csignal>
#include <string>

/// A process that crashes writes one line with its version, its role, the signal and a backtrace.
/// It then dies of that signal, so its exit status and core dump are unchanged. The line goes to
/// standard error, to the file in GPL_CRASH_LOG, and to the file given to `record_crash_in`.
///
/// Forked children inherit the settings. Change them only while the process has one thread.
namespace gpl::posix {

/// A stack overflow is reported only on the calling thread.
void install_crash_handler();
bool is_crash_handler(const struct sigaction& action);

/// Names this process in the report. `role` must be a string literal.
void set_crash_role(const char* role);
/// A crash replaces the content of this file. Its directory must exist by then.
void record_crash_in(const std::string& path);

/// All signals except those that a faulting instruction raises. If such a signal is blocked, the
/// kernel kills the process without running the handler.
sigset_t blockable_signals();

}  // namespace gpl::posix
