#include "attempt/keeper/save_writers.h"

#include <poll.h>

#include <algorithm>
#include <cstddef>
#include <utility>

#include "attempt/isolation/errands.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file_holders.h"
#include "gpl/posix/process_info.h"

namespace gpl::attempt {
namespace {

constexpr std::size_t max_writers = 64;

/// A process loses its memory, and with it its arguments, before its files are closed.
bool is_exiting(pid_t process) { return posix::process_arguments(process).value_or({}).empty(); }

}  // namespace

void SaveWriters::search_in(std::shared_ptr<JobNamespace> space, std::string work) {
  space_ = std::move(space);
  work_path_ = std::move(work);
}

void SaveWriters::note_write(int work, const std::string& path, bool is_new, Moment now) {
  if (is_new) {
    closed_by_.erase(path);
    std::erase_if(writers_, [](const auto& each) {
      pollfd exit{each.second.exit->get(), POLLIN, 0};
      return ::poll(&exit, 1, 0) > 0;
    });
  }
  if (now < next_search_) return;
  const Instant began = posix::awake_clock();
  const std::vector<pid_t> holders =
      space_ ? holders_in(*space_, work_path_, path) : posix::descendants_holding(work, path);
  // A slow search is repeated less often, because the keeper waits for it.
  constexpr std::int64_t pause_factor = 20;
  const Duration taken = posix::awake_clock() - began;
  next_search_ = now + std::max(milliseconds(100), milliseconds(taken.count_ms * pause_factor));
  for (const pid_t holder : holders) {
    if (posix::Fd exit = posix::watch_exit(holder); exit.valid() && writers_.size() < max_writers)
      writers_.try_emplace(holder, std::make_shared<posix::Fd>(std::move(exit)));
    // Every program leaves its standard output open until it exits.
    if (writers_.contains(holder) && !posix::descriptor_path(holder, 1).ends_with(path))
      writers_.at(holder).seen_with.try_emplace(path, now);
  }
}

void SaveWriters::note_close(const std::string& path, Moment now) {
  for (auto& [pid, writer] : writers_) {
    const auto seen = writer.seen_with.extract(path);
    if (!is_exiting(pid) || posix::has_died_of_signal(writer.exit->get()) == false) continue;
    // A shorter write cannot be told from that of a program that saves and exits at once.
    const bool was_long = seen && now - seen.mapped() >= milliseconds(500);
    if (seen || (closed_by_.size() < max_writers && !closed_by_.contains(path)))
      closed_by_[path] = {writer.exit, now, was_long};
  }
}

std::set<std::string> SaveWriters::open_at_death(Moment now) {
  // Where the kernel does not report the cause, the job must fail as soon as a launcher would.
  constexpr Duration max_launcher_delay = seconds(60);
  std::set<std::string> paths;
  std::erase_if(closed_by_, [&](const auto& each) {
    const auto& [path, death] = each;
    const std::optional<bool> was_killed = posix::has_died_of_signal(death.exit->get());
    const bool is_recent = now - death.at < max_launcher_delay;
    if (was_killed.value_or(death.was_long_write && is_recent)) paths.insert(path);
    return !was_killed.value_or(is_recent);
  });
  return paths;
}

}  // namespace gpl::attempt
