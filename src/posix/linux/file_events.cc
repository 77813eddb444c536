#include "gpl/posix/file_events.h"

#include <sys/inotify.h>
#include <unistd.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>

namespace gpl::posix {

Fd open_file_events() { return Fd(::inotify_init1(IN_NONBLOCK | IN_CLOEXEC)); }

int watch_file_events(int events, int directory) {
  return ::inotify_add_watch(
      events, ("/proc/self/fd/" + std::to_string(directory)).c_str(),
      IN_CLOSE_WRITE | IN_MODIFY | IN_CREATE | IN_DELETE | IN_MOVE | IN_EXCL_UNLINK);
}

void unwatch_file_events(int events, int watch) { ::inotify_rm_watch(events, watch); }

std::vector<FileEvent> take_file_events(int events) {
  using Kind = FileEvent::Kind;
  std::vector<FileEvent> taken;
  std::array<char, 16384> bytes;
  for (ssize_t size = 0;
       taken.empty() && (size = ::read(events, bytes.data(), bytes.size())) > 0;) {
    inotify_event event{};
    for (std::size_t at = 0; at < static_cast<std::size_t>(size); at += sizeof event + event.len) {
      std::memcpy(&event, &bytes[at], sizeof event);
      const auto is = [flags = event.mask](std::uint32_t mask) { return (flags & mask) != 0; };
      if (is(IN_Q_OVERFLOW)) taken.emplace_back();
      if (event.len == 0) continue;
      const Kind kind = is(IN_CLOSE_WRITE) ? Kind::closed
                        : is(IN_MODIFY)    ? Kind::modified
                        : is(IN_CREATE)    ? Kind::created
                        : is(IN_MOVED_TO)  ? Kind::renamed
                                           : Kind::gone;
      taken.push_back({kind, event.wd, &bytes[at + sizeof event], is(IN_ISDIR), event.cookie});
    }
  }
  return taken;
}

}  // namespace gpl::posix
