#include "gpl/gang/process_watch.h"

#include <unistd.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "gpl/gang/report_line.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/process_info.h"
#include "gpl/posix/spawn.h"

namespace gpl::gang {

ProcessWatch::ProcessWatch(posix::Loop& loop, std::function<std::string(pid_t)> inspect)
    : loop_(loop), inspect_(std::move(inspect)) {
  if (posix::process_environment(::getpid()).ok())
    timer_ = loop_.after(interval_, [this] { sample(); });
}

void ProcessWatch::sample() {
  constexpr std::size_t max_per_sample = 16;
  const std::vector<pid_t> pids = posix::descendants(false);
  for (std::size_t left = std::min(pids.size(), max_per_sample); left > 0; --left)
    if (const std::string line = inspect_(pids[inspected_++ % pids.size()]); !line.empty())
      return report_line(line);
  interval_ = std::min(milliseconds(interval_.count_ms * 11 / 10), seconds(10));
  // Listing many processes is costly.
  timer_ = loop_.after(milliseconds(interval_.count_ms + std::ssize(pids)), [this] { sample(); });
}

bool is_mpi_singleton(pid_t pid) {
  const std::string map = posix::memory_map_of(pid);
  const auto has = [&](const char* name) { return map.find(name) != std::string::npos; };
  if (!has("/libmpi.") && !has("/libmpi_") && !has("/libmpich")) return false;
  // Some builds of PyTorch load MPI whichever back end the program uses.
  if (has("/libtorch") && !has("/mpi4py/")) return false;
  const std::vector<std::string> variables = posix::searchable_environment(pid);
  return !variables.empty() && !posix::value_in(variables, "PMIX_RANK") &&
         !posix::value_in(variables, "PMI_RANK");
}

bool is_lone_jax_rank(pid_t pid) {
  const std::string map = posix::memory_map_of(pid);
  const auto has = [&](const char* name) { return map.find(name) != std::string::npos; };
  // Libraries of the other frameworks import JAX wherever it is installed.
  if (!has("/jaxlib/") || has("/libtorch") || has("/libtensorflow")) return false;
  const std::vector<std::string> variables = posix::searchable_environment(pid);
  return posix::value_in(variables, "RANK") &&
         !posix::value_in(variables, "OMPI_COMM_WORLD_RANK") &&
         !posix::value_in(variables, "SLURM_STEP_NODELIST");
}

}  // namespace gpl::gang
