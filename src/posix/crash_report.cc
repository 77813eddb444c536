#include "gpl/posix/crash_report.h"

#include <fcntl.h>
#include <unistd.h>
#include <unwind.h>

#include <array>
#include <atomic>
#include <charconv>
#include <climits>
#include <cstdint>
#include <cstdlib>
#include <string_view>
#include <utility>

// The linker defines this symbol at the address where the program is loaded.
#ifdef __APPLE__
extern "C" const char program_image[] __asm__("__mh_execute_header");
#else
extern "C" const char program_image[] __asm__("__executable_start");
#endif

namespace gpl::posix {
namespace {

constexpr std::pair<int, const char*> crash_signals[] = {
    {SIGSEGV, "SIGSEGV"}, {SIGBUS, "SIGBUS"},   {SIGILL, "SIGILL"},  {SIGFPE, "SIGFPE"},
    {SIGSYS, "SIGSYS"},   {SIGTRAP, "SIGTRAP"}, {SIGABRT, "SIGABRT"}};
constexpr int max_crash_frames = 48;
constexpr unsigned crash_report_timeout_seconds = 5;

/// Text that needs no heap, which may be corrupt. Text beyond the capacity is dropped.
class CrashText {
 public:
  CrashText& add(std::string_view text) {
    size_ += text.copy(bytes_.data() + size_, bytes_.size() - 1 - size_);
    bytes_[size_] = '\0';
    return *this;
  }
  CrashText& add(std::uintptr_t number, int base) {
    std::array<char, 20> digits{};
    const char* end = std::to_chars(digits.data(), digits.data() + digits.size(), number, base).ptr;
    return add({digits.data(), static_cast<std::size_t>(end - digits.data())});
  }
  /// A path that does not fit is dropped whole, because its prefix names another file.
  void set_path(std::string_view path) {
    size_ = 0;
    add(path.size() < bytes_.size() ? path : "");
  }
  const char* c_str() const { return bytes_.data(); }
  std::size_t size() const { return size_; }

 private:
  std::array<char, PATH_MAX> bytes_{};
  std::size_t size_ = 0;
};

const char* crash_role = "gpl";
CrashText crash_log_path;
CrashText crash_record_path;
CrashText crash_line;
std::atomic<int> first_crash_signal = 0;
thread_local volatile bool is_unwinding_crash = false;
std::array<char, std::size_t{128} * 1024> crash_stack;

_Unwind_Reason_Code add_crash_frame(_Unwind_Context* context, void* frames) {
  int is_interrupted = 0;
  const std::uintptr_t address = _Unwind_GetIPInfo(context, &is_interrupted);
  const auto image = reinterpret_cast<std::uintptr_t>(program_image);
  // A return address may already belong to the next function.
  if (address > image) crash_line.add(" 0x").add(address - image - (is_interrupted ? 0 : 1), 16);
  return ++*static_cast<int*>(frames) < max_crash_frames ? _URC_NO_REASON : _URC_END_OF_STACK;
}

void write_crash_line(const CrashText& path, int flags) {
  if (path.size() == 0) return;
  const int file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_NONBLOCK | O_CLOEXEC | flags, 0600);
  if (file < 0) return;
  (void)!::write(file, crash_line.c_str(), crash_line.size());
  ::close(file);
}

void set_unblocked_handler(int number, void (*handler)(int)) {
  ::signal(number, handler);
  sigset_t one;
  sigemptyset(&one);
  sigaddset(&one, number);
  ::pthread_sigmask(SIG_UNBLOCK, &one, nullptr);
}

[[noreturn]] void die_of_crash(int) {
  const int number = first_crash_signal;
  set_unblocked_handler(number, SIG_DFL);
  ::raise(number);
  ::_exit(128 + number);  // Process 1 ignores a signal that it sends to itself.
}

void start_crash_line(int number) {
  crash_line.add("gpl: crash: ").add(crash_role).add(" (version " GPL_VERSION ", process ");
  crash_line.add(static_cast<std::uintptr_t>(::getpid()), 10).add(") died of ");
  for (const auto& [known, name] : crash_signals)
    if (known == number) crash_line.add(name);
  crash_line.add("; backtrace:");
}

/// If the unwinder faults on a corrupt stack, this runs again and writes the frames found so far.
void report_crash(int number) {
  if (int none = 0; first_crash_signal.compare_exchange_strong(none, number)) {
    // The unwinder can wait for a lock, and standard error can be a pipe that nobody reads.
    set_unblocked_handler(SIGALRM, die_of_crash);
    ::alarm(crash_report_timeout_seconds);
    start_crash_line(number);
    is_unwinding_crash = true;
    int frames = 0;
    _Unwind_Backtrace(add_crash_frame, &frames);
  }
  while (!is_unwinding_crash) ::pause();  // Another thread crashed first, and ends the process.
  is_unwinding_crash = false;
  crash_line.add("\n");
  ::close(STDIN_FILENO);  // This frees a descriptor, in case the process has run out of them.
  write_crash_line(crash_record_path, O_TRUNC | O_NOFOLLOW);
  write_crash_line(crash_log_path, O_APPEND);
  (void)!::write(STDERR_FILENO, crash_line.c_str(), crash_line.size());
  die_of_crash(number);
}

}  // namespace

void install_crash_handler() {
  if (const char* path = std::getenv("GPL_CRASH_LOG"); path != nullptr && *path == '/')
    crash_log_path.set_path(path);
  stack_t stack = {};
  stack.ss_sp = crash_stack.data();
  stack.ss_size = crash_stack.size();
  ::sigaltstack(&stack, nullptr);
  struct sigaction action = {};
  action.sa_handler = report_crash;
  action.sa_mask = blockable_signals();
  action.sa_flags = SA_ONSTACK | SA_NODEFER;
  for (const auto& [number, name] : crash_signals) ::sigaction(number, &action, nullptr);
}

bool is_crash_handler(const struct sigaction& action) { return action.sa_handler == report_crash; }

void set_crash_role(const char* role) { crash_role = role; }

void record_crash_in(const std::string& path) { crash_record_path.set_path(path); }

sigset_t blockable_signals() {
  sigset_t signals;
  sigfillset(&signals);
  // abort() unblocks its signal by itself.
  for (const auto& [number, name] : crash_signals)
    if (number != SIGABRT) sigdelset(&signals, number);
  return signals;
}

}  // namespace gpl::posix
