#include "gpl/slurm/syntax/batch_directives.h"

#include <algorithm>
#include <utility>

#include "gpl/core/shell_tokens.h"
#include "gpl/core/text.h"
#include "gpl/core/user_text.h"

namespace gpl::slurm {
namespace {

constexpr std::string_view directive_prefix = "#SBATCH";

Result<std::vector<slurm::Option>> options_in_directive(std::string_view line) {
  bool lacks_quote = false;
  const std::vector<std::string> words = shell_tokens(
      line, {.has_quoting = true, .comments = ShellSyntax::Comments::anywhere}, &lacks_quote);
  if (lacks_quote) return Error{Code::invalid, "a closing quote is missing"};
  // Web pages and word processors replace spaces, dashes and quotes with similar characters.
  for (const std::string& word : words)
    if (word.find("\xc2\xa0") != std::string::npos || word.starts_with("\xe2\x80") ||
        word.starts_with("-\xe2\x80") || word.find("=\xe2\x80") != std::string::npos)
      return Error{
          Code::invalid,
          "the line has a typographic dash, a curly quote or a non-breaking space. Type it again"};
  Result<slurm::Arguments> parsed = slurm::parse_arguments(slurm::Program::sbatch, words);
  if (!parsed.ok()) return parsed.error();
  if (parsed.value().rest.empty()) return std::move(parsed.value().options);
  const std::string& extra = parsed.value().rest.front();
  if (extra == "hetjob" || extra == "packjob")
    return Error{Code::invalid, "gpl has no heterogeneous jobs. Submit each part separately"};
  return Error{Code::invalid, "unexpected " + in_quotes(extra) +
                                  ". Write --NAME=VALUE, and quote a value that has spaces"};
}

}  // namespace

bool has_batch_directives(std::string_view text) {
  return text.starts_with(directive_prefix) || text.find("\n#SBATCH") != std::string::npos;
}

Result<BatchDirectives> parse_batch_directives(std::string_view text, const std::string& file) {
  BatchDirectives found;
  bool has_commands = false;
  std::size_t number = 0;
  for (const std::string_view line : split_lines(text)) {
    ++number;
    const std::string_view content = trimmed(line);
    has_commands = has_commands || (!content.empty() && !content.starts_with('#'));
    if (!content.starts_with(directive_prefix)) continue;
    if (has_commands || !line.starts_with(directive_prefix)) {
      found.ignored_lines.push_back(number);
      continue;
    }
    auto options = options_in_directive(line.substr(directive_prefix.size()));
    if (!options.ok())
      return Error{Code::invalid,
                   file + ":" + std::to_string(number) + ": #SBATCH: " + options.error().message};
    for (slurm::Option& option : options.value())
      found.active.push_back({std::move(option), number});
  }
  return found;
}

}  // namespace gpl::slurm
