#include "client/compare/run_columns.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "gpl/client/job_words.h"
#include "gpl/client/provenance.h"
#include "gpl/config/caller_variables.h"
#include "gpl/core/packed_environment.h"
#include "gpl/posix/clock.h"
#include "gpl/views/table_reader.h"

namespace gpl::client {
namespace {

using ColumnKind = ComparisonColumn::Kind;
using RunDetails = std::map<std::string, std::string>;

constexpr std::size_t max_comparison_cells = 10'000'000;
constexpr std::size_t max_package_columns = 8;
constexpr std::size_t shown_hash_digits = 10;

/// Splits a command at its options and NAME=VALUE arguments, so that each can be compared alone.
RunDetails split_arguments(const std::vector<std::string>& command) {
  const auto is_in_name = [](char c) {
    return is_alphanumeric(c) || c == '_' || c == '-' || c == '.' || c == '/' || c == '@';
  };
  std::map<std::string, std::vector<std::string>> groups;
  std::vector<std::string>* group = &groups["command"];
  for (const std::string& argument : command) {
    TextCursor cursor(argument);
    const bool has_dashes = !cursor.take_while([](char c) { return c == '-'; }).empty();
    // Hydra adds a key with +key=value, and its last value counts.
    if (!has_dashes) cursor.take_while([](char c) { return c == '+'; }, 2);
    const std::string name(cursor.take_while(is_in_name));
    const bool has_value = cursor.take('=');
    if (name.empty() || views::table_number(argument) ||
        !(has_value || (has_dashes && cursor.at_end()))) {
      group->push_back(argument);
      continue;
    }
    const auto [at, is_new] = groups.try_emplace("arg." + name);
    group = &at->second;
    if (!has_dashes) group->clear();
    if (!is_new && has_dashes)
      group->push_back(argument);
    else if (has_value)
      group->emplace_back(cursor.rest());
  }
  RunDetails details;
  for (const auto& [key, values] : groups)
    details[key] = values.empty()                             ? "yes"
                   : values.size() == 1 && !values[0].empty() ? values[0]
                                                              : shell_words(values);
  return details;
}

/// Numbers the distinct values of each hidden variable, so that a difference still shows.
using HiddenValues = std::map<std::string, std::map<std::string, std::size_t>>;

RunDetails details_of_job(const wire::JobSummary& job, bool with_inherited, HiddenValues& hidden) {
  const Provenance made = provenance_of(job).value_or(Provenance());
  RunDetails details{
      {"name", job.name},
      {"directory", made.directory},
      {"commit", made.commit.substr(0, shown_hash_digits) + (made.is_dirty ? "+edits" : "")},
      {"source", hex_of_bytes(job.description->tree).substr(0, shown_hash_digits)},
      {"environment", made.environment},
      {"packages", made.environment_digest.substr(0, shown_hash_digits)},
      {"python", made.python_version}};
  for (const auto& [name, version] : made.packages) details["package." + name] = version;
  const auto add_variable = [&](const std::string& name, const std::string& value, bool is_hidden) {
    std::string& text = details["env." + name] = value.empty() ? "''" : value;
    if (!is_hidden) return;
    auto& numbers = hidden[name];
    text = "(hidden " +
           std::to_string(numbers.try_emplace(value, numbers.size() + 1).first->second) + ")";
  };
  const JobSpec& spec = job.description->spec;
  if (const CallerState* caller = spec.caller->get(); caller != nullptr && with_inherited)
    for (const auto& [name, value] : unpack_environment(caller->variables).value_or({}))
      if (!config::describes_session(name, value))
        add_variable(name, value, config::is_credential(name, value));
  for (const auto& [name, value] : spec.env)
    if (const auto shown = made.variables.find(name); shown != made.variables.end())
      shown->second == "(hidden)" ? add_variable(name, value, true)
                                  : add_variable(name, shown->second, false);
  for (const DataOrigin& data : made.data)
    details["data." + (data.name.empty() ? data.source : data.name)] =
        data.content.empty() ? data.source : data.content.substr(0, shown_hash_digits);
  return details;
}

std::string format_run_seconds(const ComparedRun& run) {
  std::optional<Duration> time = run.row.run_time;
  if (!time && (run.job->tasks == 1 || is_single_gang(*run.job->description)) &&
      run.job->started_at && (run.row.outcome || run.row.is_running))
    time = elapsed_time(*run.job, posix::wall_clock());
  if (!time || time->count_ms < 0) return "";
  return std::to_string(time->count_ms / 1000) + "." +
         std::to_string(1000 + time->count_ms % 1000).substr(1);
}

class RunColumns {
 public:
  RunColumns(const std::vector<ComparedRun>& runs, const ComparisonOptions& options)
      : runs_(runs), options_(options) {}

