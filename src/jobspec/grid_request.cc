#include "jobspec/grid_request.h"

#include <algorithm>
#include <utility>

#include "gpl/core/job_kind.h"
#include "gpl/core/text.h"
#include "jobspec/grid_axis.h"
#include "jobspec/grid_file.h"
#include "jobspec/grid_placeholders.h"

namespace gpl::jobspec {
namespace {

std::string encode_grid_rows(const GridAxis& table) {
  std::vector<std::string> rows(count_points(table));
  for (std::size_t i = 0; i < table.values.size(); ++i) {
    std::string& row = rows[i / table.names.size()];
    if (i % table.names.size() > 0) row += '\0';
    row += table.values[i];
  }
  return attempt::encode_lines({rows.begin(), rows.end()});
}

Result<Grid> read_grid_axes(const cli::ParsedOptions& options, JobRequest& request,
                            std::string& faulty) {
  Grid grid;
  if (options.has("grid-file")) {
    faulty = "grid-file";
    Result<GridAxis> table = read_grid_file(
        options.last(faulty), text_with_placeholders(request.job.spec, options), request.warnings);
    if (!table.ok()) return table.error();
    if (Status named = validate(Grid{{GridAxis{table.value().names, {}, {}, 1}}}); !named.ok())
      return Error{Code::invalid, "in the header, " + named.error().message};
    grid.axes.push_back(std::move(table).value());
  }
  for (const std::string& text : options.all("grid")) {
    faulty = "grid";
    Result<GridAxis> axis = parse_grid_axis(text);
    if (!axis.ok()) return axis.error();
    grid.axes.push_back(std::move(axis).value());
  }
  return grid;
}

/// All tasks share these options, so a placeholder in one would silently stay as it is.
Status refuse_shared_placeholder(const cli::ParsedOptions& options, const std::string& name,
                                 std::string& faulty) {
  for (const auto& [option, values] : options.values) {
    const auto uses_name = [&](const std::string& value) { return has_placeholder(value, name); };
    if (has_word("env grid resume-args", option) || std::ranges::none_of(values, uses_name))
      continue;
    faulty = option;
    return Error{
        Code::invalid,
        "{" + name + "} is replaced only in the command and in --env" +
            (option == "out" ? ". Write * instead: each task's files get their own directory"
             : option == "checkpoint" ? ". Use one fixed name: each task has its own copy of it"
                                      : "")};
  }
  return success();
}

}  // namespace

Status read_grid_tasks(const cli::ParsedOptions& options, JobRequest& request,
                       std::string& faulty) {
  faulty = "each-line";
  if (options.has(faulty)) return check_kind({JobTrait::grid, JobTrait::each_line});
  const Result<Grid> whole = read_grid_axes(options, request, faulty);
  if (!whole.ok()) return whole.error();
  Grid stored;
  for (const GridAxis& axis : whole.value().axes) {
    const bool is_attached = stored.axes.empty() && options.has("grid-file") &&
                             stored_bytes(whole.value()) > Grid::max_bytes;
    stored.axes.push_back(is_attached ? GridAxis{axis.names, {}, {}, count_points(axis)} : axis);
    if (is_attached) request.attachments[std::string(attempt::grid_path)] = encode_grid_rows(axis);
  }
  if (Status valid = validate(stored); !valid.ok()) return valid;
  if (Status safe = check_task_commands(request.job.spec.command, whole.value()); !safe.ok())
    return safe;
  for (const std::string& name : parameter_names(stored))
    if (Status fixed = refuse_shared_placeholder(options, name, faulty); !fixed.ok()) return fixed;
  warn_of_parameters(whole.value(), text_with_placeholders(request.job.spec, options),
                     request.warnings);

  faulty = "array";
  const TaskRange all{TaskId{0}, TaskId{count_points(stored) - 1}};
  Result<Array> array =
      options.has(faulty) ? parse_array(options.last(faulty), all) : Array{all, std::nullopt};
  if (!array.ok()) return array.error();
  if (array.value().tasks.last > all.last)
    return Error{Code::invalid,
                 "the grid's highest task number is " + std::to_string(all.last.value)};
  array.value().grid = Boxed(std::move(stored));
  request.job.shape = std::move(array).value();
  return success();
}

void drop_overridden_axes(cli::ParsedOptions& file, const cli::ParsedOptions& flags) {
  if (!file.has("grid")) return;
  for (const std::string& flag : flags.all("grid"))
    std::erase_if(file.values["grid"], [&](const std::string& axis) {
      return name_of_grid_axis(axis) == name_of_grid_axis(flag);
    });
}

}  // namespace gpl::jobspec
