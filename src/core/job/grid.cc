#include "gpl/core/grid.h"

#include <algorithm>
#include <format>
#include <map>

#include "gpl/core/text.h"
#include "gpl/core/utf8.h"

namespace gpl {
namespace {

Error invalid_grid(const std::string& reason) { return {Code::invalid, reason}; }

bool is_beyond_ascii(char c) { return static_cast<unsigned char>(c) > 127; }

/// A name starts with a letter, so that `a{3}` and `{"a": 1}` are never placeholders.
bool is_parameter_name(const std::string& name) {
  if (name.empty() || name.size() > Grid::max_name_bytes) return false;
  return (is_lower(to_lower(name[0])) || name[0] == '_' || is_beyond_ascii(name[0])) &&
         name.find_first_of("{}=\"'\\$`") == std::string::npos && printable(name) == name;
}

Status validate_parameter_names(const std::vector<std::string>& names) {
  if (names.empty() || names.size() > Grid::max_parameters)
    return invalid_grid("a grid needs from 1 to " + counted(Grid::max_parameters, "parameter"));
  std::map<std::string, std::string> by_variable;
  for (const std::string& name : names) {
    if (!is_parameter_name(name))
      return invalid_grid("the name " + in_quotes(name) + " must start with a letter, be at most " +
                          counted(Grid::max_name_bytes, "byte") +
                          " of UTF-8, and have no braces, quotes, $, = or \\");
    const auto [first, is_new] = by_variable.try_emplace(grid_variable(name), name);
    if (is_new) continue;
    if (first->second == name) return invalid_grid(in_quotes(name) + " is declared twice");
    return invalid_grid(in_quotes(first->second) + " and " + in_quotes(name) + " would both be $" +
                        first->first + ". Rename one");
  }
  return success();
}

bool is_valid_range(const GridRange& range) {
  constexpr std::int64_t max = GridRange::max_magnitude;
  if (range.first < -max || range.first > max || range.step < -max || range.step > max ||
      range.step == 0 || range.count == 0)
    return false;
  const std::int64_t steps = ((range.step > 0 ? max : -max) - range.first) / range.step;
  return range.count - 1 <= static_cast<std::uint64_t>(steps) &&
         range.decimals <= GridRange::max_digits && range.width <= GridRange::max_digits;
}

bool is_valid_axis(const GridAxis& axis, bool is_first) {
  if (axis.names.empty()) return false;
  if (axis.attached_rows > 0) return is_first && axis.values.empty() && !axis.range;
  if (axis.range)
    return axis.names.size() == 1 && axis.values.empty() && is_valid_range(*axis.range);
  return !axis.values.empty() && axis.values.size() % axis.names.size() == 0 &&
         std::ranges::none_of(axis.values, [](const std::string& value) {
           return value.find('\0') != std::string::npos;
         });
}

GridValues values_of_point(const Grid& grid, TaskId task, bool includes_attached) {
  GridValues values;
  std::uint64_t stride = count_points(grid);
  for (const GridAxis& axis : grid.axes) {
    const std::uint64_t points = std::max<std::uint64_t>(count_points(axis), 1);
    stride = std::max<std::uint64_t>(stride / points, 1);
    const std::uint64_t row = task.value / stride % points;
    if (axis.range) values.push_back({axis.names.front(), range_value(*axis.range, row)});
    if (axis.values.empty() || (axis.attached_rows > 0 && !includes_attached)) continue;
    for (std::size_t i = 0; i < axis.names.size(); ++i)
      values.push_back({axis.names[i], axis.values[row * axis.names.size() + i]});
  }
  return values;
}

/// Replaces each run of unsafe characters by a hyphen. A long text keeps its end, where paths
/// differ.
std::string as_name_part(std::string_view text) {
  constexpr std::size_t max_part_bytes = 32;
  std::string part;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    const bool is_inner_dot = c == '.' && i + 1 < text.size() && is_alphanumeric(text[i + 1]);
    if (is_alphanumeric(c) || c == '_' || c == '+' || is_inner_dot)
      part += c;
    else if (!part.ends_with('-'))
      part += '-';
  }
  return part.substr(part.size() - std::min(part.size(), max_part_bytes));
}

}  // namespace

const Grid* grid_of(const JobDescription& job) {
  const auto* array = std::get_if<Array>(&job.shape);
  return array != nullptr ? array->grid->get() : nullptr;
}

std::size_t stored_bytes(const Grid& grid) {
  std::size_t bytes = 0;
  for (const GridAxis& axis : grid.axes) {
    for (const std::string& name : axis.names) bytes += name.size() + 1;
    for (const std::string& value : axis.values) bytes += value.size() + 1;
  }
  return bytes;
}

