#include "jobspec/grid_warnings.h"

#include <algorithm>

#include "gpl/core/short_list.h"
#include "gpl/core/text.h"

namespace gpl::jobspec {
namespace {

std::string name_some_parameters(const std::vector<std::string>& names) {
  return printable(short_list(names));
}

/// Returns the names in the argument's `{name}` and `{name?}`.
std::vector<std::string> find_placeholder_names(std::string_view argument) {
  std::vector<std::string> names;
  for (std::size_t at = argument.find('{'); at != argument.npos; at = argument.find('{', at + 1)) {
    TextCursor cursor(argument.substr(at + 1));
    const std::string name(cursor.take_while(
        [](char c) { return is_alphanumeric(c) || c == '_' || c == '-' || c == '.'; },
        Grid::max_name_bytes));
    cursor.take('?');
    if (!name.empty() && is_lower(to_lower(name[0])) && name.find("..") == name.npos &&
        cursor.take('}') && has_placeholder(argument, name))
      names.push_back(name);
  }
  return names;
}

void warn_of_unfilled(const std::vector<std::string>& arguments,
                      const std::vector<std::string>& names, std::vector<std::string>& warnings) {
  std::vector<std::string> lower_names(names.size());
  std::ranges::transform(names, lower_names.begin(),
                         [](const auto& name) { return to_lower(name); });
  std::vector<std::string> unfilled;
  std::string remedy;
  for (const std::string& argument : arguments)
    for (const std::string& name : find_placeholder_names(argument)) {
      if (std::ranges::count(names, name) + std::ranges::count(unfilled, "{" + name + "}") > 0)
        continue;
      auto similar = std::ranges::find(lower_names, to_lower(name));
      // Inline Python and awk have braces of their own, and --forward fills {port}.
      const bool is_code =
          argument.find('(') != argument.npos && argument.find_first_of("'\"") != argument.npos;
      if (similar == lower_names.end() && (is_code || has_word("print port", name))) continue;
      if (similar == lower_names.end())
        similar = std::ranges::find(lower_names, nearest(to_lower(name), lower_names));
      unfilled.push_back("{" + name + "}");
      if (!remedy.empty()) continue;
      remedy = similar == lower_names.end()
                   ? "To fill it, add --grid " + name + "=VALUES"
                   : "Did you mean {" +
                         printable(names[static_cast<std::size_t>(similar - lower_names.begin())]) +
                         "}?";
    }
  if (!unfilled.empty())
    warnings.push_back("the grid has no parameter for " + name_some_parameters(unfilled) +
                       ", which the command gets as written. " + remedy);
}

void warn_of_unused(const std::string& text, const std::vector<std::string>& names,
                    std::vector<std::string>& warnings) {
  std::vector<std::string> placeholders;
  std::vector<std::string> variables;
  for (const std::string& name : names) {
    if (has_placeholder(text, name) || text.find(grid_variable(name)) != std::string::npos)
      continue;
    placeholders.push_back("{" + name + "}");
    variables.push_back("$" + grid_variable(name));
  }
  if (!placeholders.empty())
    warnings.push_back("the command does not use " + name_some_parameters(placeholders) +
                       ", so it has to read " + name_some_parameters(variables));
}

/// Whether the text uses the parameter, and only as `{name?}` between spaces.
bool is_only_optional_argument(const std::string& text, const std::string& name) {
  std::vector<std::string> others;
  for (const std::string_view word : split(text, ' '))
    if (word != "{" + name + "?}") others.emplace_back(word);
  return has_placeholder(text, name) && !has_placeholder(joined(others, " "), name);
}

void warn_of_empty_values(const Grid& grid, const std::string& text,
                          std::vector<std::string>& warnings) {
  std::vector<std::string> names;
  for (const GridAxis& axis : grid.axes)
    for (std::size_t column = 0; column < axis.names.size(); ++column) {
      const std::string& name = axis.names[column];
      if (is_only_optional_argument(text, name)) continue;
      std::size_t at = column;
      while (at < axis.values.size() && !axis.values[at].empty()) at += axis.names.size();
      if (at < axis.values.size()) names.push_back(name);
    }
  if (!names.empty())
    warnings.push_back(name_some_parameters(names) + (names.size() == 1 ? " has" : " have") +
                       " an empty value, which is passed as empty text. To leave out an option, "
                       "put all of it into the value, and write {" +
                       printable(names.front()) + "?} as an argument of its own");
}

}  // namespace

void warn_of_placeholders(const Grid& grid, const JobSpec& spec,
                          std::vector<std::string>& warnings) {
  std::string text = joined(spec.command, " ");
  for (const EnvironmentVariable& variable : spec.env) text += " " + variable.value;
  const std::vector<std::string> names = parameter_names(grid);
  warn_of_unfilled(spec.command, names, warnings);
  for (const std::string& name : names)
    if (const std::size_t at = std::min(text.find("{" + name + ":"), text.find("{" + name + "!"));
        at != text.npos && (at == 0 || text[at - 1] != '$'))
      warnings.push_back(in_quotes(text.substr(at, text.find('}', at) - at + 1)) +
                         " is passed as written, because a placeholder has no format. Write {" +
                         printable(name) + "}");
  warn_of_unused(text, names, warnings);
  warn_of_empty_values(grid, text, warnings);
}

}  // namespace gpl::jobspec
