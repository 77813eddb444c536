// Linked into the gpl of the asan preset. Tests give gpl a clean environment and often discard its
// standard error, so the options are compiled in, and reports also go to GPL_CRASH_LOG.
#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstddef>
#include <cstdlib>

// NOLINTBEGIN(bugprone-reserved-identifier): the sanitizers define these names.

// The leak check fails under strace and in forked children. A small quarantine keeps forks quick.
extern "C" const char* __asan_default_options() {
  return "abort_on_error=1:detect_leaks=0:quarantine_size_mb=32:malloc_context_size=16:"
         "handle_segv=0:handle_sigbus=0:handle_sigfpe=0:use_sigaltstack=0";
}

extern "C" const char* __ubsan_default_options() { return "print_stacktrace=1"; }

// This can run before the sanitizers are ready, so it avoids the functions that they intercept.
extern "C" __attribute__((no_sanitize("address", "undefined"))) void __sanitizer_on_print(
    const char* text) {
  const char* path = std::getenv("GPL_CRASH_LOG");
  if (path == nullptr) return;
  const long file = ::syscall(SYS_openat, AT_FDCWD, path, O_WRONLY | O_APPEND | O_CLOEXEC);
  if (file < 0) return;
  std::size_t size = 0;
  while (text[size] != '\0') ++size;
  ::syscall(SYS_write, file, text, size);
  ::syscall(SYS_close, file);
}

// NOLINTEND(bugprone-reserved-identifier)
