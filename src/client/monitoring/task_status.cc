#include "gpl/client/task_status.h"

#include <algorithm>
#include <map>

#include "gpl/client/job_words.h"
#include "gpl/client/log_tail.h"
#include "gpl/client/text_table.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

constexpr std::uint64_t max_task_rows = 1000;

/// Takes what the peers send within two seconds.
void read_latest_lines(Session& session, const std::vector<ChosenJob>& chosen,
                       std::vector<TaskStatus>& tasks) {
  struct Stream {
    AttemptId attempt;
    Instant written_at;
    std::string text;
  };
  std::map<std::pair<JobId, TaskId>, std::array<Stream, 2>> tails;
  std::vector<Asked> requests;
  std::size_t open = chosen.size();
  for (const auto& [job, range] : chosen) {
    const auto receive = [&, id = job.id, place = requests.size()](wire::Answer&& response) {
      const auto* output = std::get_if<wire::Output>(&response);
      if (output == nullptr) {
        if (!std::holds_alternative<wire::TaskEnded>(response)) --open;
        return;
      }
      Stream& stream = tails[{id, output->at.task}][static_cast<std::size_t>(output->at.stream)];
      if (std::exchange(stream.attempt, output->at.attempt) != output->at.attempt) stream.text = "";
      stream.written_at = std::max(stream.written_at, output->written_at);
      stream.text += output->data;
      const std::uint32_t number = requests[place].number();
      session.say(number, wire::Taken{number, output->data.size()});
    };
    requests.push_back(session.ask(wire::Follow{job.id, range, {}, false, false, 1024}, receive));
  }
  const posix::Timer limit = session.loop().after(seconds(2), [&] { open = 0; });
  (void)session.run_until([&] { return open == 0; });
  for (Asked& request : requests) request.give_up();
  for (TaskStatus& task : tasks) {
    const auto& [out, err] = tails[{task.run.job->id, task.run.row.attempt.task}];
    const bool is_error_newer =
        std::tuple(!trimmed(err.text).empty(), err.attempt, err.written_at) >=
        std::tuple(!trimmed(out.text).empty(), out.attempt, out.written_at);
    const std::string_view text = trimmed((is_error_newer ? err : out).text);
    task.latest_line = plain_log_line(text.substr(text.find_last_of("\r\n") + 1));
  }
}

std::string task_state_words(const wire::TaskRow& row) {
  if (row.outcome) return outcome_in_short(*row.outcome);
  return row.is_running ? "running" : "waiting";
}

}  // namespace

Result<TaskStatuses> read_task_statuses(Session& session, const std::vector<ChosenJob>& chosen) {
  TaskStatuses statuses;
  std::vector<ChosenJob> shown;
  std::uint64_t room = max_task_rows;
  for (const auto& [job, selected] : chosen) {
    if (!job.description || !std::holds_alternative<Array>(job.description->shape)) continue;
    const JobShape& shape = job.description->shape;
    const TaskRange among = array_tasks_of(selected.value_or(tasks_of(shape)));
    std::optional<TaskId> last;
    for (const TaskRange& range : tasks_among(shape, among)) {
      const std::uint64_t count = std::min(room, range.count());
      if (count > 0) last = TaskId{range.first.value + count - 1};
      room -= count;
      statuses.omitted += range.count() - count;
    }
    if (last) shown.push_back({job, TaskRange{among.first, *last}});
  }
  if (shown.empty()) return statuses;
  std::optional<Result<std::vector<ComparedRun>>> runs;
  RunCollector collector(session, "", 0, [&](auto collected) { runs = std::move(collected); });
  collector.start(shown);
  if (Status waited = session.run_until([&] { return runs.has_value(); }); !waited.ok())
    return waited.error();
  if (!runs->ok()) return runs->error();
  for (ComparedRun& run : runs->value()) statuses.tasks.push_back({std::move(run)});
  read_latest_lines(session, shown, statuses.tasks);
  return statuses;
}

std::string task_status_text(const TaskStatuses& statuses, std::optional<std::size_t> width) {
  if (statuses.tasks.empty()) return "";
  TextTable table{{"TASK", "STATE", "MACHINE", "VALUES", "LATEST LINE"}, {}};
  for (const auto& [run, line] : statuses.tasks)
    table.rows.push_back(
        {{job_argument(run.job->id) + "." + format_task_id(run.row.attempt.task),
          task_state_words(run.row), run.row.machine.empty() ? "-" : printable(run.row.machine),
          run.values.empty() ? "-" : format_values(run.values), ""}});
  const std::size_t used = table_width(table) - table.header.back().size();
  const std::size_t room = width ? std::max(*width, used + 40) - used : 200;
  for (std::size_t i = 0; i < table.rows.size(); ++i)
    table.rows[i].cells.back() = shortened(statuses.tasks[i].latest_line, room);
  return "\n" + to_text(table, width) +
         (statuses.omitted == 0 ? ""
                                : counted(statuses.omitted, "more task") +
                                      ". Select tasks to see them, as in JOB.1000-1999\n");
}

Json task_status_json(const TaskStatuses& statuses, JobId job) {
  Json rows = Json::array();
  for (const auto& [run, line] : statuses.tasks)
    if (const wire::TaskRow& row = run.row; run.job->id == job)
      rows.push_back({{"task", row.attempt.task},
                      {"state", row.outcome ? "ended" : task_state_words(row)},
                      {"outcome", row.outcome ? views::outcome_json(*row.outcome) : Json(nullptr)},
                      {"machine", or_null(row.machine)},
                      {"latest_line", or_null(line)}});
  return rows;
}

}  // namespace gpl::client
