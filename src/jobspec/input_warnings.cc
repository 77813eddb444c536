#include "gpl/jobspec/input_warnings.h"

#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <set>

#include "gpl/cli/output.h"
#include "gpl/cli/user_files.h"
#include "gpl/core/command_line.h"
#include "gpl/core/job.h"
#include "gpl/core/job_selector.h"
#include "gpl/core/text.h"
#include "gpl/core/user_text.h"
#include "gpl/jobspec/env_file.h"
#include "gpl/slurm/submit/batch_export.h"
#include "gpl/slurm/syntax/batch_directives.h"

namespace gpl::jobspec {
namespace {

bool is_shell(std::string_view program) {
  return std::ranges::count(split("sh bash dash ksh zsh", ' '), base_name(program)) > 0;
}

/// Returns the file that a command executes or gives to a shell, or "".
std::string script_in(const std::vector<std::string>& words) {
  auto word = words.begin() + static_cast<std::ptrdiff_t>(program_index(words));
  if (!is_shell(*word)) return word->find('/') != std::string::npos ? *word : "";
  for (++word; word != words.end() && word->starts_with('-'); ++word)
    if (!word->starts_with("--") && word->find('c') != std::string::npos) return "";
  return word != words.end() ? *word : "";
}

}  // namespace

void warn_once(const std::string& warning) {
  static std::set<std::string> printed;
  if (printed.insert(warning).second) cli::complain("warning: " + printable(warning));
}

void warn_if_size_lacks_unit(const std::string& option, const std::string& text) {
  constexpr std::uint64_t mebibyte = std::uint64_t{1024} * 1024;
  const std::uint64_t bytes = number_in<std::uint64_t>(text).value_or(0);
  if (bytes == 0 || bytes >= mebibyte) return;
  warn_once(option + " " + text + " means " + counted(bytes, "byte") + "; add a unit, such as " +
            text + "M or " + text + "G");
}

void warn_of_variable_names(const std::vector<std::string>& entries) {
  for (const std::string& entry : entries) {
    const std::string name = entry.substr(0, entry.find('='));
    if (is_variable_name(name)) continue;
    const bool is_file = name == entry && ::access(name.c_str(), F_OK) == 0;
    warn_once("--env: " + in_quotes(name) +
              (is_file ? " is a file, not a variable name. To read it, use --env-file"
                       : " is not a usual variable name. Write NAME=VALUE without spaces, with one "
                         "--env for each variable"));
  }
}

void warn_of_job_name(const std::string& name) {
  if (!parse_job_selector(name).ok()) return;
  warn_once("commands will read the job name " + in_quotes(name) +
            " as a job ID, and select a different job. Use a name such as " +
            in_quotes("run-" + name));
}

void warn_of_script(const std::vector<std::string>& words, const std::string& command) {
  const std::string script = words.empty() ? "" : script_in(words);
  const std::string head = cli::read_file_head(script);
  if (is_utf16(head))
    return warn_once(script + " is encoded in UTF-16, so it cannot run. Save it as UTF-8");
  if (head.find('\0') != std::string::npos) return;
  if (slurm::has_batch_directives(head))
    warn_once("the #SBATCH lines in " + script + " are ignored after --. To apply them, run: " +
              shell_words({"gpl", command, script}));
  if (head.starts_with("\xef\xbb\xbf"))
    warn_once(script + " starts with a byte-order mark (BOM), which breaks its first line. " +
              "Save it as UTF-8 without BOM");
  if (head.substr(0, head.find('\n')).ends_with('\r'))
    warn_once(script + " has Windows (CRLF) line ends, which break its #! line and its commands. " +
              R"(To fix it, run: sed -i 's/\r$//' )" + shell_words({script}));
}

void warn_of_slurm_variables(const std::vector<std::string>& words, const JobDescription& job) {
  if (words.empty()) return;
  const std::string script = script_in(words);
  const bool is_inline = script.empty() && is_shell(words[program_index(words)]);
  const std::string code = is_inline ? joined(words, " ") : cli::read_file_head(script);
  if (code.find('\0') != std::string::npos) return;
  const std::vector<std::string> unset =
      slurm::unset_slurm_variables(slurm::with_included_scripts(code), job);
  if (unset.empty()) return;
  warn_once((is_inline ? "the command" : script) + " reads " + in_words(unset) +
            ", which this job does not get. Pass --env NAME=VALUE, or submit a batch script "
            "without --; see gpl-sbatch(7)");
}

void warn_of_ignore_file() {
  const std::string rules = decode_text(cli::read_file_head(".gplignore")).value_or("");
  if (rules.empty() && ::access(".gplignore.txt", F_OK) == 0)
    return warn_once(".gplignore.txt is not read. Rename it to .gplignore");
  std::vector<std::size_t> numbers;
  std::size_t number = 0;
  for (const std::string_view rule : split_lines(rules)) {
    ++number;
    const std::size_t backslash = rule.find('\\');
    const bool is_windows_path = backslash != rule.npos && (backslash + 1 == rule.size() ||
                                                            is_alphanumeric(rule[backslash + 1]));
    if (!rule.starts_with('#') &&
        (is_windows_path || rule.starts_with("./") || rule.find(" # ") != rule.npos))
      numbers.push_back(number);
  }
  if (!numbers.empty())
    warn_once(".gplignore, " + cli::format_line_numbers(numbers) +
              ": the rule probably matches nothing. Separate directories with /, omit a leading "
              "./, and put comments on their own lines");
}

}  // namespace gpl::jobspec
