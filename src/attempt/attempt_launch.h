#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gpl/attempt/attempt_run.h"
#include "gpl/core/device_visibility.h"
#include "gpl/core/held_attempts.h"
#include "gpl/core/id.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/spawn.h"
#include "gpl/probe/machine.h"
#include "gpl/wire/keeper_message.h"

namespace gpl::attempt {

/// The command of an attempt with its environment and folder. An error's words are for a person.
/// `staged_files` is a directory in which this process can read the job's unchanged files.
Result<posix::Command> command_of(const AttemptOrder& order, AttemptSite& site,
                                  const std::vector<wire::Secret>& secrets,
                                  const std::string& temp_folder, const AttemptFolder& attempt,
                                  const std::string& staged_files,
                                  OtherCards other_cards = OtherCards::accessible,
                                  std::uint16_t port = 0,
                                  const std::optional<JobAccount>& account = {});
/// Returns the variables that select the order's devices. Code::busy if that is impossible only
/// until a card returns.
Result<DeviceEnvironment> device_variables(const AttemptOrder& order, const PeerOffer& offer,
                                           OtherCards other_cards);
/// The tests of paths outside the state directory that preparing the order's command will make.
std::vector<PathTest> path_tests_of(const AttemptOrder& order, const AttemptSite& site);
/// Valid until the next call.
const Groundwork& groundwork_of(const AttemptOrder& order, AttemptSite& site);

/// What the environment of one attempt is made from.
struct EnvironmentSource {
  std::vector<std::string> inherited;  ///< the worker's own, "NAME=VALUE"
  std::vector<std::string> forward;    ///< globs of further names to take from `inherited`
  std::vector<EnvironmentVariable> asked;  ///< --env: set last, so they win
  /// See probe::worker_variables. Its LD_LIBRARY_PATH is appended to any other.
  std::vector<EnvironmentVariable> of_worker;
  probe::User user;
  std::string temp_folder;     ///< becomes TMPDIR
  DeviceEnvironment devices;   ///< the variables of what the job got, GPL_GPUS among them
  std::string python_folder;   ///< of the Python that was asked for: goes first on PATH; "": none
  EnvironmentVariable python;  ///< VIRTUAL_ENV or CONDA_PREFIX of it; "" is neither
  std::optional<int> cpus;     ///< the default of OMP_NUM_THREADS
  JobId job;
  TaskId task;
  const Array* array = nullptr;     ///< the job, if it is one
  std::optional<std::string> line;  ///< the task's, of --each-line
  std::uint32_t try_number = 1;
  std::string peer;
  std::string import_hook = {};  ///< a directory that comes first on PYTHONPATH
  std::string tools_path = {};   ///< follows `python_folder` on PATH
  bool unbinds_mpi = false;      ///< turns off the default CPU binding of Open MPI
  /// They win over the worker's, unless `forward` names those.
  std::vector<EnvironmentVariable> of_caller = {};
  std::vector<std::string> unsent_folders = {};  ///< come before the worker's programs on PATH
  std::string accelerate_folder = {};            ///< comes first on PATH
  bool keeps_path_order =
      false;  ///< an active `python_folder` stays where the caller's PATH has it
};

/// The attempt's environment as "NAME=VALUE", ordered by name, each name once. PATH, LANG and
/// VIRTUAL_ENV are inherited; SLURM_*, OMPI_* and PMI_* only when asked for by name. Pure.
std::vector<std::string> job_environment(const EnvironmentSource& source);

/// Of a try to take an attempt's devices: their locks, or who is in the way.
struct DeviceTry {
  std::vector<posix::Fd> locks;
  std::string obstacle;  ///< "": they are taken
};
/// The results of DeviceLedger::claim_turn, by Accelerator::id.
using DeviceTurns = std::map<std::string, posix::Fd>;
/// Those that the order allocates. Keep `turns` until the next try.
DeviceTry take_devices(const AttemptOrder& order, const AttemptSite& site, DeviceTurns& turns);

/// Returns the directory in which the job's command starts, if its copy is at `work`.
inline std::string job_directory_in(const std::string& work, const JobSpec& spec) {
  return *spec.layout ? work + "/" + layout_of(spec).directory : work;
}

}  // namespace gpl::attempt
