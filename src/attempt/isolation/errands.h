#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "attempt/isolation/job_namespace.h"
#include "gpl/probe/device_probe.h"

/// An errand is a short-lived process of a job's account that does one thing for the keeper or the
/// peer, which lack the rights for it. A failed errand gives an empty result.
namespace gpl::attempt {

/// Opens a namespace and waits for it. See JobNamespace::open.
Result<std::shared_ptr<JobNamespace>> open_and_await(const std::string& owner,
                                                     const probe::DeviceNodes& hidden = {});

/// posix::sockets_of.
std::map<std::uint64_t, std::string> sockets_in(JobNamespace& space,
                                                const std::vector<pid_t>& processes);
/// posix::descendants_holding, for the processes of the namespace.
std::vector<pid_t> holders_in(JobNamespace& space, const std::string& directory,
                              const std::string& path);
/// Returns nothing if the errand fails.
std::optional<bool> exists_in(JobNamespace& space, const std::string& path);
/// TempFolder::remove. Does not wait.
void remove_temp_folder_in(JobNamespace& space, const std::string& path);
/// Runs a program with a time limit, in this process's environment.
probe::ProbeAnswer run_in(JobNamespace& space, const std::vector<std::string>& argv,
                          Duration limit);

}  // namespace gpl::attempt
