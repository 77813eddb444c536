#include "gpl/client/job_grid.h"

#include <algorithm>
#include <utility>

#include "gpl/attempt/attachments.h"
#include "gpl/client/fetch_attachment.h"
#include "gpl/client/job_choice.h"
#include "gpl/core/bytes.h"
#include "gpl/core/out_of_memory.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

Status decode_attached_rows(std::string_view bytes, Grid& grid) {
  constexpr std::size_t offset_bytes = attempt::line_offset_bytes;
  const Error damaged{Code::invalid, "the job's --grid-file data is damaged"};
  GridAxis& axis = grid.axes.front();
  if (bytes.size() / offset_bytes <= axis.attached_rows) return damaged;
  std::vector<std::string> values;
  values.reserve(std::min<std::uint64_t>(axis.attached_rows * axis.names.size(), bytes.size()));
  for (std::uint64_t row = 0; row < axis.attached_rows; ++row) {
    const std::uint64_t start = read_u64(bytes, row * offset_bytes);
    const std::uint64_t end = read_u64(bytes, (row + 1) * offset_bytes);
    if (start > end || end > bytes.size()) return damaged;
    const std::vector<std::string_view> cells = split(bytes.substr(start, end - start), '\0');
    if (cells.size() != axis.names.size()) return damaged;
    for (const std::string_view cell : cells) values.emplace_back(cell);
  }
  axis.values = std::move(values);
  return success();
}

}  // namespace

Status decode_grid_rows(std::string_view bytes, Grid& grid) {
  return unless_out_of_memory([&] { return decode_attached_rows(bytes, grid); });
}

Status load_grid_rows(Session& session, wire::JobSummary& job) {
  const Grid* grid = job.description ? grid_of(*job.description) : nullptr;
  if (grid == nullptr || !has_attached_rows(*grid) || !grid->axes.front().values.empty())
    return success();
  const Result<std::string> bytes = fetch_attachment(session, job.id, attempt::grid_path);
  if (!bytes.ok()) return bytes.error();
  return decode_grid_rows(bytes.value(), **std::get<Array>(job.description->shape).grid);
}

std::optional<Grid> find_grid(Session& session, JobId job) {
  auto listed = list_jobs(session, ask_about(job).queries, true);
  if (!listed.ok() || listed.value().empty()) return std::nullopt;
  const Grid* grid = grid_for_display(session, listed.value().front());
  return grid != nullptr ? std::optional(*grid) : std::nullopt;
}

const Grid* grid_for_display(Session& session, wire::JobSummary& job) {
  (void)load_grid_rows(session, job);  // without the rows, tasks are shown by their numbers
  return job.description ? grid_of(*job.description) : nullptr;
}

std::string task_label(const Grid* grid, TaskId task) {
  task = array_task_of(task);
  const std::string values = grid != nullptr ? format_values(task_values(*grid, task)) : "";
  return std::to_string(task.value) + (values.empty() ? "" : " ") + values;
}

}  // namespace gpl::client
