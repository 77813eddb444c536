#include "gpl/posix/open_watch.h"

#include <fcntl.h>
#include <sys/inotify.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <cstring>
#include <string>

#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "posix/linux/procfs.h"

namespace gpl::posix {

bool block_opens(int file, int signal_number) {
  return ::fcntl(file, F_SETSIG, signal_number) == 0 && ::fcntl(file, F_SETLEASE, F_WRLCK) == 0;
}

void unblock_opens(int file) { ::fcntl(file, F_SETLEASE, F_UNLCK); }

WaitingOpen waiting_open(int file) {
  // fcntl(2): while a lease is being broken, this is the type that the opener could accept.
  const int wanted = ::fcntl(file, F_GETLEASE);
  if (wanted == F_RDLCK) return WaitingOpen::for_reading;
  return wanted == F_UNLCK ? WaitingOpen::for_writing : WaitingOpen::none;
}

std::vector<int> waiting_open_flags(const std::vector<pid_t>& processes) {
  std::vector<int> found;
  for (const pid_t pid : processes)
    for (const std::string& thread :
         names_in(open_folder(proc_path(pid, "task")).value_or({}).get()).value_or({})) {
      // proc(5): the number of the system call, then its arguments in hexadecimal.
      const std::string text = read_proc(pid, ("task/" + thread + "/syscall").c_str());
      const std::vector<std::string_view> words = split(text, ' ');
      std::size_t at = words.front() == std::to_string(SYS_openat) ? 3 : 0;
#ifdef SYS_open
      if (words.front() == std::to_string(SYS_open)) at = 2;
#endif
      if (at == 0 || at >= words.size()) continue;
      const auto flags =
          static_cast<int>(std::strtoull(std::string(words[at]).c_str(), nullptr, 16));
      if ((flags & O_ACCMODE) != O_RDONLY) found.push_back(flags);
    }
  return found;
}

int watch_uses(int events, int file_or_directory) {
  return ::inotify_add_watch(events, ("/proc/self/fd/" + std::to_string(file_or_directory)).c_str(),
                             IN_OPEN | IN_ACCESS | IN_MODIFY | IN_ATTRIB | IN_CLOSE_NOWRITE);
}

std::vector<UseEvent> take_uses(int events) {
  using Kind = UseEvent::Kind;
  std::vector<UseEvent> taken;
  std::array<char, 16384> bytes{};
  for (ssize_t size = 0; (size = ::read(events, bytes.data(), bytes.size())) > 0;) {
    inotify_event event{};
    for (std::size_t at = 0; at < static_cast<std::size_t>(size); at += sizeof event + event.len) {
      std::memcpy(&event, &bytes[at], sizeof event);
      if (event.len != 0) continue;  // It is about an entry of a directory.
      for (const auto& [mask, kind] : {std::pair<std::uint32_t, Kind>{IN_OPEN, Kind::opened},
                                       {IN_ACCESS, Kind::read},
                                       {IN_MODIFY, Kind::written},
                                       {IN_ATTRIB, Kind::touched},
                                       {IN_CLOSE_NOWRITE, Kind::closed}})
        if ((event.mask & mask) != 0) taken.push_back({kind, event.wd});
    }
  }
  return taken;
}

}  // namespace gpl::posix
