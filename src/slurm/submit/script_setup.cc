#include "slurm/submit/script_setup.h"

#include <algorithm>
#include <map>

#include "gpl/core/shell_tokens.h"
#include "gpl/core/text.h"

namespace gpl::slurm {

std::vector<std::string> setup_warnings(std::string_view script, bool is_staged) {
  // A job in place has the caller's shell functions and installations, as with Slurm.
  if (!is_staged) return {};
  const auto has_any = [&](std::string_view signs) {
    return std::ranges::any_of(split(signs, '|'), [&](auto sign) { return script.contains(sign); });
  };
  std::map<std::string_view, std::string> warnings;  // the first of each kind
  for (const std::string_view line : split(script, '\n')) {
    const std::vector<std::string> words =
        shell_tokens(line, {.comments = ShellSyntax::Comments::at_word_start});
    if (words.size() < 2) continue;
    const bool is_sourced = has_word("source .", words[0]);
    if (has_word("module ml", words[0]) && !has_any("/init/|modules.sh|lmod.sh|/etc/profile"))
      warnings.try_emplace("module", "'module' may not be defined on the job's machine");
    else if (words[1] == "activate" && (is_sourced || has_word("conda mamba micromamba", words[0])))
      warnings.try_emplace("conda", in_quotes(words[0] + " activate") +
                                        " works only on a machine that has that installation");
    else if (is_sourced && words[1].ends_with("/bin/activate") &&
             !has_any("-m venv|virtualenv |uv venv|uv sync|tar "))
      warnings.try_emplace("venv", printable(words[1]) + " may not exist in the job");
  }
  std::vector<std::string> all;
  all.reserve(warnings.size());
  for (const auto& [kind, text] : warnings)
    all.push_back("warning: " + text +
                  ". Remove the line, and activate the environment before you submit");
  return all;
}

}  // namespace gpl::slurm
