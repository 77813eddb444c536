#include "attempt/in_place_directory.h"

#include <cerrno>
#include <filesystem>

#include "attempt/guard.h"
#include "gpl/posix/error.h"
#include "gpl/probe/machine.h"

namespace gpl::attempt {

std::string new_output_directory(const JobSpec& spec) {
  if (!needs_shared_directory(spec)) return "";
  const std::filesystem::path path = std::filesystem::path(spec.folder) / (*spec.batch)->output;
  const std::string name = path.filename();
  if (name.find("%j") == name.npos && name.find("%A") == name.npos) return "";
  return path.parent_path();
}

FailedToStart directory_failure(const JobDescription& job, const posix::SpawnFailure& failure,
                                const std::string& peer, const std::string& account) {
  const bool is_output = failure.exit_status == unwritable_output;
  const bool is_denied = failure.errno_value == EACCES;
  std::string text = is_output      ? "cannot create the output file in "
                     : is_denied    ? "cannot enter the directory "
                     : is_gang(job) ? "too few machines share the directory "
                                    : "no machine that could run the job shares the directory ";
  text += (is_output ? new_output_directory(job.spec) : job.spec.folder) + " (on " + peer + ": " +
          (failure.errno_value == EXDEV ? "another directory has this path"
                                        : posix::errno_text(failure.errno_value)) +
          "). ";
  if (is_denied)
    text += "The job runs as " + (account.empty() ? probe::current_user().name : account) +
            ". Give that account access, or see JOBS in gpl-slurm(1) to run jobs as yourself";
  else if (is_output)
    text += "Choose another directory with --output";
  else
    text +=
        "Submit from a shared file system, or use 'gpl submit SCRIPT', which copies the directory";
  return {0, 125, text};
}

}  // namespace gpl::attempt
