#include "jobspec/gpu_option_warnings.h"

#include <algorithm>

#include "gpl/cli/output.h"
#include "gpl/core/text.h"

namespace gpl::jobspec {

void warn_if_command_selects_gpus(const JobDescription& job) {
  if (job.requirement.gpus == 0) return;
  const std::string line = joined(job.spec.command, " ");
  std::vector<std::string_view> options;
  if (line.find("deepspeed ") != std::string::npos && !is_gang(job))
    options = {"--num_gpus", "--num_accelerators", "--include", "--exclude"};
  if (line.find("accelerate launch") != std::string::npos) options = {"--gpu_ids", "--gpu-ids"};
  // Later arguments belong to the training script.
  const std::vector<std::string_view> words =
      split(std::string_view(line).substr(0, line.find(".py")), ' ');
  for (auto word = words.begin(); word != words.end(); ++word) {
    const std::string_view name = word->substr(0, word->find('='));
    const bool selects_all =
        word->ends_with("=all") || (word + 1 != words.end() && word[1] == "all");
    if (std::ranges::count(options, name) == 0 || selects_all) continue;
    return cli::complain(
        "warning: " + std::string(name) +
        " makes the launcher ignore the GPUs that gpl assigns, so it may use another "
        "job's. Omit it to use all of this job's GPUs");
  }
}

}  // namespace gpl::jobspec
