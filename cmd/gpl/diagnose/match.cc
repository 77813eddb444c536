#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "commands.h"
#include "gpl/core/text.h"
#include "gpl/core/version.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

constexpr int exit_true = 0;
constexpr int exit_false = 1;

constexpr OptionRow match_rows[] = {
    {"version", Kind::list, "V", "Options:", "the version to test"},
    {"json", Kind::flag, "", "Options:", "print the result as JSON"},
    {"stdin", Kind::flag, "",
     "Options:", "test each line of standard input: VERSION, a tab, SPECIFIER"},
};

constexpr const char* match_help_head =
    R"(Test whether a Python package version satisfies a PEP 440 specifier.

  gpl match '>=2.1,<3' --version 2.4.0+cu121
  printf '0.4.30\t~=0.4.1\n1.0rc1\t==1.0.*\n' | gpl match --stdin

Usage: gpl match SPECIFIER --version VERSION [--json]
       gpl match --stdin

SPECIFIER is a comma-separated list of clauses that use ~= == != <= >= < > or
===. After == and !=, a version may end in .* as in 1.0.*. Pre-releases are
treated like other versions. An empty specifier matches every version.
)";
constexpr const char* match_help_tail =
    R"(
--stdin prints true, false, invalid-specifier or invalid-version for each line.
It decodes \t, \n and \\ in both fields.

Exit code: 0 match (with --stdin: all lines were processed); 1 no match;
2 invalid version, specifier or usage.
)";

/// "" when the options and words make sense together.
std::string match_fault(const ParsedOptions& options) {
  const std::vector<std::string>& specifiers = options.rest;
  const std::vector<std::string> versions = options.all("version");
  const auto twice = [](const std::string& what, const std::vector<std::string>& given) {
    return what + " is given twice: " + in_quotes(given[0]) + ", " + in_quotes(given[1]);
  };
  if (options.has("stdin")) {
    const bool alone = specifiers.empty() && versions.empty() && !options.has("json");
    return alone ? "" : "--stdin cannot be combined with SPECIFIER, --version or --json";
  }
  if (specifiers.size() > 1) return twice("SPECIFIER", specifiers);
  if (versions.size() > 1) return twice("--version", versions);
  if (specifiers.empty()) return "missing SPECIFIER";
  return versions.empty() ? "missing --version VERSION" : "";
}

int match_failed(const std::string& message) {
  complain(message);
  return exit_usage;
}

// A result that nobody could read is neither true nor false.
int answer_with(std::string_view text, int code) {
  const int failed = print(text, exit_usage);
  return failed != 0 ? failed : code;
}

int match_one(const ParsedOptions& options) {
  const std::string& specifier = options.rest.front();
  const std::string version_text = options.last("version");
  const auto specifiers = SpecifierSet::parse(specifier);
  if (!specifiers) {
    return match_failed("match " + in_quotes(specifier) + ": " + specifiers.error().message);
  }
  const auto version = Version::parse(version_text);
  if (!version) return match_failed("match --version: " + version.error().message);

  const bool matches = specifiers.value().contains(version.value());
  std::string out = matches ? "true\n" : "false\n";
  if (options.has("json"))
    out = to_text(
        {{"schema", 1}, {"specifier", specifier}, {"version", version_text}, {"match", matches}});
  return answer_with(out, matches ? exit_true : exit_false);
}

/// Undoes \t, \n and \\; any other backslash stands for itself.
std::string unescaped(std::string_view field) {
  std::string out;
  for (std::size_t i = 0; i < field.size(); ++i) {
    const char next = field[i] == '\\' && i + 1 < field.size() ? field[i + 1] : '\0';
    if (next == 't' || next == 'n' || next == '\\') {
      out += next == 't' ? '\t' : next == 'n' ? '\n' : '\\';
      ++i;
    } else {
      out += field[i];
    }
  }
  return out;
}

std::string_view answer(const std::string& version_text, const std::string& specifier_text) {
  const auto specifiers = SpecifierSet::parse(specifier_text);
  if (!specifiers) return "invalid-specifier\n";
  const auto version = Version::parse(version_text);
  if (!version) return "invalid-version\n";
  return specifiers.value().contains(version.value()) ? "true\n" : "false\n";
}

// Without a bound, a stream that has no newline would fill the memory.
constexpr std::size_t longest_line_bytes = std::size_t{1} << 20;

/// Adds the answer to one line of the input.
Status answer_line(std::string_view line, std::size_t number, std::string& answers) {
  const std::string words = "match --stdin: line " + std::to_string(number);
  if (line.size() > longest_line_bytes)
    return Error{Code::too_large, words + " is longer than 1 MiB"};
  const std::size_t tab = line.find('\t');
  if (tab == std::string_view::npos)
    return Error{Code::invalid,
                 words + " has no TAB between version and specifier: " + in_quotes(line)};
  answers += answer(unescaped(line.substr(0, tab)), unescaped(line.substr(tab + 1)));
  return success();
}

int match_lines() {
  std::string input;
  std::size_t number = 0;
  for (bool more = true; more;) {
    std::array<char, 65536> buffer;
    const ssize_t got = ::read(STDIN_FILENO, buffer.data(), buffer.size());
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return match_failed(std::string("match --stdin: cannot read: ") + strerror(errno));
    more = got > 0;
    input.append(buffer.data(), static_cast<std::size_t>(got));
    if (!more && !input.empty()) input += '\n';  // what has no newline is a line too
    std::string answers;
    Status fine = success();
    std::size_t begin = 0;
    for (std::size_t end; fine.ok() && (end = input.find('\n', begin)) != input.npos;
         begin = end + 1)
      fine = answer_line(std::string_view(input).substr(begin, end - begin), ++number, answers);
    input.erase(0, begin);
    if (fine.ok() && input.size() > longest_line_bytes)
      fine = answer_line(input, number + 1, answers);
    // Before the next read blocks: a program at the other end may wait for its answers.
    if (const int code = answer_with(answers, exit_true); code != exit_true) return code;
    if (!fine.ok()) return match_failed(fine.error().message);
  }
  return exit_true;
}

int match(Call& call) {
  return call.options.has("stdin") ? match_lines() : match_one(call.options);
}

}  // namespace

const Command match_command = {
    .name = "match",
    .summary = "test a version against a --framework specifier such as >=2.1",
    .run = match,
    .options = match_rows,
    .help = match_help_head,
    .more_help = match_help_tail,
    .takes = Takes::specifier,
    .fault = match_fault};

}  // namespace gpl::cmd
