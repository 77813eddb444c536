#include "gpl/jobspec/dry_run.h"

#include <algorithm>
#include <map>

#include "gpl/cli/output.h"
#include "gpl/client/caller_state.h"
#include "gpl/client/callers_python.h"
#include "gpl/client/job_grid.h"
#include "gpl/client/project_layout.h"
#include "gpl/client/text_table.h"
#include "gpl/core/job_paths.h"
#include "gpl/jobspec/project_defaults.h"
#include "gpl/views/grid_json.h"
#include "gpl/views/json.h"
#include "jobspec/job_options.h"

namespace gpl::jobspec {
namespace {

/// A file, or a folder with all in it.
struct SizeTree {
  std::uint64_t bytes = 0;
  std::uint64_t files = 0;
  std::map<std::string, SizeTree> below;  ///< the names of folders end with a slash
};

/// Returns one tree for each level. Level 0 is always present.
std::map<std::size_t, SizeTree> sizes_of(const std::vector<artifact::Entry>& entries) {
  std::map<std::size_t, SizeTree> roots{{0, {}}};
  for (const artifact::Entry& entry : entries) {
    if (entry.type == artifact::EntryType::directory) continue;
    auto [level, rest] = split_level(entry.path);
    for (SizeTree* at = &roots[level];;) {
      at->bytes += entry.size_bytes;
      ++at->files;
      if (rest.empty()) break;
      const std::size_t end = std::min(rest.find('/'), rest.size() - 1) + 1;
      at = &at->below[std::string(rest.substr(0, end))];
      rest.remove_prefix(end);
    }
  }
  return roots;
}

/// The largest first; what has less than a tenth of `all_bytes` is not opened.
void add_size_rows(const SizeTree& tree, const std::string& indent, const std::string& name,
                   std::uint64_t all_bytes, client::TextTable& table) {
  constexpr std::size_t most_shown = 10;
  if (!indent.empty() && tree.below.size() == 1)
    return add_size_rows(tree.below.begin()->second, indent, name + tree.below.begin()->first,
                         all_bytes, table);
  table.rows.push_back(
      {{format_file_size(tree.bytes), std::to_string(tree.files), indent + printable(name)}});
  if (tree.bytes < all_bytes / 10 || indent.size() >= 4) return;
  std::vector<const std::pair<const std::string, SizeTree>*> order;
  for (const auto& each : tree.below) order.push_back(&each);
  std::stable_sort(order.begin(), order.end(),
                   [](const auto* a, const auto* b) { return a->second.bytes > b->second.bytes; });
  SizeTree rest;
  for (std::size_t i = 0; i < order.size(); ++i) {
    if (i < most_shown) {
      add_size_rows(order[i]->second, indent + "  ", order[i]->first, all_bytes, table);
    } else {
      rest.bytes += order[i]->second.bytes;
      rest.files += order[i]->second.files;
    }
  }
  if (rest.files > 0)
    add_size_rows(rest, indent + "  ", "and " + std::to_string(order.size() - most_shown) + " more",
                  all_bytes, table);
}

const char* fate_of(const artifact::Ignored& left) {
  return left.kind == artifact::Ignored::Kind::hidden ? "absent" : "withheld";
}

std::string ignored_text(const std::vector<artifact::Ignored>& ignored) {
  constexpr std::size_t most_named = 4;
  std::map<std::pair<std::string, std::string>, std::vector<std::string>> by_rule;
  for (const artifact::Ignored& each : ignored)
    by_rule[{fate_of(each), each.rule}].push_back(relative_path(each.path) +
                                                  (each.is_folder ? "/" : ""));
  client::TextTable table{{"NOT SENT", "EXCLUDED BY", "PATHS"}, {}};
  for (auto& [rule, paths] : by_rule) {
    const std::size_t more = paths.size() - std::min(paths.size(), most_named);
    paths.resize(paths.size() - more);
    table.rows.push_back({{rule.first, printable(rule.second),
                           printable(joined(paths, ", ")) +
                               (more > 0 ? ", and " + std::to_string(more) + " more" : "")}});
  }
  return ignored.empty() ? "" : "\n" + client::to_text(table, std::nullopt);
}

std::string inputs_text(const std::vector<JobInput>& inputs) {
  client::TextTable table{{"FROM JOB", "PATH", "STAGED AS"}, {}};
  for (const JobInput& input : inputs)
    table.rows.push_back({{client::selector_of(input), printable(relative_path(input.path)),
                           printable(relative_path(input.name))}});
  return inputs.empty() ? "" : "\n" + client::to_text(table, std::nullopt);
}

std::string origins_text(const std::vector<OptionOrigin>& origins) {
  client::TextTable table{{"OPTION", "VALUE", "FROM"}, {}};
  for (const OptionOrigin& each : origins)
    table.rows.push_back({{each.option, printable(each.value), printable(each.origin)}});
  const auto is_flag = [](const OptionOrigin& each) { return each.origin == "command line"; };
  return std::ranges::all_of(origins, is_flag) ? "" : "\n" + client::to_text(table, std::nullopt);
}

std::string skipped_text(const std::vector<SkippedDefault>& skipped) {
  std::string text;
  for (const SkippedDefault& each : skipped)
    text += "The default " + each.key + " (" + printable(each.origin) + ") " +
            (each.reason.empty() ? "applies here, but is skipped by gpl " + in_words(each.commands)
                                 : "is skipped: " + each.reason) +
            ".\n";
  return text.empty() ? "" : "\n" + text;
}

Json skipped_json(const std::vector<SkippedDefault>& skipped) {
  Json list = Json::array();
  for (const SkippedDefault& each : skipped)
    if (!each.reason.empty())
      list.push_back({{"key", each.key}, {"origin", each.origin}, {"reason", each.reason}});
  return list;
}

Json origin_json(const OptionOrigin& each) {
  return {{"key", each.option}, {"value", each.value}, {"origin", each.origin}};
}

void prepare_for_display(std::vector<OptionOrigin>& origins) {
  for (OptionOrigin& each : origins) {
    // The value may be from --env-file.
    if (each.option == "env" && !each.is_default)
      each.value = each.value.substr(0, each.value.find('='));
    for (const JobOption& option : job_options)
      if (option.row.name == each.option && option.type == JobOption::Type::flag)
        each.value = "true";
    each.option = key_of(each.option);
  }
  std::ranges::stable_sort(origins, {}, &OptionOrigin::option);
}

/// The first tasks of a grid, in both forms of output.
struct PlannedTasks {
  std::string text = {};
  Json json = Json::array();
};

Result<PlannedTasks> plan_grid_tasks(const client::SubmissionRequest& request) {
  const JobDescription& job = request.job;
  PlannedTasks plan;
  const Grid* stored = grid_of(job);
  const auto lines = request.attachments.find(attempt::lines_path);
  if (stored == nullptr &&
      (*job.line_use == LineUse::argument || lines == request.attachments.end()))
    return plan;
  Grid grid = stored != nullptr ? *stored : Grid();
  if (const auto rows = request.attachments.find(attempt::grid_path);
      rows != request.attachments.end())
    if (Status loaded = client::decode_grid_rows(rows->second, grid); !loaded.ok())
      return loaded.error();
  client::TextTable table{{"TASK", "COMMAND"}, {}};
  for (const TaskId task :
       views::first_tasks(job.shape, {tasks_of(job.shape)}, views::max_listed_tasks)) {
    const GridValues values = task_values(grid, task);
    const Result<std::vector<std::string>> command =
        stored != nullptr
            ? task_command(job.spec.command, values)
            : attempt::line_command(job.spec.command, *job.line_use,
                                    attempt::line_at(lines->second, task.value).value_or(""));
    if (!command.ok()) return command.error();
    table.rows.push_back({{std::to_string(task.value), printable(shell_words(command.value()))}});
    plan.json.push_back(stored != nullptr ? views::grid_task_json(grid, task, values)
                                          : Json{{"task", task.value}});
    plan.json.back()["command"] = command.value();
  }
  plan.text = client::to_text(table, std::nullopt);
  if (const std::uint64_t more = count_tasks(job.shape) - table.rows.size(); more > 0)
    plan.text += "and " + counted(more, "more task") + ". Select them with --array FIRST-LAST\n";
  plan.text += '\n';
  return plan;
}

std::string travel_text(const JobDescription& job, artifact::Selection selection,
                        const std::vector<artifact::Entry>& python,
                        const std::vector<OptionOrigin>& origins,
                        const std::vector<SkippedDefault>& skipped, const PlannedTasks& tasks,
                        bool as_json) {
  const Boxed<JobPython>& own = job.requirement.python;
  const SizeTree packages = sizes_of(python).at(0);
  std::erase_if(selection.entries,
                [](const artifact::Entry& entry) { return entry.path == withheld_list; });
  if (as_json) {
    std::erase_if(selection.entries, [](const artifact::Entry& entry) {
      return entry.type == artifact::EntryType::directory;
    });
    return to_text(
        {{"schema", 1},
         {"files", list_of(selection.entries, views::file_json)},
         {"options", list_of(origins, origin_json)},
         {"skipped_defaults", skipped_json(skipped)},
         {"withheld", *job.spec.caller ? Json((*job.spec.caller)->withheld) : Json::array()},
         {"task_count", count_tasks(job.shape)},
         {"tasks", tasks.json},
         {"inputs", list_of(*job.spec.inputs,
                            [](const JobInput& input) {
                              return Json{{"job", input.job},
                                          {"path", relative_path(input.path)},
                                          {"name", relative_path(input.name)}};
                            })},
         {"left_out", list_of(selection.ignored,
                              [](const artifact::Ignored& each) {
                                return Json{{"path", relative_path(each.path)},
                                            {"rule", each.rule},
                                            {"fate", fate_of(each)}};
                              })},
         {"python", own ? Json{{"root", own->environment.root},
                               {"travels", own->travels},
                               {"files", packages.files},
                               {"size_bytes", packages.bytes}}
                        : Json(nullptr)}});
  }
  client::TextTable table{{"SIZE", "FILES", "STAGED"}, {}};
  for (const auto& [level, tree] : sizes_of(selection.entries))
    add_size_rows(tree, "", level == 0 ? job.spec.folder : relative_path(stored_path(level, "")),
                  tree.bytes, table);
  if (const LockedEnvironment* locked = job.requirement.locked->get())
    add_size_rows(
        {}, "", "Python from " + printable(relative_path(locked->file)) + " (built by the worker)",
        0, table);
  if (const ToolEnvironment* tools = job.requirement.tools->get())
    table.rows.push_back({{"", "", "Environment " + printable(tools->root) + " (uploaded too)"}});
  if (own)
    add_size_rows(packages, "",
                  "Python " + own->environment.name + (own->travels ? "" : " (no upload needed)"),
                  packages.bytes, table);
  const std::string withheld = client::format_withheld(job.spec);
  return tasks.text + client::to_text(table, std::nullopt) + inputs_text(*job.spec.inputs) +
         ignored_text(selection.ignored) +
         (withheld.empty() ? "" : "\nWithheld: " + withheld + "\n") + skipped_text(skipped) +
         origins_text(origins);
}

/// Includes the options that a cluster job gets from gpl.toml.
std::vector<OptionOrigin> origins_in_cluster(const JobRequest& request,
                                             const config::Configuration& configuration) {
  std::vector<OptionOrigin> origins;
  JobSpec forwarded;
  client::forward_variables(forwarded, configuration);
  for (const EnvironmentVariable& variable : forwarded.env)
    if (std::ranges::count(request.job.spec.env, variable.name, &EnvironmentVariable::name) == 0)
      origins.push_back({"env", variable.name, "gpl.toml"});
  if (!request.job.spec.calls && !request.options.has("notify") && !configuration.notify.empty())
    origins.push_back({"notify", configuration.notify, "gpl.toml"});
  origins.insert(origins.end(), request.origins.begin(), request.origins.end());
  return origins;
}

}  // namespace

Result<std::string> dry_run_text(client::Session& session, std::span<const cli::OptionRow> table,
                                 const JobRequest& asked, const Surroundings& around,
                                 const client::Voice& voice) {
  Result<client::SubmissionRequest> whole = submission_of(asked, around.folders, around.here);
  if (!whole.ok()) return whole.error();
  client::SubmissionRequest request = std::move(whole).value();
  client::forward_variables(request.job.spec, around.configuration);
  client::choose_python(request, false, voice);
  const bool as_json = asked.options.has("json");
  const std::vector<SkippedDefault> skipped = skipped_defaults(table, asked.origins);
  std::vector<OptionOrigin> origins = origins_in_cluster(asked, around.configuration);
  prepare_for_display(origins);
  const Result<PlannedTasks> tasks = plan_grid_tasks(request);
  if (!tasks.ok()) return tasks.error();
  const auto made = client::Submission::begin(session, std::move(request), voice);
  if (!made.ok()) return made.error();
  client::say_notes(made.value().selection().notes, voice);
  return travel_text(made.value().job(), made.value().selection(), made.value().python_entries(),
                     origins, skipped, tasks.value(), as_json);
}

}  // namespace gpl::jobspec
