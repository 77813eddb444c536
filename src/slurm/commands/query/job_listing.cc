#include "slurm/commands/query/job_listing.h"

#include <algorithm>
#include <cstdlib>
#include <set>
#include <utility>

#include "gpl/cli/output.h"
#include "gpl/core/one_of.h"
#include "gpl/core/text.h"
#include "gpl/probe/machine.h"
#include "gpl/slurm/syntax/host_list.h"
#include "slurm/commands/common.h"
#include "slurm/commands/query/invocation.h"

namespace gpl::slurm_commands {
namespace {

constexpr SlurmState slurm_states[] = {
    {"PENDING", "PD"},        {"RUNNING", "R"},    {"COMPLETING", "CG"},   {"COMPLETED", "CD"},
    {"FAILED", "F"},          {"CANCELLED", "CA"}, {"TIMEOUT", "TO"},      {"NODE_FAIL", "NF"},
    {"OUT_OF_MEMORY", "OOM"}, {"SUSPENDED", "S"},  {"CONFIGURING", "CF"},  {"PREEMPTED", "PR"},
    {"BOOT_FAIL", "BF"},      {"DEADLINE", "DL"},  {"REQUEUED", "RQ"},     {"REQUEUE_HOLD", "RH"},
    {"RESIZING", "RS"},       {"REVOKED", "RV"},   {"SPECIAL_EXIT", "SE"}, {"STOPPED", "ST"}};

std::string_view state_code_of(const wire::QueueTasks& status) {
  using Phase = wire::QueueTasks::Phase;
  if (!status.outcome)
    return status.phase == Phase::waiting ? "PD" : status.phase == Phase::running ? "R" : "CG";
  return std::visit(
      Overloaded{[](const Exited& end) { return end.code == 0 ? "CD" : "F"; },
                 [](const Signalled& end) {
                   const std::optional<LimitExceeded>& limit = *end.exceeded;
                   return limit && limit->resource == LimitExceeded::Resource::memory ? "OOM" : "F";
                 },
                 [](const TimedOut&) { return "TO"; }, [](const Cancelled&) { return "CA"; },
                 [](const FailedToStart&) { return "F"; }, [](const Lost&) { return "NF"; }},
      *status.outcome);
}

std::optional<std::uint64_t> number_variable(const char* name) {
  const char* value = std::getenv(name);
  return value != nullptr ? number_in<std::uint64_t>(value) : std::nullopt;
}

std::optional<JobReference> parse_job_reference(std::string_view text) {
  TextCursor in(text);
  const std::uint64_t number = number_in<std::uint64_t>(in.take_while(is_digit)).value_or(0);
  if (number == 0) return std::nullopt;
  JobReference reference{std::string(text), JobId{number}};
  if (in.at_end() || in.rest() == "_*") {
    // A task's own ID is never ambiguous, and needs no connection.
    const auto job = number_variable("GPL_JOB_ID");
    const auto task = number_variable("SLURM_ARRAY_TASK_ID");
    if (job && task && *job * raw_id_factor + *task == number)
      return JobReference{reference.text, JobId{*job}, {{TaskId{*task}, TaskId{*task}}}};
    return reference;
  }
  if (!in.take('_')) return std::nullopt;
  std::string_view tasks = in.rest();
  if (tasks.starts_with('[') && tasks.ends_with(']')) tasks = tasks.substr(1, tasks.size() - 2);
  const Result<Array> array = parse_array(tasks);
  if (!array.ok() || array.value().tasks.last.value > last_task) return std::nullopt;
  reference.tasks = tasks_among(array.value(), array.value().tasks);
  return reference;
}

/// Requires that no range of `ranges` starts after `range`.
void append_range(std::vector<TaskRange>& ranges, TaskRange range) {
  if (!ranges.empty() && range.first.value <= ranges.back().last.value + 1)
    ranges.back().last = std::max(ranges.back().last, range.last);
  else
    ranges.push_back(range);
}

/// Other gpl commands call a user without a name "uid 1234", which would fill two columns.
std::string without_uid_prefix(std::string_view user) {
  TextCursor in(user);
  in.take("uid ");
  return std::string(in.rest());
}

/// Returns the user of the enclosing job, unless the session has that identity already.
Result<std::optional<std::string>> represented_user(client::Session& session) {
  std::optional<std::string> user;
  const std::optional<JobId> id = enclosing_slurm_job();
  if (!id) return user;
  const auto page = send_request<wire::QueuePage>(
      session, wire::AskQueue{{*id}, {}, false, {*id, TaskId{last_task}}});
  if (!page.ok()) return page.error();
  for (const wire::QueueJob& job : page.value().jobs)
    if (!job.is_own) user = job.user;
  return user;
}

}  // namespace

Result<std::vector<JobReference>> parse_job_references(const std::vector<std::string>& arguments,
                                                       bool allows_steps) {
  std::vector<JobReference> references;
  for (const std::string& argument : arguments) {
    TextCursor in(trimmed(argument));
    do {
      const std::string_view text = in.take_while([in_brackets = false](char c) mutable {
        if (c == '[' || c == ']') in_brackets = c == '[';
        return in_brackets || (c != ',' && !is_whitespace(c));
      });
      std::optional<JobReference> reference = parse_job_reference(text);
      if (const std::size_t dot = text.find('.');
          allows_steps && dot != text.npos && parse_job_reference(text.substr(0, dot)) &&
          number_in<std::uint32_t>(text.substr(dot + 1)).has_value())
        reference = JobReference{std::string(text), JobId{0}};
      if (!reference) return Error{Code::invalid, std::string(text)};
      references.push_back(*std::move(reference));
      in.take_while([](char c) { return c == ',' || is_whitespace(c); });
    } while (!in.at_end());
  }
  return references;
}

const SlurmState* find_slurm_state(std::string_view text) {
  const auto is_same = [](char a, char b) { return to_lower(a) == to_lower(b); };
  for (const SlurmState& state : slurm_states)
    if (std::ranges::equal(text, state.code, is_same) ||
        std::ranges::equal(text, state.name, is_same))
      return &state;
  return nullptr;
}

Result<RowFilter> row_filter(const cli::ParsedOptions& options) {
  std::map<std::string_view, std::set<std::string, std::less<>>> wanted;
  for (const char* option : {"users", "names", "partitions", "accounts"}) {
    if (!options.has(option)) continue;
    const std::vector<std::string> items = list_option(options, option);
    wanted[option].insert(items.begin(), items.end());
    wanted[option].insert(options.last(option));  // a name may contain a comma
    wanted[option].erase("");
  }
  for (const std::string& user : list_option(options, "users"))
    if (const auto uid = number_in<uid_t>(user)) wanted["users"].insert(probe::user_name(*uid));
  // In a job, `whoami` names the account that runs it, but the script means its owner.
  if (options.has("users") &&
      wanted["users"].erase(probe::current_user().name) +
              wanted["users"].erase(std::to_string(probe::current_user().uid)) >
          0)
    wanted["users"].insert(login_name());
  if (options.has("me")) wanted["users"] = {login_name()};
  if (options.has("nodelist")) {
    const auto nodes = slurm::expand_host_list(options.last("nodelist"));
    if (!nodes.ok()) return nodes.error();
    wanted["nodelist"].insert(nodes.value().begin(), nodes.value().end());
  }
  return RowFilter([wanted = std::move(wanted)](const JobRow& row) {
    return std::ranges::all_of(wanted, [&](const auto& entry) {
      const auto has = [&](std::string_view value) { return entry.second.contains(value); };
      if (entry.first == "users") return has(row.job->user);
      if (entry.first == "names") return has(row.job->name);
      if (entry.first == "accounts") return has(row.job->account);
      if (entry.first == "nodelist") return std::ranges::any_of(row.status->peers, has);
      return std::ranges::any_of(split(row.job->partition, ','), has);
    });
  });
}

Result<JobListing> JobListing::fetch(std::vector<JobReference> references, wire::AskQueue request) {
  for (const JobReference& reference : references)
    if (std::getenv("GPL_CHILD_PEER") != nullptr &&
        number_variable("GPL_JOB_ID") == reference.job.value)
      return Error{Code::unsupported, "job " + reference.text + " is in no queue until it ends"};
  Result<std::unique_ptr<client::Session>> session = connect_to_cluster();
  if (!session.ok()) return session.error();
  std::set<JobId> ids;
  for (const JobReference& reference : references) {
    ids.insert(reference.job);
    if (reference.tasks.empty()) ids.insert(JobId{reference.job.value / raw_id_factor});
  }
  request.jobs.assign(ids.begin(), ids.end());
  JobListing listing;
  listing.session_ = std::move(session).value();
  listing.references_ = std::move(references);
  if (Status read = listing.read_pages(std::move(request)); !read.ok()) return read.error();
  if (Status resolved = listing.resolve_raw_ids(); !resolved.ok()) return resolved.error();
  return listing;
}

Status JobListing::read_pages(wire::AskQueue request) {
  const std::string login = login_name();
  const auto represented = represented_user(*session_);
  if (!represented.ok()) return represented.error();
  while (true) {
    Result<wire::QueuePage> page = send_request<wire::QueuePage>(*session_, request);
    if (!page.ok()) return page.error();
    now_ = page.value().now;
    for (wire::QueueJob& job : page.value().jobs) {
      if (request.details && !job.details) continue;  // it has just left the history
      if (represented.value()) job.is_own = job.user == represented.value();
      job.user = job.is_own ? login : without_uid_prefix(job.user);
      if (job.partition.empty()) job.partition = default_partition;
      if (jobs_.empty() || jobs_.back().id != job.id)
        jobs_.push_back(std::move(job));
      else
        std::ranges::move(job.tasks, std::back_inserter(jobs_.back().tasks));
    }
    if (!page.value().next) return success();
    request.from = *page.value().next;
  }
}

Status JobListing::resolve_raw_ids() {
  for (JobReference& reference : references_) {
    const wire::QueueJob* array = find(JobId{reference.job.value / raw_id_factor});
    if (!reference.tasks.empty() || array == nullptr || !array->is_array ||
        reference.text.ends_with('*'))
      continue;
    const TaskId task{reference.job.value % raw_id_factor};
    const JobReference as_task{reference.text, array->id, {{task, task}}};
    if (find(reference.job) == nullptr)
      reference = as_task;
    else if (!rows_of(as_task).empty())
      return Error{Code::invalid, "ambiguous job ID. Use " + reference.text +
                                      "_* for the job, or " + std::to_string(array->id.value) +
                                      "_" + std::to_string(task.value) + " for the task"};
  }
  return success();
}

const wire::QueueJob* JobListing::find(JobId id) const {
  const auto job = std::ranges::lower_bound(jobs_, id, {}, &wire::QueueJob::id);
  return job != jobs_.end() && job->id == id ? &*job : nullptr;
}

void JobListing::add_rows(const wire::QueueJob& job, const std::vector<TaskRange>& among,
                          std::vector<JobRow>& rows) const {
  std::map<std::string_view, JobRow> groups;
  const auto first = std::ranges::partition_point(job.tasks, [&](const wire::QueueTasks& status) {
    return !among.empty() && status.tasks.last < among.front().first;
  });
  for (auto at = first; at != job.tasks.end(); ++at) {
    const wire::QueueTasks& status = *at;
    if (!among.empty() && among.back().last < status.tasks.first) break;
    JobRow row{&job,
               &status,
               find_slurm_state(state_code_of(status)),
               {},
               false,
               !among.empty(),
               status.started_at,
               status.ended_at,
               now_};
    if (!job.is_array) {
      if (among.empty()) rows.push_back(std::move(row));
      continue;
    }
    if (among.empty()) row.tasks = {status.tasks};
    for (auto range = std::ranges::lower_bound(among, status.tasks.first, {}, &TaskRange::last);
         range != among.end() && range->first <= status.tasks.last; ++range)
      row.tasks.push_back(
          {std::max(range->first, status.tasks.first), std::min(range->last, status.tasks.last)});
    if (row.tasks.empty()) continue;
    if (!row.is_pending() && (row.state->code != "CA" || !status.peers.empty()))
      rows.push_back(std::move(row));
    else if (const auto [group, is_new] = groups.try_emplace(row.state->code, row); !is_new)
      for (const TaskRange& range : row.tasks) append_range(group->second.tasks, range);
  }
  for (auto& [code, row] : groups) {
    row.is_group = !row.is_subset || row.tasks.front().first != row.tasks.back().last;
    rows.push_back(std::move(row));
  }
}

std::vector<JobRow> JobListing::rows() const {
  std::set<JobId> whole;
  std::map<JobId, std::set<TaskRange>> parts;
  for (const JobReference& reference : references_) {
    if (reference.tasks.empty()) whole.insert(reference.job);
    parts[reference.job].insert(reference.tasks.begin(), reference.tasks.end());
  }
  std::vector<JobRow> all;
  for (const wire::QueueJob& job : jobs_) {
    std::vector<TaskRange> among;
    if (!references_.empty() && !whole.contains(job.id)) {
      if (!parts.contains(job.id)) continue;
      for (const TaskRange& range : parts.at(job.id)) append_range(among, range);
    }
    add_rows(job, among, all);
  }
  return all;
}

std::vector<JobRow> JobListing::rows_of(const JobReference& reference) const {
  std::vector<JobRow> found;
  if (const wire::QueueJob* job = find(reference.job)) add_rows(*job, reference.tasks, found);
  return found;
}

/// The times stay unknown for another user's task, and if its worker has no record any more.
Status JobListing::fetch_times(JobRow& task) {
  const TaskId id = task.tasks.front().first;
  if (timed_.job != task.job->id || !timed_.tasks.contains(id)) {
    timed_ = {task.job->id,
              {id, std::min(TaskId{id.value + wire::AskTasks::max_tasks - 1},
                            task.job->tasks.back().tasks.last)}};
    const Result<std::vector<wire::Answer>> responses = send_requests(*session_, {timed_});
    if (!responses.ok()) return responses.error();
    times_.clear();
    if (const auto* report = std::get_if<wire::TaskReport>(&responses.value().front()))
      for (const wire::TaskRow& row : report->rows) times_[row.attempt.task] = row;
  }
  const wire::TaskRow& row = times_[id];
  task.started_at = row.started_at;
  task.ended_at.reset();
  if (row.started_at && row.run_time) task.ended_at = *row.started_at + *row.run_time;
  return success();
}

Result<int> JobListing::print(std::string header, const std::vector<JobRow>& rows, bool needs_times,
                              const std::function<std::string(const JobRow&)>& format) {
  constexpr std::size_t flush_bytes = 65536;
  std::string text = std::move(header);
  for (const JobRow& row : rows) {
    if (row.is_group || row.tasks.empty()) {
      text += format(row);
      continue;
    }
    JobRow task = row;
    for (const TaskRange& range : row.tasks)
      for (TaskId id = range.first; id <= range.last; ++id.value) {
        task.tasks = {{id, id}};
        if (needs_times && row.has_ended() && !row.status->peers.empty() &&
            std::get_if<FailedToStart>(row.status->outcome.get()) == nullptr)
          if (Status fetched = fetch_times(task); !fetched.ok()) return fetched.error();
        text += format(task);
        if (text.size() < flush_bytes) continue;
        if (const int code = cli::print(std::exchange(text, {})); code != 0) return code;
      }
  }
  return cli::print(text);
}

}  // namespace gpl::slurm_commands
