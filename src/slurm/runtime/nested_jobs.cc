#include <algorithm>

#include "gpl/core/text.h"
#include "gpl/slurm/runtime/batch_script.h"
#include "slurm/runtime/batch_context.h"

namespace gpl::slurm {
namespace {

bool has_listed_prefix(std::string_view entry, std::string_view prefixes) {
  return std::ranges::any_of(split(prefixes, ' '),
                             [&](std::string_view prefix) { return entry.starts_with(prefix); });
}

}  // namespace

std::vector<std::string> without_job_variables(std::vector<std::string> environment) {
  posix::Command caller{{}, std::move(environment), ""};
  if (!posix::value_in(caller.environment, BatchContext::variable)) return caller.environment;
  const std::string temp = variable_of(caller, "SLURM_TMPDIR");
  const auto is_temporary = [&](std::string_view path) {
    return !temp.empty() && (path == temp || path.starts_with(temp + "/"));
  };
  const std::string path = variable_of(caller, "PATH");
  std::vector<std::string_view> directories = split(path, ':');
  std::erase_if(directories, is_temporary);
  put_variable(caller, "PATH", joined({directories.begin(), directories.end()}, ":"));
  constexpr std::string_view of_any_job =
      "SLURM_ SLURMD_ GPL_ OMPI_ PRTE_ PMI_ PMIX_ HYDRA_ I_MPI_HYDRA_ MASTER_ADDR= MASTER_PORT= "
      "PET_ OMP_NUM_THREADS= JAX_COORDINATOR_ADDRESS=";
  constexpr std::string_view of_gang =
      "GLOO_SOCKET_IFNAME= NCCL_SOCKET_IFNAME= UCX_NET_DEVICES= FI_TCP_IFACE=";
  const bool is_gang = !variable_of(caller, "GPL_NODES").empty();
  std::erase_if(caller.environment, [&](std::string_view entry) {
    return has_listed_prefix(entry, of_any_job) || (is_gang && has_listed_prefix(entry, of_gang)) ||
           is_temporary(entry.substr(entry.find('=') + 1));
  });
  return caller.environment;
}

}  // namespace gpl::slurm
