#include "gpl/posix/change_watch.h"

#include <poll.h>
#include <sys/inotify.h>
#include <unistd.h>

#include <array>
#include <cstdint>

#include "gpl/posix/fd.h"

namespace gpl::posix {

struct ChangeWatch::State {
  Fd events;
};

bool ChangeWatch::uses_kernel_events() { return true; }

std::optional<ChangeWatch> ChangeWatch::create() {
  Fd events(::inotify_init1(IN_NONBLOCK | IN_CLOEXEC));
  if (!events.valid()) return std::nullopt;
  return ChangeWatch(std::make_shared<State>(State{std::move(events)}));
}

bool ChangeWatch::add(const std::string& path) {
  // A new hard link from elsewhere is a change of attributes.
  constexpr std::uint32_t changes =
      IN_MODIFY | IN_ATTRIB | IN_CLOSE_WRITE | IN_CREATE | IN_DELETE | IN_MOVED_FROM | IN_MOVED_TO;
  return ::inotify_add_watch(state_->events.get(), path.c_str(), changes | IN_DONT_FOLLOW) >= 0;
}

bool ChangeWatch::add_at(int directory, const std::string& path) {
  return add("/proc/self/fd/" + std::to_string(directory) + "/" + path);
}

bool ChangeWatch::has_changed() const {
  pollfd events{state_->events.get(), POLLIN, 0};
  return ::poll(&events, 1, 0) != 0;
}

void ChangeWatch::reset() {
  // A full queue takes fewer reads, so only a constant stream of changes reaches this bound.
  constexpr int max_reads = 1024;
  std::array<char, 16384> events;
  for (int reads = 0; reads < max_reads; ++reads)
    if (::read(state_->events.get(), events.data(), events.size()) <= 0) return;
}

}  // namespace gpl::posix