  Result<std::vector<ComparisonColumn>> make() {
    for (std::size_t run = 0; run < runs_.size(); ++run) {
      for (const auto& [name, text] : runs_[run].values) set(ColumnKind::value, name, run, text);
      for (const wire::MetricValue& metric : runs_[run].row.metrics.values)
        set(ColumnKind::metric, metric.name, run, metric.text);
    }
    add_best_values();
    add_arguments();
    add_job_details();
    add_execution();
    if (is_too_large_)
      return Error{Code::invalid, "the table has more than 10 million cells. Compare fewer runs"};
    std::vector<ComparisonColumn> shown;
    for (const ComparisonColumn& column : columns_)
      if (is_shown(column)) shown.push_back(column);
    std::ranges::stable_sort(shown, {}, &ComparisonColumn::kind);
    std::set<std::string> names{"job", "task"};
    for (const ColumnKind kind : {ColumnKind::metric, ColumnKind::value, ColumnKind::detail})
      for (ComparisonColumn& column : shown) {
        if (column.kind != kind) continue;
        column.name = names.contains(column.key) ? qualified_name(column) : column.key;
        while (!names.insert(column.name).second) column.name += '_';
      }
    return shown;
  }

 private:
  void set(ColumnKind kind, const std::string& key, std::size_t run, const std::string& text) {
    if (text.empty() || is_too_large_) return;
    const auto [at, is_new] = positions_.try_emplace({kind, key}, columns_.size());
    if (is_new) columns_.push_back({kind, key, "", std::vector<std::string>(runs_.size())});
    columns_[at->second].cells[run] = text;
    is_too_large_ = columns_.size() * runs_.size() > max_comparison_cells;
  }

  bool is_requested(const ComparisonColumn& column) const {
    return options_.has_all_columns || options_.sort == column.key ||
           options_.sort == qualified_name(column);
  }

  bool is_shown(const ComparisonColumn& column) const {
    if (is_requested(column) || column.kind == ColumnKind::metric) return true;
    const bool differs =
        std::ranges::adjacent_find(column.cells, std::not_equal_to()) != column.cells.end();
    if (column.kind == ColumnKind::value) return differs || runs_.size() == 1;
    if (column.key == "outcome")
      return differs || runs_.size() == 1 || runs_.front().row.outcome != Outcome{Exited{0}};
    if (column.key == "time" || column.key == "diverged") return true;
    const auto is_same_value = [&](const ComparisonColumn& other) {
      return other.kind == ColumnKind::value && other.cells == column.cells;
    };
    return differs && std::ranges::none_of(columns_, is_same_value);
  }

  void add_best_values() {
    const std::string key = options_.sort.substr(options_.sort.starts_with("metric.") ? 7 : 0);
    if ((!key.ends_with(".min") && !key.ends_with(".max")) ||
        positions_.contains({ColumnKind::metric, key}))
      return;
    for (std::size_t run = 0; run < runs_.size(); ++run)
      for (const wire::MetricValue& metric : runs_[run].row.metrics.values)
        if (sorts_by_metric(key, metric.name))
          set(ColumnKind::metric, key, run, key.ends_with(".min") ? metric.min : metric.max);
  }

