#include "client/words/command_shortener.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "gpl/client/text_table.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

/// Splits at spaces, but keeps an option together with its value. The first element is the program
/// with its script or subcommand.
std::vector<std::string> split_command_line(const std::string& command) {
  constexpr std::size_t max_parts = 200;  // shortening takes quadratic time
  std::vector<std::string> parts;
  bool takes_value = false;
  for (const std::string_view word : split(command, ' ')) {
    if ((takes_value && !word.starts_with('-')) || parts.size() == max_parts) {
      parts.back().append(" ").append(word);
      takes_value = false;
      continue;
    }
    takes_value = parts.empty() || (word.starts_with('-') && word.find('=') == word.npos);
    parts.emplace_back(word);
  }
  return parts;
}

}  // namespace

void CommandShortener::add(const std::string& command) {
  const std::vector<std::string> parts = split_command_line(command);
  Family& family = families_[parts.front()];
  if (!family.commands.insert(command).second) return;
  for (const std::string& part : std::set(parts.begin(), parts.end())) ++family.uses[part];
}

std::string CommandShortener::shorten(const std::string& command, std::size_t width) const {
  if (shown_width(command) <= width) return command;
  std::vector<std::string> parts = split_command_line(command);
  const auto family = families_.find(parts.front());
  std::vector<std::pair<std::size_t, std::size_t>> arguments;  // uses and position
  for (std::size_t i = 1; i < parts.size() && family != families_.end(); ++i)
    if (const auto uses = family->second.uses.find(parts[i]); uses != family->second.uses.end())
      arguments.emplace_back(uses->second, i);
  std::ranges::stable_sort(arguments, [](auto one, auto other) { return one.first > other.first; });
  if (arguments.empty() || arguments.back().first == family->second.commands.size())
    return shortened(command, width, width / 2);

  std::string text = command;
  const auto replace = [&](std::size_t position, std::string part) {
    if (shown_width(text) <= width) return;
    parts[position] = std::move(part);
    text.clear();
    for (std::size_t i = 0; i < parts.size(); ++i)
      if (i == 0 || parts[i] != "…" || parts[i - 1] != "…")
        text.append(i == 0 ? "" : " ").append(parts[i]);
  };
  const auto remove_arguments = [&](std::size_t min_uses) {
    for (const auto& [uses, position] : arguments)
      if (uses >= min_uses && uses > arguments.back().first) replace(position, "…");
  };
  remove_arguments(arguments.front().first);
  if (const std::size_t script = parts[0].find(' '); script != std::string::npos)
    replace(0, "…" + parts[0].substr(script));
  replace(0, "…");
  remove_arguments(0);
  return shortened(text, width, width / 2);
}

}  // namespace gpl::client
