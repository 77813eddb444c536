#include "slurm/runtime/multi_program.h"

#include <fcntl.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/posix/file.h"

namespace gpl::slurm {
namespace {

/// Splits at spaces, and replaces %t and %o. Single quotes and backslashes prevent both.
std::vector<std::string> program_of_rank(std::string_view text, std::uint32_t rank,
                                         std::uint32_t offset) {
  std::vector<std::string> words;
  bool is_quoted = false;
  bool is_in_word = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (!is_quoted && is_whitespace(text[i])) {
      is_in_word = false;
      continue;
    }
    if (!std::exchange(is_in_word, true)) words.emplace_back();
    const std::string_view pair = is_quoted ? "" : text.substr(i, 2);
    if (text[i] == '\'')
      is_quoted = !is_quoted;
    else if (pair == "%t" || pair == "%o")
      words.back() += std::to_string(text[++i] == 't' ? rank : offset);
    else
      words.back() += text[pair.size() == 2 && pair[0] == '\\' ? ++i : i];
  }
  return words;
}

/// Returns false for bad syntax. The first line that names a rank counts.
bool read_program_line(std::string_view line, std::vector<std::vector<std::string>>& programs) {
  const std::size_t gap = line.find_first_of(" \t");
  if (gap == line.npos) return false;
  std::uint32_t offset = 0;
  for (std::string_view range : split(line.substr(0, gap), ',')) {
    if (range == "*") range = "0-65535";
    const auto first = number_in<std::uint32_t>(range.substr(0, range.find('-')));
    const auto last = number_in<std::uint32_t>(range.substr(range.find('-') + 1));
    if (!first || !last || *last < *first) return false;
    for (std::uint32_t rank = *first; rank <= *last && rank < programs.size(); ++rank, ++offset)
      if (programs[rank].empty()) programs[rank] = program_of_rank(line.substr(gap), rank, offset);
    if (*last >= programs.size() && line.front() != '*') return false;
  }
  return true;
}

}  // namespace

Result<std::vector<std::vector<std::string>>> read_multi_program(
    const std::vector<std::string>& arguments, std::uint32_t tasks) {
  constexpr std::size_t max_file_bytes = std::size_t{1} << 20U;
  const auto invalid = [](const std::string& why) {
    return Error{Code::invalid, "--multi-prog: " + why};
  };
  const Result<std::string> text = posix::read_file_at(AT_FDCWD, arguments.front(), max_file_bytes);
  if (!text.ok()) return invalid(text.error().message);
  std::vector<std::vector<std::string>> programs(tasks);
  for (const std::string_view untrimmed : split(text.value(), '\n'))
    if (const std::string_view line = trimmed(untrimmed);
        !line.empty() && !line.starts_with('#') && !read_program_line(line, programs))
      return invalid("expected ranks of this step and a command, not " + in_quotes(line));
  for (std::uint32_t rank = 0; rank < tasks; ++rank) {
    if (programs[rank].empty()) return invalid("no command for task " + std::to_string(rank));
    programs[rank].insert(programs[rank].end(), arguments.begin() + 1, arguments.end());
  }
  return programs;
}

}  // namespace gpl::slurm
