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

/// Whether a line such as `set -eu` turns the option on.
bool sets_shell_option(std::string_view code, char letter, std::string_view name) {
  return std::ranges::any_of(split(code, '\n'), [&](std::string_view line) {
    return trimmed(line).starts_with("set -") &&
           std::ranges::any_of(split(line, ' '), [&](std::string_view word) {
             return word == name || (word.starts_with('-') && word.find(letter) != word.npos);
           });
  });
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
  const auto require = [&](const std::string& name) {
    for (const std::string& entry : job.options.all("env"))
      if (entry.substr(0, entry.find('=')) == name) return;
    warnings.push_back("warning: the script fails if the job has no " + name +
                       ". To pass yours, add --env " + name);
  };
  if (sets_shell_option(code, 'e', "errexit") && has_any_form(code, "\nclear\n|\nclear;"))
    require("TERM");
  if (sets_shell_option(code, 'u', "nounset") &&
      has_any_form(code, "$LD_LIBRARY_PATH|${LD_LIBRARY_PATH}") &&
      !has_any_form(code, "${LD_LIBRARY_PATH:|${LD_LIBRARY_PATH+"))
    require("LD_LIBRARY_PATH");
  return warnings;
}

}  // namespace gpl::slurm
