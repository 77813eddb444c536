#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gpl/probe/conda_environment.h"
#include "gpl/wire/keeper_message.h"

namespace gpl::peer {

/// The results of preparing an attempt on this machine.
struct LaunchSpec {
  Submitter submitter;
  bool may_decline = false;
  Boxed<JobSpec> values;          ///< only the decrypted `env`, `calls` and `caller` are set
  bool restricts_caller = false;  ///< the job comes from another machine's private queue
  std::optional<Isolation> isolation;
  std::optional<ContentId> tree;    ///< replaces the job's tree
  std::string arguments_directory;  ///< of a function's unpacked arguments
  std::string tools_root;           ///< empty: the job runs without a tool environment
  std::string tools_path;
  probe::Activation tools_activation;
  std::optional<std::string> locked_key;  ///< set if the job builds or uses a locked environment
  Boxed<JobPython> locked_python;         ///< replaces the job's Python
  std::vector<std::string> build_command;
  std::vector<EnvironmentVariable> build_variables;
  std::string python_root;
  probe::Activation python_activation;
  std::vector<wire::Secret> secrets;
  std::vector<EnvironmentVariable> service_variables;
  std::string python_remark;  ///< remarks are lines for the start of the job's stderr
  std::string input_remark;
};

/// Derives the keeper's order from the assigned one. Moves the values that it uses out of `launch`,
/// and leaves the submitter, isolation, secrets and remarks.
AttemptOrder order_for_keeper(AttemptOrder order, LaunchSpec& launch);

/// Returns the script to run when the job's Python environment is activated, or "".
std::string python_activation_script(const JobDescription& job, const LaunchSpec& launch);

}  // namespace gpl::peer
