#include "gpl/posix/crash_report.h"

#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <string>
#include <thread>

#include "gpl/posix/file.h"
#include "temporary_folder.h"

TEST_SUITE("crash report") {

namespace {

void write_to_protected_page() {
  *static_cast<volatile char*>(::mmap(nullptr, 1, PROT_NONE, MAP_PRIVATE | MAP_ANON, -1, 0)) = 1;
}

int overflow_stack(int depth) { return depth < 0 ? 0 : 1 + overflow_stack(depth + 1); }

void set_limit(int resource, rlim_t value) {
  const rlimit limit{value, value};
  ::setrlimit(resource, &limit);
}

/// Runs `fault` in a child, which must record a backtrace and die of SIGSEGV.
void check_report_of(void (*fault)()) {
  const TemporaryFolder directory;
  const std::string path = directory.path() + "/crash";
  const pid_t child = ::fork();
  if (child == 0) {
    set_limit(RLIMIT_CORE, 0);
    ::dup2(::open("/dev/null", O_WRONLY), STDERR_FILENO);
    gpl::posix::install_crash_handler();
    gpl::posix::record_crash_in(path);
    fault();
    ::_exit(0);
  }
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  CHECK(WIFSIGNALED(status));
  CHECK(WTERMSIG(status) == SIGSEGV);
  const std::string report = gpl::posix::read_file_at(AT_FDCWD, path, 4096).value_or("");
  CHECK(report.find("died of SIGSEGV; backtrace: 0x") != std::string::npos);
  CHECK(report.find('\n') + 1 == report.size());
}

}  // namespace

TEST_CASE("a stack overflow is reported") {
  check_report_of([] {
    set_limit(RLIMIT_STACK, 1U << 20U);
    overflow_stack(0);
  });
}

TEST_CASE("a fault is reported on a thread that blocks signals") {
  check_report_of([] {
    const sigset_t blocked = gpl::posix::blockable_signals();
    ::pthread_sigmask(SIG_SETMASK, &blocked, nullptr);
    std::thread(write_to_protected_page).join();
  });
}

TEST_CASE("a process without free descriptors records its crash") {
  check_report_of([] {
    set_limit(RLIMIT_NOFILE, 3);
    write_to_protected_page();
  });
}

TEST_CASE("a closed pipe on standard error does not change the signal") {
  check_report_of([] {
    int ends[2];
    if (::pipe(ends) != 0) return;
    ::signal(SIGPIPE, SIG_DFL);
    ::dup2(ends[1], STDERR_FILENO);
    ::close(ends[0]);
    write_to_protected_page();
  });
}

}  // TEST_SUITE("crash report")
