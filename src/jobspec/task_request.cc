#include "jobspec/task_request.h"

#include <utility>
#include <vector>

#include "gpl/cli/user_files.h"
#include "gpl/core/out_of_memory.h"
#include "gpl/core/text.h"
#include "gpl/core/user_text.h"
#include "gpl/jobspec/input_warnings.h"
#include "jobspec/file_tasks.h"
#include "jobspec/grid_request.h"
#include "jobspec/task_outputs.h"

namespace gpl::jobspec {
namespace {

constexpr std::size_t max_list_bytes = std::size_t{256} << 20U;

/// Blank lines become empty.
Status check_lines(const std::string& file, std::vector<std::string_view>& lines) {
  for (std::size_t i = 0; i < lines.size(); ++i) {
    if (is_blank_line(lines[i])) lines[i] = {};
    if (lines[i].size() > attempt::most_line_bytes || lines[i].find('\0') != std::string::npos)
      return Error{
          Code::invalid,
          "line " + std::to_string(i + 1) + " of " + file +
              " cannot be passed as an argument: it contains a NUL byte or is longer than " +
              std::to_string(attempt::most_line_bytes) + " bytes"};
  }
  if (lines.empty()) return Error{Code::invalid, file + " is empty, so there are no tasks to run"};
  return success();
}

/// Takes the tasks of blank lines out of the array. The others keep their numbers.
Status skip_blank_lines(const std::string& file, const std::vector<std::string_view>& lines,
                        Array& array, JobRequest& asked) {
  std::vector<TaskRange> kept;
  bool has_blank = false;
  for (const TaskRange& range : tasks_among(array, array.tasks)) {
    for (TaskId task = range.first; task <= range.last; ++task.value) {
      if (lines[task.value].empty())
        has_blank = true;
      else if (!kept.empty() && kept.back().last.value + 1 == task.value)
        kept.back().last = task;
      else
        kept.push_back({task, task});
    }
  }
  if (!has_blank) return success();
  if (kept.empty())
    return Error{Code::invalid,
                 "the lines of " + file + " are blank, so there are no tasks to run"};
  const bool fits = kept.size() <= Array::most_gaps + 1;
  if (fits) array = array_with(std::move(kept), array.limit);
  asked.job.spec.skips_empty_lines = !fits;
  return success();
}

Status read_line_tasks(const cli::ParsedOptions& options, JobRequest& asked, std::string& faulty) {
  faulty = "each-line";
  const std::string path = options.last("each-line");
  const std::string file = path == "-" ? "standard input" : path;
  const Result<std::string> text = cli::read_text_file(path, max_list_bytes);
  if (!text.ok() && text.error().code == Code::too_large)
    return Error{Code::too_large, text.error().message + ". Split it into several jobs"};
  if (!text.ok()) return text.error();
  if (Status few = check_line_count(file, text.value()); !few.ok()) return few;
  std::vector<std::string_view> lines = split_lines(text.value());
  if (Status usable = check_lines(file, lines); !usable.ok()) return usable;
  const TaskRange all{TaskId{0}, TaskId{lines.size() - 1}};
  if (options.has("array")) faulty = "array";
  Result<Array> array =
      options.has("array") ? parse_array(options.last("array"), all) : Array{all, std::nullopt};
  if (!array.ok()) return array.error();
  if (array.value().tasks.last > all.last)
    return Error{Code::invalid, file + " has " + std::to_string(all.count()) +
                                    " lines, so the highest task number is " +
                                    std::to_string(all.last.value)};
  if (Status some = skip_blank_lines(file, lines, array.value(), asked); !some.ok()) return some;
  asked.attachments[std::string(attempt::lines_path)] = attempt::encode_lines(lines);
  asked.job.has_lines = true;
  asked.job.shape = std::move(array).value();
  return success();
}

/// As in Slurm, the first step in the range counts.
void pass_array_step(std::string_view range, JobSpec& spec) {
  const std::size_t colon = range.find(':');
  if (colon == range.npos) return;
  const std::string_view step = TextCursor(range.substr(colon + 1)).take_while(is_digit);
  spec.env.insert(spec.env.begin(), {"SLURM_ARRAY_TASK_STEP", std::string(step)});
}

Status read_other_tasks(const cli::ParsedOptions& options, JobRequest& asked, std::string& faulty) {
  pass_array_step(options.last("array"), asked.job.spec);
  if (options.has("grid") || options.has("grid-file"))
    return read_grid_tasks(options, asked, faulty);
  if (options.has("each-line")) return read_line_tasks(options, asked, faulty);
  if (!options.has("array")) return success();
  faulty = "array";
  Result<Array> array = parse_array(options.last("array"));
  if (!array.ok()) return array.error();
  asked.job.shape = std::move(array).value();
  return success();
}

}  // namespace

Status read_tasks(const cli::ParsedOptions& options, JobRequest& asked, std::string& faulty) {
  const bool has_placeholders = options.has("each-file") || options.has("chunk");
  Status read = unless_out_of_memory([&] {
    return (has_placeholders ? read_file_tasks : read_other_tasks)(options, asked, faulty);
  });
  if (!read.ok()) return read;
  for (std::string& pattern : asked.job.spec.outputs)
    pattern = output_pattern(pattern, *asked.job.line_use);
  if (has_placeholders || !options.has("skip-existing")) return success();
  faulty = "skip-existing";
  if (grid_of(asked.job) == nullptr)
    return Error{Code::invalid, "--skip-existing requires --each-file, --chunk or a grid"};
  std::vector<std::string> no_lines;
  return settle_task_outputs(asked, no_lines, true);
}

}  // namespace gpl::jobspec
