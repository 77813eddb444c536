#include "attempt/keeper/hidden_kills.h"

#include <poll.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <utility>

#include "attempt/isolation/errands.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file_holders.h"
#include "gpl/posix/process_usage.h"

namespace gpl::attempt {

HiddenKills::HiddenKills(posix::Loop& loop) : loop_(loop) {
  sample_oom_kills();
  earlier_oom_kills_ = oom_kills_;
}

void HiddenKills::sample_oom_kills() {
  constexpr Duration interval = seconds(10);
  earlier_oom_kills_ = std::exchange(oom_kills_, posix::count_oom_kills());
  next_sample_ = loop_.after(interval, [this] { sample_oom_kills(); });
}

void HiddenKills::search_in(std::shared_ptr<JobNamespace> space, std::string work) {
  space_ = std::move(space);
  work_path_ = std::move(work);
}

void HiddenKills::note_write(int work, const std::string& path) {
  constexpr std::size_t max_writers = 16;
  if (loop_.now() < next_search_) return;
  const Instant began = posix::awake_clock();
  const std::vector<pid_t> holders =
      space_ ? holders_in(*space_, work_path_, path) : posix::descendants_holding(work, path);
  // A slow search is repeated less often, because the keeper waits for it.
  constexpr std::int64_t pause_factor = 20;
  const Duration taken = posix::awake_clock() - began;
  next_search_ = loop_.now() + std::max(seconds(1), milliseconds(taken.count_ms * pause_factor));
  if (holders.empty()) return;
  // The job has continued to write, so an earlier death did not end it.
  std::erase_if(writers_, [](const auto& writer) {
    pollfd exit{writer.second.get(), POLLIN, 0};
    return ::poll(&exit, 1, 0) != 0;
  });
  for (const pid_t holder : holders)
    if (posix::Fd exit = posix::watch_exit(holder); exit.valid() && writers_.size() < max_writers)
      writers_.try_emplace(holder, std::move(exit));
}

bool HiddenKills::has_seen_kill() const {
  return posix::count_oom_kills() > earlier_oom_kills_ ||
         std::ranges::any_of(writers_, [](const auto& writer) {
           return posix::has_died_of_sigkill(writer.second.get());
         });
}

bool reports_sigkill(std::string_view output) {
  return std::ranges::any_of(split(output, '\n'), [](std::string_view raw) {
    const std::string_view line = trimmed(raw);
    return line == "Killed" || line.ends_with("] Killed") ||
           std::ranges::any_of(
               std::array{" Killed   ", "(signal 9)", "signal 9 (Killed)", "Signal 9 (SIGKILL)",
                          "Signals.SIGKILL", "with signal SIGKILL", "return code = -9"},
               [&](const char* text) { return line.find(text) != std::string_view::npos; });
  });
}

}  // namespace gpl::attempt
