// A preloaded library that shifts the wall clock by the number of seconds in the file $STORM_CLOCK.
// It makes raw system calls, because a sanitizer reads the clock before its interceptors are ready.
#include <fcntl.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec* time) {
  if (syscall(SYS_clock_gettime, clock, time) != 0) return -1;
  const char* path = clock == CLOCK_REALTIME ? getenv("STORM_CLOCK") : NULL;
  const long file = path ? syscall(SYS_openat, AT_FDCWD, path, O_RDONLY | O_CLOEXEC) : -1;
  if (file < 0) return 0;
  char text[32] = {0};
  if (syscall(SYS_read, file, text, sizeof text - 1) > 0) time->tv_sec += atol(text);
  syscall(SYS_close, file);
  return 0;
}
