#include "jobspec/grid_placeholders.h"

#include <algorithm>
#include <format>

#include "gpl/core/short_list.h"
#include "gpl/core/text.h"
#include "gpl/jobspec/input_warnings.h"

namespace gpl::jobspec {
namespace {

std::string name_some_parameters(const std::vector<std::string>& names) {
  return printable(short_list(names));
}

struct BracedName {
  std::string name;
  std::string text;  ///< with its braces
  bool has_format = false;
};

/// Python's `:.3f`, `:03` or `!r`, unlike the value in Hydra's `{lr:0.1}`.
bool is_format_specifier(std::string_view text) {
  if (text.size() < 2 || text.size() > 8) return false;
  if (text[0] == '!') return text.size() == 2;
  const std::size_t end = text.find_first_not_of("<>^+._0123456789", 1);
  if (end == text.npos) return text.starts_with(":.") || (text.size() == 3 && text[1] == '0');
  return text[0] == ':' && end + 1 == text.size() && has_word("d e f g s x %", text.substr(end));
}

/// Finds `{name}`, `{name?}` and `{name:FORMAT}`.
std::vector<BracedName> find_braced_names(std::string_view argument) {
  std::vector<BracedName> found;
  for (std::size_t at = argument.find('{'); at != argument.npos; at = argument.find('{', at + 1)) {
    TextCursor cursor(argument.substr(at + 1));
    const std::string name(cursor.take_while(
        [](char c) { return is_alphanumeric(c) || c == '_' || c == '-' || c == '.'; },
        Grid::max_name_bytes));
    const std::string_view rest = cursor.take_while([](char c) { return c != '}'; }, 16);
    const bool has_format = is_format_specifier(rest);
    if (!name.empty() && is_lower(to_lower(name[0])) && !name.contains("..") && cursor.take('}') &&
        (at == 0 || argument[at - 1] != '$') && (rest.empty() || rest == "?" || has_format))
      found.push_back({name, std::string(argument.substr(at, cursor.at() + 1)), has_format});
  }
  return found;
}

/// Returns the parameter that the name resembles, or "".
std::string find_similar_parameter(const std::string& name, const std::vector<std::string>& names) {
  if (std::ranges::count(names, name) > 0) return name;
  std::vector<std::string> lower_names(names.size());
  std::ranges::transform(names, lower_names.begin(), [](auto& each) { return to_lower(each); });
  auto similar = std::ranges::find(lower_names, to_lower(name));
  if (similar == lower_names.end())
    similar = std::ranges::find(lower_names, nearest(to_lower(name), lower_names));
  return similar == lower_names.end()
             ? ""
             : names[static_cast<std::size_t>(similar - lower_names.begin())];
}

/// Adds the names that resemble no parameter to `unfilled`. `spare` is a --grid that the job does
/// not use, or "".
Status check_braced_names(const std::string& argument, const std::vector<std::string>& names,
                          const std::string& spare, const std::string& text,
                          std::vector<std::string>& unfilled) {
  // Inline Python and awk have braces of their own, and --forward fills {port}.
  const bool is_code = argument.contains('(') && argument.find_first_of("'\"") != argument.npos;
  for (const auto& [name, braced, has_format] : find_braced_names(argument)) {
    if (!has_format && (std::ranges::count(names, name) > 0 || has_word("print port", name)))
      continue;
    std::string meant = find_similar_parameter(name, names);
    const bool is_unknown = meant.empty() && !is_code && !has_format;
    if (is_unknown) meant = spare;
    // Inside longer text, it may belong to the program's own template, such as {epoch}.ckpt.
    const bool is_whole_value = name.size() > 1 && ("=" + argument).ends_with("=" + braced);
    if (is_unknown && std::ranges::count(unfilled, braced) == 0) unfilled.push_back(braced);
    if (meant.empty() ? !is_unknown || !is_whole_value : is_code && uses_parameter(text, meant))
      continue;
    return Error{
        Code::invalid,
        std::format(
            "{} {}. {} To pass the text itself, write {{text}} and add --grid 'text:={}'",
            meant == name ? "a placeholder has no format, as in" : "the grid has no parameter for",
            braced,
            meant.empty() ? "To fill it, add --grid " + name + "=VALUES."
                          : "Did you mean {" + printable(meant) + "}?",
            braced)};
  }
  return success();
}

/// Whether the text uses the parameter only as `{name?}` between spaces.
bool is_only_optional_argument(const std::string& text, const std::string& name) {
  std::vector<std::string> others;
  for (const std::string_view word : split(text, ' '))
    if (word != "{" + name + "?}") others.emplace_back(word);
  return !has_placeholder(joined(others, " "), name);
}

void warn_of_empty_values(const Grid& grid, const std::string& text,
                          std::vector<std::string>& warnings) {
  std::vector<std::string> names;
  for (const GridAxis& axis : grid.axes)
    for (std::size_t column = 0; column < axis.names.size(); ++column) {
      const std::string& name = axis.names[column];
      if (!has_placeholder(text, name) || is_only_optional_argument(text, name)) continue;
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

std::string text_with_placeholders(const JobSpec& spec, const cli::ParsedOptions& options) {
  std::string text = joined(spec.command, " ") + " " + options.last("resume-args");
  for (const EnvironmentVariable& variable : spec.env) text += " " + variable.value;
  return text;
}

bool uses_parameter(std::string_view text, const std::string& name) {
  if (name.empty()) return false;
  const std::string variable = grid_variable(name);
  for (std::size_t at = text.find(variable); at != text.npos; at = text.find(variable, at + 1))
    if (const std::size_t end = at + variable.size();
        end == text.size() || (!is_alphanumeric(text[end]) && text[end] != '_'))
      return true;
  return !is_digit(name[0]) && has_placeholder(text, name);
}

Status check_grid_placeholders(const JobDescription& job, const cli::ParsedOptions& options) {
  const Grid* grid = grid_of(job);
  if (grid == nullptr) return success();
  const std::string text = text_with_placeholders(job.spec, options);
  const std::vector<std::string> names = parameter_names(*grid);
  std::string spare;
  for (const GridAxis& axis : grid->axes)
    if (axis.names.size() == 1 && !uses_parameter(text, axis.names[0])) spare = axis.names[0];
  std::vector<std::string> unfilled;
  for (const auto& arguments : {job.spec.command, options.all("env")})
    for (const std::string& argument : arguments)
      if (Status known = check_braced_names(argument, names, spare, text, unfilled); !known.ok())
        return known;
  if (!unfilled.empty())
    warn_once("the grid has no parameter for " + name_some_parameters(unfilled) +
              ", which the command gets as written");
  return success();
}

void warn_of_parameters(const Grid& grid, const std::string& text,
                        std::vector<std::string>& warnings) {
  std::vector<std::string> placeholders;
  std::vector<std::string> variables;
  for (const std::string& name : parameter_names(grid)) {
    if (uses_parameter(text, name)) continue;
    placeholders.push_back("{" + name + "}");
    variables.push_back("$" + grid_variable(name));
  }
  if (!placeholders.empty())
    warnings.push_back("the command does not use " + name_some_parameters(placeholders) +
                       ", so it has to read " + name_some_parameters(variables));
  warn_of_empty_values(grid, text, warnings);
}

}  // namespace gpl::jobspec
