#include "gpl/jobspec/input_warnings.h"

#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <set>
#include <utility>

#include "gpl/cli/output.h"
#include "gpl/cli/user_files.h"
#include "gpl/core/job.h"
#include "gpl/core/text.h"
#include "gpl/core/user_text.h"

namespace gpl::jobspec {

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

Status check_variable_names(const std::vector<std::string>& entries) {
  for (const std::string& entry : entries) {
    const std::string name = entry.substr(0, entry.find('='));
    if (name == entry && !is_variable_name(name) && ::access(name.c_str(), F_OK) == 0)
      return Error{Code::invalid, "--env: " + in_quotes(name) +
                                      " is a file, not a variable. To read it, use --env-file"};
    if (name.contains(' '))
      return Error{Code::invalid, "--env: " + in_quotes(name) +
                                      " is not a usual variable name. Write NAME=VALUE without "
                                      "spaces, with one --env for each variable"};
  }
  return success();
}

Status check_line_count(const std::string& file, std::string_view text) {
  if (text.ends_with('\n')) text.remove_suffix(1);
  if (std::cmp_less(std::ranges::count(text, '\n'), most_tasks)) return success();
  return Error{Code::invalid, file + " has more than " + counted(most_tasks, "line") +
                                  ". Split it into several jobs"};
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
