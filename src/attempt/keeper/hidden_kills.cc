#include "attempt/keeper/hidden_kills.h"

#include <poll.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <utility>

#include "attempt/isolation/errands.h"
#include "gpl/attempt/saves.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file_holders.h"
#include "gpl/posix/process_info.h"
#include "gpl/posix/process_usage.h"

namespace gpl::attempt {

namespace {

/// A launcher takes up to this long to stop the other ranks and exit.
constexpr Duration max_launcher_delay = seconds(60);
/// A shorter writer cannot be told from a program that saves and exits at once.
constexpr Duration min_writer_time = milliseconds(500);

/// A process loses its memory, and with it its arguments, before its files are closed.
bool is_exiting(pid_t process) { return posix::process_arguments(process).value_or({}).empty(); }

}  // namespace

HiddenKills::HiddenKills(posix::Loop& loop, std::function<void(bool)> doubt)
    : loop_(loop), doubt_(std::move(doubt)) {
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
  written_at_ = loop_.now();
  if (loop_.now() < next_search_) return;
  const Instant began = posix::awake_clock();
  const std::vector<pid_t> holders =
      space_ ? holders_in(*space_, work_path_, path) : posix::descendants_holding(work, path);
  // A slow search is repeated less often, because the keeper waits for it.
  constexpr std::int64_t pause_factor = 20;
  const Duration taken = posix::awake_clock() - began;
  next_search_ = loop_.now() + std::max(seconds(1), milliseconds(taken.count_ms * pause_factor));
  for (const pid_t holder : holders) {
    if (writers_.size() == max_writers)
      std::erase_if(writers_, [](const auto& each) {
        return each.second.died_at && !each.second.died_writing;
      });
    if (posix::Fd exit = posix::watch_exit(holder); exit.valid() && writers_.size() < max_writers)
      writers_.try_emplace(holder, Writer{std::move(exit), loop_.now()});
    // Every program leaves its standard output open until it exits.
    if (writers_.contains(holder) && !posix::descriptor_path(holder, 1).ends_with(path) &&
        !posix::descriptor_path(holder, 2).ends_with(path))
      writers_.at(holder).open_files.try_emplace(path, loop_.now());
  }
  check_writers();
}

void HiddenKills::note_close(const std::string& path, const std::function<bool()>& is_log) {
  bool has_news = false;
  for (auto& [pid, writer] : writers_) {
    const auto file = writer.open_files.extract(path);
    if (!file || (!writer.died_at && !is_exiting(pid))) continue;
    if (!writer.died_at) writer.died_at = loop_.now();
    if (*writer.died_at - file.mapped() >= min_writer_time && !is_log()) writer.died_writing = true;
    has_news = true;
  }
  if (has_news) check_writers();
}

void HiddenKills::check_writers() {
  const Moment now = loop_.now();
  bool is_in_doubt = false;
  for (auto at = writers_.begin(); at != writers_.end();) {
    Writer& writer = at->second;
    if (pollfd exit{writer.exit.get(), POLLIN, 0}; !writer.died_at && ::poll(&exit, 1, 0) > 0)
      writer.died_at = now;
    const std::optional<bool> was_killed =
        writer.died_at ? posix::has_died_of_sigkill(writer.exit.get()) : std::nullopt;
    // A launcher that hangs after a kill writes nothing more.
    const bool is_outlived = writer.died_at && now - *writer.died_at > max_launcher_delay &&
                             (was_killed != true || !writer.died_writing ||
                              written_at_ > *writer.died_at + max_pause_in_save);
    if (is_outlived && writer.died_writing && !was_killed.has_value())
      exits_with_open_files_ = true;
    if (was_killed == false || is_outlived) {
      at = writers_.erase(at);
      continue;
    }
    is_in_doubt =
        is_in_doubt || was_killed.value_or(writer.died_writing && !exits_with_open_files_);
    ++at;
  }
  if (std::exchange(is_in_doubt_, is_in_doubt) != is_in_doubt) doubt_(is_in_doubt);
  if (!writers_.empty()) next_check_ = loop_.after(milliseconds(500), [this] { check_writers(); });
}

std::optional<Moment> HiddenKills::killed_at(pid_t command, bool is_reported) {
  check_writers();
  std::optional<Moment> first;
  for (const auto& [pid, writer] : writers_) {
    if (pid == command || !writer.died_at) continue;
    const bool is_likely = (writer.died_writing && !exits_with_open_files_) ||
                           (is_reported && *writer.died_at - writer.seen_at > seconds(1));
    if (posix::has_died_of_sigkill(writer.exit.get()).value_or(is_likely))
      first = std::min(first.value_or(*writer.died_at), *writer.died_at);
  }
  return first;
}

bool HiddenKills::has_seen_oom_kill() const {
  return posix::count_oom_kills() > earlier_oom_kills_;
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
