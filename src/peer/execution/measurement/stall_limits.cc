#include "peer/execution/measurement/stall_limits.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "gpl/attempt/attempt_folder.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/file.h"
#include "gpl/posix/process_activity.h"

namespace gpl::peer {
namespace {

constexpr std::size_t max_stall_read_bytes = 4096;

std::uint64_t stream_bytes(const std::string& path) {
  struct stat status = {};
  return ::stat(path.c_str(), &status) == 0 ? static_cast<std::uint64_t>(status.st_size) : 0;
}

/// Whether standard error has gained more than gpl's own messages since `offset`.
bool has_job_text(const std::string& path, std::uint64_t offset) {
  const posix::Fd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file.valid() || ::lseek(file.get(), static_cast<off_t>(offset), SEEK_SET) < 0) return true;
  const std::optional<std::string> text = posix::read_bytes(file.get(), max_stall_read_bytes);
  return !text || text->size() >= max_stall_read_bytes || !text->ends_with('\n') ||
         std::ranges::any_of(split(*text, '\n'), [](std::string_view line) {
           return !line.empty() && !line.starts_with("gpl: ");
         });
}

/// The bytes that the attempt's processes have written to files anywhere. Unlike wchar, this
/// leaves out pipes and sockets, which heartbeat threads write to while a job hangs.
std::uint64_t bytes_written_beside(pid_t first_process) {
  const std::optional<pid_t> guard = posix::parent_of(first_process);
  if (!guard) return 0;
  std::uint64_t total = 0;
  for (const pid_t pid : posix::descendants(false, *guard)) total += posix::bytes_stored_by(pid);
  return total;
}

/// The time since the newest change below `root`, at most `limit`. This finds the writes that the
/// kernel does not count: those to tmpfs, in a container and of processes that have ended.
Duration age_of_newest_change(const std::string& root, Duration limit) {
  namespace fs = std::filesystem;
  Duration newest = limit;
  std::error_code error;
  for (fs::recursive_directory_iterator entry(root, fs::directory_options::skip_permission_denied,
                                              error);
       !error && entry != fs::recursive_directory_iterator(); entry.increment(error)) {
    struct stat status = {};
    if (::lstat(entry->path().c_str(), &status) != 0) continue;
    const Duration age = posix::wall_clock() - Instant{posix::mtime_ns(status) / 1'000'000};
    // A staged file can be dated in the future.
    if (age >= Duration{}) newest = std::min(newest, age);
  }
  // An entry that vanishes during the walk is a change too.
  return error == std::errc::no_such_file_or_directory && fs::exists(root, error) ? Duration{}
                                                                                  : newest;
}

/// The last report of an unreachable node may be out of date.
bool are_others_silent(const ClusterState& state, const PlacedTasks& placed) {
  return std::ranges::all_of(state.placed_with(placed), [&](AttemptId id) {
    const PlacedTasks& node = *state.find_placed(id);
    return node.name == placed.name || (*node.is_silent && !state.find_peer(node.peer)->down_at);
  });
}

}  // namespace

void StallLimits::Activity::measure(const std::string& directory, pid_t first_process,
                                    Duration limit, Moment now) {
  const Activity before = *this;
  sampled_at = now;
  out_bytes = stream_bytes(directory + "/stdout");
  err_bytes = stream_bytes(directory + "/stderr");
  written_bytes = bytes_written_beside(first_process);
  if (out_bytes != before.out_bytes || written_bytes != before.written_bytes ||
      (err_bytes != before.err_bytes && has_job_text(directory + "/stderr", before.err_bytes)))
    active_at = now;
  if (now - active_at >= limit)
    active_at = now + milliseconds(-age_of_newest_change(directory + "/work", limit).count_ms);
}

StallLimits::StallLimits(const Dependencies& deps) : deps_(deps) {
  deps_.cluster.events().tick.subscribe(ticket_, [this] { check(); });
}

void StallLimits::check() {
  constexpr std::int64_t samples_per_limit = 20;
  const ClusterState* state = deps_.cluster.replicated().known_state();
  if (state == nullptr || samples_.pending() > 0) return;
  const Moment now = deps_.local.loop.now();
  std::map<Fence, Activity> before = std::exchange(attempts_, {});
  for (const auto& [attempt, pid] : deps_.jobs.first_processes()) {
    const PlacedTasks* placed = state->find_under_way(attempt);
    if (placed == nullptr) continue;
    const StopOptions* stop = state->find_job(placed->job)->description->spec.stop->get();
    if (stop == nullptr || !*stop->stall_limit) continue;
    const Duration limit = **stop->stall_limit;
    const Activity& last = attempts_[attempt] =
        before.try_emplace(attempt, Activity{now}).first->second;
    // Once a gang is silent, its nodes react together, so that each can log its stacks.
    const bool is_due = (now - last.sampled_at).count_ms >= limit.count_ms / samples_per_limit ||
                        (*placed->is_silent && are_others_silent(*state, *placed));
    // The request is repeated, because the link to the keeper can break.
    if (last.is_stopped) stop_attempt(attempt);
    if (last.is_stopped || !is_due) continue;
    samples_.ask(
        [sample = last, pid, limit, now,
         directory = gpl::attempt::AttemptFolder::path_of(deps_.local.attempts_folder(),
                                                          attempt)]() mutable {
          sample.measure(directory, pid, limit, now);
          return sample;
        },
        [this, attempt, limit](const Activity& sample) { judge(attempt, limit, sample); },
        Pool::Length::lengthy);
  }
}

void StallLimits::judge(const Fence& attempt, Duration limit, const Activity& sample) {
  attempts_[attempt] = sample;
  const ClusterState* state = deps_.cluster.replicated().known_state();
  const PlacedTasks* placed = state != nullptr ? state->find_under_way(attempt) : nullptr;
  if (placed == nullptr) return;
  const bool is_silent = sample.sampled_at - sample.active_at >= limit;
  if (state->placed_with(*placed).size() > 1 && is_silent != *placed->is_silent) {
    // After a failure, the next sample decides again.
    const Command report = command::SetSilence{placed->name, is_silent, posix::wall_clock()};
    deps_.cluster.replicated().propose(report, [](const Result<Applied>&) {});
  } else if (is_silent && are_others_silent(*state, *placed)) {
    stop_attempt(attempt);
  }
}

void StallLimits::stop_attempt(const Fence& attempt) {
  attempts_.at(attempt).is_stopped = true;
  deps_.keeper.send(wire::to_keeper::End{.attempt = attempt, .is_stalled = true});
}

}  // namespace gpl::peer
