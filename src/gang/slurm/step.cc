#include "gang/slurm/step.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <optional>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/slurm/slurm_options.h"

namespace gpl::gang {
namespace {

using StepCounts = std::map<std::string, std::uint32_t>;

bool is_listed(std::string_view names, const std::string& name) {
  return std::ranges::count(split(names, ' '), name) > 0;
}

Status read_step_exports(const std::string& list, Step& step) {
  for (const std::string_view item : split(list, ',')) {
    if (to_lower(item) == "none")
      return Error{Code::invalid, "--export=NONE is not supported under gpl. Use 'env -i' instead"};
    if (const std::size_t equals = item.find('='); equals != item.npos)
      step.variables.push_back(
          {std::string(item.substr(0, equals)), std::string(item.substr(equals + 1))});
  }
  return success();
}

Status read_step_option(const slurm::Option& option, Step& step, StepCounts& counts) {
  const std::string& name = option.name;
  if (is_listed("ntasks nodes ntasks-per-node cpus-per-task", name)) {
    const Result<std::uint32_t> count = slurm::parse_count(option);
    if (!count.ok()) return count.error();
    counts[name] = count.value();
  } else if (is_listed("gres gpus gpus-per-node gpus-per-task", name)) {
    const Result<slurm::GpuRequest> gpus = slurm::parse_gpus(option);
    if (!gpus.ok()) return gpus.error();
    counts[name == "gpus-per-task" ? name : "gpus"] = gpus.value().count;
  } else if (name == "time") {
    const Result<std::uint64_t> limit = slurm::parse_minutes(option);
    if (!limit.ok()) return limit.error();
    constexpr std::uint64_t max_minutes = std::uint64_t{10} * 365 * 24 * 60;
    step.time_limit = seconds(60 * static_cast<std::int64_t>(std::min(limit.value(), max_minutes)));
  } else if (name == "output" || name == "error") {
    const std::string& file = option.value;
    (name == "output" ? step.output : step.error) = file == "all"    ? ""
                                                    : file == "none" ? "/dev/null"
                                                                     : file;
  } else if (name == "open-mode") {
    step.appends = option.value == "append";
  } else if (name == "export") {
    return read_step_exports(option.value, step);
  } else if (name == "label") {
    step.labels = true;
  } else if (name == "overlap" || name == "overcommit") {
    step.overlaps = true;
  } else if (name == "kill-on-bad-exit") {
    step.kills_on_failure = option.value != "0";
  } else if (name == "mpi") {
    step.uses_mpi = option.value != "none";
  } else if (name == "nodelist" || name == "exclude") {
    return Error{Code::invalid, "--" + name +
                                    " is not supported under gpl. To run a command on one node, "
                                    "use 'gpl rsh NODE COMMAND'"};
  } else if (!slurm::is_site_option(name) &&
             !is_listed(
                 "exact exclusive job-name jobid mem mem-per-cpu mem-per-gpu unbuffered wait",
                 name)) {
    return Error{Code::invalid, "--" + name + " is not supported under gpl. Remove the option"};
  }
  return success();
}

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
  for (std::uint32_t node = 0, used = 0; node < job.nodes && used < step.nodes; ++node) {
    const std::uint32_t tasks = step.tasks / step.nodes + (used < step.tasks % step.nodes ? 1 : 0);
    std::optional<std::vector<std::uint32_t>> gpus;
    if (!step.overlaps) {
      if (!locks.take(2 * node, job.cpus, tasks * step.cpus_per_task)) continue;
      gpus = locks.take(2 * node + 1, job.gpus, tasks * step.gpus_per_task);
      if (!gpus) {
        locks.release(2 * node);
        continue;
      }
    }
    for (std::uint32_t local = 0; local < tasks; ++local) {
      TaskPlace place{node, used, local, tasks};
      for (std::uint32_t i = local * step.gpus_per_task; i < (local + 1) * step.gpus_per_task; ++i)
        place.gpus.push_back(gpus ? (*gpus)[i] : i);
      places.push_back(std::move(place));
    }
    ++used;
  }
  return places;
}

}  // namespace

Result<Step> parse_step(const std::vector<std::string>& arguments, const BatchContext& context,
                        const JobResources& job) {
  Result<slurm::Arguments> parsed = slurm::parse_arguments(slurm::Program::srun, arguments);
  if (!parsed.ok()) return parsed.error();
  Step step;
  StepCounts counts;
  for (const slurm::Option& option : parsed.value().options)
    if (Status read = read_step_option(option, step, counts); !read.ok()) return read.error();
  step.command = std::move(parsed.value().rest);
  if (step.command.empty()) return Error{Code::invalid, "missing command"};
  const auto count_or = [&](const char* name, std::uint32_t otherwise) {
    return counts.contains(name) ? counts[name] : otherwise;
  };
  step.nodes = count_or("nodes", job.nodes);
  if (step.nodes > job.nodes)
    return Error{Code::invalid, "the step needs " + counted(step.nodes, "node") +
                                    ", but the job has " + std::to_string(job.nodes)};
  const std::uint32_t usual_tasks = context.tasks == job.nodes ? step.nodes : context.tasks;
  step.tasks =
      count_or("ntasks", counts.contains("ntasks-per-node") ? counts["ntasks-per-node"] * step.nodes
                                                            : usual_tasks);
  step.nodes = std::min(step.nodes, step.tasks);
  const std::uint32_t per_node = (step.tasks + step.nodes - 1) / step.nodes;
  // A step with more tasks than the job's own shares the CPUs out.
  step.cpus_per_task =
      count_or("cpus-per-task", std::max(std::min(job.cpus / per_node, context.cpus_per_task), 1U));
  step.gpus_per_task =
      count_or("gpus-per-task",
               step.tasks == 1 ? count_or("gpus", context.gpus_per_task) : context.gpus_per_task);
  const std::uint64_t cpus = std::uint64_t{per_node} * step.cpus_per_task;
  const std::uint64_t gpus = std::uint64_t{per_node} * step.gpus_per_task;
  if (cpus > job.cpus && !step.overlaps)
    return Error{Code::invalid, "the step needs " + counted(cpus, "CPU") +
                                    " on a node, but the job has " + std::to_string(job.cpus) +
                                    ". Raise --ntasks in the #SBATCH lines"};
  if (gpus > job.gpus)
    return Error{Code::invalid, "the step needs " + counted(gpus, "GPU") +
                                    " on a node, but the job has " + std::to_string(job.gpus)};
  return step;
}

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

}  // namespace gpl::gang
