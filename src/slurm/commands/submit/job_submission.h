#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/client/submission.h"
#include "gpl/jobspec/in_place_request.h"
#include "gpl/slurm/syntax/slurm_options.h"

/// The steps that sbatch and srun share.
namespace gpl::slurm_commands {

/// Slurm's exit code for most invalid options.
inline constexpr int exit_bad_option = 255;

/// Returns the value of the last option named `name`.
std::optional<std::string> last_value(const std::vector<slurm::Option>& options,
                                      std::string_view name);
/// Likewise, and removes all options of that name.
std::optional<std::string> take_option(std::vector<slurm::Option>& options, std::string_view name);

/// Appends `overrides`, and removes the earlier options that set the same amount in another way.
void override_options(std::vector<slurm::Option>& options,
                      const std::vector<slurm::Option>& overrides);

/// Returns the options that variables such as SBATCH_TIMELIMIT stand for.
std::vector<slurm::Option> options_from_variables(slurm::Program program);

/// Implements --help, --usage and --version. Returns the exit code if one of them was given.
std::optional<int> print_information(const std::vector<slurm::Option>& options,
                                     std::string_view help);

/// Submits the job and returns the command's exit code.
using SubmitAction =
    std::function<int(client::Session&, client::Submission&, const client::Voice&)>;

/// Translates the job, connects to the cluster and calls `submit`. Implements --chdir, --export,
/// --hold, --quiet and --test-only. Reports errors as `program`, and returns the exit code.
int submit_in_place(std::string_view program, slurm::InPlaceJob job, const SubmitAction& submit);

}  // namespace gpl::slurm_commands
