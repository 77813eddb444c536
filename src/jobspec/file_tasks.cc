#include "jobspec/file_tasks.h"

#include <algorithm>

#include "gpl/attempt/task_lines.h"
#include "gpl/cli/session.h"
#include "gpl/client/project_layout.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "jobspec/option_values.h"
#include "jobspec/task_outputs.h"

namespace gpl::jobspec {
namespace {

constexpr std::uint64_t max_file_tasks = 1'000'000;

Error too_many_file_tasks() {
  return {Code::invalid,
          "the limit is " + counted(max_file_tasks, "task") + ". Split the work into several jobs"};
}

Result<std::vector<std::string>> list_task_files(const cli::ParsedOptions& options,
                                                 JobDescription& job) {
  const std::string given = options.last("each-file");
  const std::string pattern = plain_path(client::job_path_of(given));
  const std::size_t levels = client::find_project_levels(cli::current_folder().value_or("/"));
  if ((!lies_in_a_folder(pattern) || split_level(pattern).level > levels) &&
      job.spec.staging == StagingMode::copy)
    return Error{
        Code::invalid,
        in_quotes(given) +
            " is not inside the project. Run gpl where the files are, or link to their directory"};
  Result<std::vector<std::string>> files = expand_glob(relative_path(pattern));
  if (!files.ok()) return files;
  if (files.value().empty()) return Error{Code::invalid, "no file matches " + in_quotes(given)};
  if (files.value().size() > max_file_tasks) return too_many_file_tasks();
  const TaskRange all{TaskId{0}, TaskId{files.value().size() - 1}};
  const Result<Array> array =
      options.has("array") ? parse_array(options.last("array"), all) : Array{all, std::nullopt};
  if (!array.ok()) return array.error();
  if (array.value().tasks.last > all.last)
    return Error{Code::invalid, "the highest task number is " + std::to_string(all.last.value)};
  job.shape = array.value();
  return files;
}

/// A chunk ends at a gap, because the command takes every number up to {last}.
Result<std::vector<std::string>> list_chunks(const cli::ParsedOptions& options,
                                             JobDescription& job) {
  const std::uint64_t size = number_in<std::uint64_t>(options.last("chunk")).value_or(0);
  if (size == 0 || size > last_task)
    return Error{Code::invalid,
                 "expected a number of 1 or more, not " + in_quotes(options.last("chunk"))};
  if (!options.has("array")) return Error{Code::invalid, "--chunk requires --array"};
  const Result<Array> numbers = parse_array(options.last("array"));
  if (!numbers.ok()) return numbers.error();
  std::vector<std::string> chunks;
  for (const TaskRange& range : tasks_among(numbers.value(), numbers.value().tasks))
    for (std::uint64_t first = range.first.value; first <= range.last.value; first += size) {
      if (chunks.size() == max_file_tasks) return too_many_file_tasks();
      chunks.push_back(std::to_string(first) + "-" +
                       std::to_string(std::min(first + size - 1, range.last.value)));
    }
  job.shape = Array{{TaskId{0}, TaskId{chunks.size() - 1}}, numbers.value().limit};
  return chunks;
}

Status check_placeholders(const cli::ParsedOptions& options, JobRequest& request,
                          const std::vector<std::string>& lines, std::string& faulty) {
  const JobDescription& job = request.job;
  GridAxis table;
  for (GridValue& value : attempt::line_values(*job.line_use, ""))
    table.names.push_back(std::move(value.name));
  for (const std::string& name : table.names)
    for (const char* option : {"checkpoint", "data", "stage", "worker-data", "output-dir"})
      if (has_placeholder(joined(options.all(option), " "), name)) {
        faulty = option;
        return Error{Code::invalid,
                     "{" + name + "} is replaced only in the command, --env and --out"};
      }
  if (*job.line_use == LineUse::chunk) return success();
  for (const std::string& line : lines)
    for (GridValue& value : attempt::line_values(*job.line_use, line))
      table.values.push_back(std::move(value.text));
  return check_task_commands(job.spec.command, Grid{{std::move(table)}});
}

}  // namespace

Status read_file_tasks(const cli::ParsedOptions& options, JobRequest& request,
                       std::string& faulty) {
  JobDescription& job = request.job;
  const bool has_files = options.has("each-file");
  faulty = has_files ? "each-file" : "chunk";
  for (const char* other : {"chunk", "each-line", "grid", "grid-file"})
    if (other != faulty && options.has(other))
      return Error{Code::invalid, "--" + faulty + " cannot be combined with --" + other};
  job.line_use = has_files ? LineUse::file : LineUse::chunk;
  job.has_lines = true;
  Result<std::vector<std::string>> listed =
      has_files ? list_task_files(options, job) : list_chunks(options, job);
  if (!listed.ok()) return listed.error();
  std::vector<std::string>& lines = listed.value();
  if (Status safe = check_placeholders(options, request, lines, faulty); !safe.ok()) return safe;
  if (lines.front().starts_with("../") &&
      std::ranges::any_of(job.spec.outputs, [](const std::string& pattern) {
        return has_placeholder(pattern, "") || has_placeholder(pattern, "dir");
      }))
    return Error{Code::invalid,
                 "for files above the current directory, --out takes only {name} and {stem}"};
  if (options.has("skip-existing")) faulty = "skip-existing";
  if (Status settled = settle_task_outputs(request, lines, options.has("skip-existing"));
      !settled.ok())
    return settled;
  request.attachments[std::string(attempt::lines_path)] =
      attempt::encode_lines({lines.begin(), lines.end()});
  return success();
}

}  // namespace gpl::jobspec
