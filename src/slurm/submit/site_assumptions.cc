#include "slurm/submit/site_assumptions.h"

#include <algorithm>

#include "gpl/core/text.h"

namespace gpl::slurm {
namespace {

/// `forms` are separated by "|".
bool has_any_form(std::string_view code, std::string_view forms) {
  return std::ranges::any_of(split(forms, '|'),
                             [&](std::string_view form) { return code.find(form) != code.npos; });
}

bool slices_node_list(std::string_view code) {
  for (const std::string_view start : {"${SLURM_NODELIST:", "${SLURM_JOB_NODELIST:"})
    for (std::size_t at = code.find(start); at != code.npos; at = code.find(start, at + 1))
      if (at + start.size() < code.size() && is_digit(code[at + start.size()])) return true;
  return false;
}

}  // namespace

std::vector<std::string> site_warnings(std::string_view code, const BatchOptions& job) {
  std::vector<std::string> warnings;
  const std::string first_node = "For the first node, use $(scontrol show hostnames | head -n 1)";
  if (slices_node_list(code))
    warnings.push_back(
        "warning: the script cuts the node list at fixed positions, which depends on a site's host "
        "names. " +
        first_node);
  if (*job.batch.is_in_place) return warnings;
  if (job.options.has("nodes") &&
      has_any_form(code, "=$(hostname)|=\"$(hostname)|=`hostname`|=$(hostname -s)|=$HOSTNAME"))
    warnings.push_back(
        "warning: the script uses its host name, which other nodes may not resolve, and the node "
        "list holds addresses. " +
        first_node);
  return warnings;
}

}  // namespace gpl::slurm