Status validate(const Grid& grid) {
  if (Status named = validate_parameter_names(parameter_names(grid)); !named.ok()) return named;
  std::uint64_t points = 1;
  for (const GridAxis& axis : grid.axes) {
    if (!is_valid_axis(axis, &axis == grid.axes.data()))
      return invalid_grid("the values of " + in_quotes(joined(axis.names, ", ")) + " are invalid");
    points *= std::min(count_points(axis), most_tasks + 1);
    if (points > most_tasks)
      return invalid_grid("the grid has more than " + counted(most_tasks, "task") +
                          ". Split it into several jobs");
  }
  if (stored_bytes(grid) > Grid::max_bytes)
    return invalid_grid("the listed values exceed " + counted(Grid::max_bytes, "byte") +
                        ". Use a range or --grid-file");
  return success();
}

Status validate_grid_job(const JobDescription& job) {
  const Grid* grid = grid_of(job);
  if (grid == nullptr) return success();
  if (Status valid = validate(*grid); !valid.ok())
    return invalid_grid("grid: " + valid.error().message);
  if (tasks_of(job.shape).last.value >= count_points(*grid))
    return invalid_grid("grid: the highest task number is " +
                        std::to_string(count_points(*grid) - 1));
  const std::string paths =
      joined(job.spec.outputs, "\n") + "\n" + (job.checkpoint ? job.checkpoint->folder : "");
  for (const std::string& name : parameter_names(*grid))
    if (has_placeholder(paths, name))
      return invalid_grid("grid: {" + name + "} is not replaced in --out or --checkpoint");
  if (has_attached_rows(*grid) && job.tree.empty())
    return invalid_grid("grid: the job's files must include its rows");
  return success();
}

std::uint64_t count_points(const GridAxis& axis) {
  if (axis.attached_rows > 0) return axis.attached_rows;
  return axis.range ? axis.range->count : axis.values.size() / axis.names.size();
}

std::uint64_t count_points(const Grid& grid) {
  std::uint64_t points = 1;
  for (const GridAxis& axis : grid.axes) points *= count_points(axis);
  return points;
}

std::vector<std::string> parameter_names(const Grid& grid) {
  std::vector<std::string> names;
  for (const GridAxis& axis : grid.axes)
    names.insert(names.end(), axis.names.begin(), axis.names.end());
  return names;
}

std::string range_value(const GridRange& range, std::uint64_t index) {
  const std::int64_t number = range.first + range.step * static_cast<std::int64_t>(index);
  const std::size_t length = std::size_t{range.decimals} + std::max(range.width, 1U);
  std::string digits = std::format("{:0{}}", number < 0 ? -number : number, length);
  if (range.decimals > 0) digits.insert(digits.size() - range.decimals, 1, '.');
  if (number < 0) digits.insert(0, 1, '-');
  return digits;
}

GridValues task_values(const Grid& grid, TaskId task) { return values_of_point(grid, task, true); }

std::uint64_t attached_row_of(const Grid& grid, TaskId task) {
  return task.value / (count_points(grid) / count_points(grid.axes.front()));
}

Result<GridValues> task_values(const Grid& grid, TaskId task, std::string_view attached_row) {
  const std::vector<std::string>& names = grid.axes.front().names;
  const std::vector<std::string_view> cells = split(attached_row, '\0');
  if (cells.size() != names.size()) return invalid_grid("the job's --grid-file data is damaged");
  GridValues values;
  for (std::size_t i = 0; i < names.size(); ++i)
    values.push_back({names[i], std::string(cells[i])});
  for (GridValue& value : values_of_point(grid, task, false)) values.push_back(std::move(value));
  return values;
}

std::string task_directory(const Grid& grid, TaskId task) {
  task = array_task_of(task);
  constexpr std::size_t max_directory_bytes = 120;
  const std::size_t width = std::to_string(count_points(grid) - 1).size();
  std::string directory = std::format("{:0{}}", task.value, width);
  for (const auto& [name, text] : values_of_point(grid, task, false)) {
    const std::string part = as_name_part(name) + "=" + as_name_part(text);
    if (directory.size() + 1 + part.size() > max_directory_bytes) break;
    directory.append("_").append(part);
  }
  return directory;
}

std::string format_values(const GridValues& values) {
  constexpr std::size_t max_value_bytes = 60;
  constexpr std::size_t max_line_bytes = 200;
  std::string line;
  for (const auto& [name, text] : values) {
    if (line.size() > max_line_bytes) return line + " ...";
    const std::size_t end = utf8_prefix(text, max_value_bytes).size();
    if (!line.empty()) line += ' ';
    line += printable(name + "=" +
                      shell_words({end < text.size() ? text.substr(0, end) + "..." : text}));
  }
  return line;
}

std::string grid_variable(std::string_view name) {
  if (name.empty()) return "GPL_TASK_FILE";
  std::string variable = "GPL_GRID_";
  for (const char c : name) {
    if (is_beyond_ascii(c))
      variable += hex_of_bytes({&c, 1});
    else
      variable += is_alphanumeric(c) ? c : '_';
  }
  for (char& c : variable)
    if (is_lower(c)) c = static_cast<char>(c - 'a' + 'A');
  return variable;
}

}  // namespace gpl
