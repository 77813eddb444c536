#include "slurm/runtime/step.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <optional>

#include "gpl/posix/error.h"

namespace gpl::slurm {
namespace {

/// Locks single bytes of a file, one for each CPU and GPU. POSIX record locks survive exec, and are
/// not inherited by the daemons that a task may leave behind.
class StepLocks {
 public:
  explicit StepLocks(int file) : file_(file) {}

  /// Only one step at a time waits for resources, so a large step is not starved.
  bool wait_for_turn() const { return set(F_SETLKW, F_WRLCK, 0, 1); }
  void end_turn() const { set(F_SETLK, F_UNLCK, 0, 1); }
  void release_all() const { set(F_SETLK, F_UNLCK, 1, 0); }

  /// Takes `count` of the `size` units in a pool, or none of them.
  std::optional<std::vector<std::uint32_t>> take(std::uint32_t pool, std::uint32_t size,
                                                 std::uint32_t count) const {
    std::vector<std::uint32_t> units;
    for (std::uint32_t unit = 0; unit < size && units.size() < count; ++unit)
      if (set(F_SETLK, F_WRLCK, start_of(pool) + unit, 1)) units.push_back(unit);
    if (units.size() == count) return units;
    release(pool);
    return std::nullopt;
  }
  void release(std::uint32_t pool) const { set(F_SETLK, F_UNLCK, start_of(pool), pool_size); }

 private:
  static constexpr off_t pool_size = off_t{1} << 32U;
  static off_t start_of(std::uint32_t pool) { return 1 + pool * pool_size; }

  bool set(int how, short type, off_t start, off_t length) const {
    struct flock lock {};
    lock.l_type = type;
    lock.l_start = start;
    lock.l_len = length;
    return ::fcntl(file_, how, &lock) == 0;
  }

  int file_;
};

/// Tasks are spread evenly over the step's nodes, in blocks. The result is incomplete if too few
/// nodes are free.
std::vector<TaskPlace> try_places(const Step& step, const JobResources& job,
                                  const StepLocks& locks) {
  std::vector<TaskPlace> places;
  const std::vector<std::uint32_t> counts = spread_tasks(step.tasks, step.nodes);
  std::size_t free_choices = step.nodes - step.required_nodes.size();
  for (std::uint32_t node = 0, used = 0; node < job.nodes && used < step.nodes; ++node) {
    const bool is_required = step.required_nodes.contains(node);
    if (step.excluded_nodes.contains(node) || (!is_required && free_choices == 0)) continue;
    const std::uint32_t tasks = counts[used];
    std::optional<std::vector<std::uint32_t>> gpus;
    if (!step.overlaps) {
      if (!locks.take(2 * node, job.cpus, tasks * step.cpus_per_task)) continue;
      gpus = locks.take(2 * node + 1, job.gpus,
                        (tasks + step.tasks_per_gpu - 1) / step.tasks_per_gpu * step.gpus_per_task);
      if (!gpus) {
        locks.release(2 * node);
        continue;
      }
    }
    for (std::uint32_t local = 0; local < tasks; ++local) {
      TaskPlace place{node, used, local, tasks};
      const std::uint32_t first = local / step.tasks_per_gpu * step.gpus_per_task;
      for (std::uint32_t i = first; i < first + step.gpus_per_task; ++i)
        place.gpus.push_back(gpus ? (*gpus)[i] : i);
      places.push_back(std::move(place));
    }
    ++used;
    if (!is_required) --free_choices;
  }
  if (step.is_cyclic) std::ranges::stable_sort(places, {}, &TaskPlace::local_rank);
  return places;
}

}  // namespace

Result<std::uint32_t> next_step_number(const BatchContext& context) {
  const std::string path = context.folder + "/steps";
  const posix::Fd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  if (!file.valid() || ::write(file.get(), ".", 1) != 1)
    return posix::io_error("cannot write " + path);
  return static_cast<std::uint32_t>(::lseek(file.get(), 0, SEEK_CUR) - 1);
}

Result<std::vector<TaskPlace>> reserve_step(const Step& step, const BatchContext& context,
                                            const JobResources& job) {
  if (step.overlaps) return try_places(step, job, StepLocks(-1));
  constexpr useconds_t poll_interval_us = 20'000;
  const std::string path = context.folder + "/locks";
  // The descriptor is never closed: that would release the locks.
  const StepLocks locks(::open(path.c_str(), O_RDWR | O_CREAT, 0600));
  if (!locks.wait_for_turn()) return posix::io_error("cannot lock " + path);
  for (;; ::usleep(poll_interval_us)) {
    std::vector<TaskPlace> places = try_places(step, job, locks);
    if (places.size() == step.tasks) {
      locks.end_turn();
      return places;
    }
    locks.release_all();
  }
}

}  // namespace gpl::slurm
