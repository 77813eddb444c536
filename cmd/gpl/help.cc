#include "help.h"

#include <algorithm>
#include <cstddef>
#include <string_view>

#include "gpl/core/text.h"

namespace gpl::cmd {
namespace {

constexpr std::size_t screen_lines = 23;

std::size_t count_lines(std::string_view text) {
  return static_cast<std::size_t>(std::ranges::count(text, '\n'));
}

/// Returns the lines from `start` to the next empty one.
std::string paragraph_at(std::string_view text, std::size_t start) {
  text.remove_prefix(std::min(start, text.size()));
  return std::string(text.substr(0, std::min(text.find("\n\n"), text.size() - 1))) + "\n";
}

}  // namespace

std::string full_help(const Command& command) {
  return command.help + describe_options(command.options) + command.more_help;
}

std::string brief_help(const Command& command) {
  if (std::string full = full_help(command); count_lines(full) <= screen_lines) return full;
  const std::string_view help = command.help;
  const std::string purpose = paragraph_at(help, 0) + "\n";
  const std::string usage = paragraph_at(help, help.find("Usage: ")) + "\n";
  const std::string more =
      "Run 'gpl " + std::string(command.name) + " --help' for all options and details.\n";
  std::size_t room = screen_lines - std::min(screen_lines, count_lines(purpose + usage + more) + 1);
  const std::string options = summarize_options(command.options, room);
  room -= count_lines(options);
  std::string examples;
  const std::string second = paragraph_at(help, purpose.size());
  for (const std::string_view line : split(second, '\n'))
    if (line.starts_with("  gpl ") && !line.ends_with('\\') && count_lines(examples) + 2 <= room)
      examples.append(line).append("\n");
  return purpose + (examples.empty() ? "" : examples + "\n") + usage +
         (options.empty() ? "" : options + "\n") + more;
}

}  // namespace gpl::cmd