  /// If all runs have the same command, their values already show how their arguments differ.
  void add_arguments() {
    const auto differ = [](const ComparedRun& one, const ComparedRun& other) {
      return one.job != other.job &&
             one.job->description->spec.command != other.job->description->spec.command;
    };
    if (!options_.has_all_columns && options_.sort.find("arg.") == std::string::npos &&
        std::ranges::adjacent_find(runs_, differ) == runs_.end())
      return;
    for (std::size_t run = 0; run < runs_.size(); ++run) {
      const JobDescription& job = *runs_[run].job->description;
      std::vector<std::string> command = job.spec.command;
      if (grid_of(job) != nullptr)
        command = task_command(command, runs_[run].values).value_or(command);
      for (const auto& [key, text] : split_arguments(command))
        set(ColumnKind::detail, key, run, text);
    }
  }

  /// A job may have hundreds of packages and thousands of tasks, so jobs are compared first.
  void add_job_details() {
    std::map<const wire::JobSummary*, RunDetails> jobs;
    HiddenValues hidden;
    // Beside a job whose inherited variables are unknown, all of them would seem to differ.
    const bool with_inherited = std::ranges::all_of(runs_, [](const ComparedRun& run) {
      return run.job->description->spec.caller->has_value();
    });
    for (const ComparedRun& run : runs_)
      if (!jobs.contains(run.job.get()))
        jobs.emplace(run.job.get(), details_of_job(*run.job, with_inherited, hidden));
    std::map<std::string, std::pair<std::string, std::size_t>> first_values;  // and their counts
    for (const auto& [job, details] : jobs)
      for (const auto& [key, text] : details) {
        auto& [first, count] = first_values.try_emplace(key, text, 0).first->second;
        if (text == first) ++count;
      }
    const auto packages = std::ranges::count_if(first_values, [&](const auto& each) {
      return each.first.starts_with("package.") && each.second.second < jobs.size();
    });
    const bool names_packages = packages > 0 && std::cmp_less_equal(packages, max_package_columns);
    for (const auto& [key, first] : first_values) {
      const bool is_redundant = names_packages ? key == "packages" : key.starts_with("package.");
      if ((first.second == jobs.size() || is_redundant) && !is_requested({ColumnKind::detail, key}))
        continue;
      for (std::size_t run = 0; run < runs_.size(); ++run)
        set(ColumnKind::detail, key, run, jobs[runs_[run].job.get()][key]);
    }
  }

  void add_execution() {
    for (std::size_t run = 0; run < runs_.size(); ++run) {
      const AttemptSetup* setup = setup_of(*runs_[run].job, runs_[run].row.attempt.task);
      if (setup == nullptr) continue;
      set(ColumnKind::detail, "gpu", run, format_gpus(*setup));
      set(ColumnKind::detail, "driver", run, setup->driver);
      set(ColumnKind::detail, "worker_environment", run, setup->environment);
      set(ColumnKind::detail, "worker_frameworks", run, joined(setup->frameworks, ", "));
    }
    for (std::size_t run = 0; run < runs_.size(); ++run) {
      set(ColumnKind::detail, "diverged", run, runs_[run].diverged_metric);
      set(ColumnKind::detail, "outcome", run, format_run_state(runs_[run]));
      set(ColumnKind::detail, "time", run, format_run_seconds(runs_[run]));
    }
  }

  const std::vector<ComparedRun>& runs_;
  const ComparisonOptions& options_;
  std::vector<ComparisonColumn> columns_;
  std::map<std::pair<ColumnKind, std::string>, std::size_t> positions_;
  bool is_too_large_ = false;
};

}  // namespace

Result<std::vector<ComparisonColumn>> make_run_columns(const std::vector<ComparedRun>& runs,
                                                       const ComparisonOptions& options) {
  return RunColumns(runs, options).make();
}

bool sorts_by_metric(std::string_view sort, std::string_view metric) {
  if (sort.starts_with("metric.")) sort.remove_prefix(7);
  if (sort == metric) return true;
  if (metric.ends_with(last_suffix)) metric.remove_suffix(last_suffix.size());
  TextCursor cursor(sort);
  return cursor.take(metric) && (cursor.at_end() || has_word(".min .max", cursor.rest()));
}

std::string qualified_name(const ComparisonColumn& column) {
  return std::string(enumerator_name(column.kind)) + "." + column.key;
}

std::string format_run_state(const ComparedRun& run) {
  if (run.row.outcome) return outcome_in_short(*run.row.outcome);
  return run.row.is_running ? "running" : "waiting";
}

}  // namespace gpl::client
