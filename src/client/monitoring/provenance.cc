#include "gpl/client/provenance.h"

#include <algorithm>
#include <filesystem>

#include "gpl/client/job_choice.h"
#include "gpl/config/caller_variables.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

/// conda and pip may each list a package, in different versions.
void add_package_line(std::string_view line, Provenance& to) {
  const std::size_t space = line.find(' ');
  if (space == std::string_view::npos) return;
  std::string& version = to.packages[std::string(line.substr(0, space))];
  version.append(version.empty() ? "" : ", ").append(line.substr(space + 1));
}

void read_job_environment(const Requirement& requirement, const RunRecord* record, Provenance& to) {
  if (*requirement.image) {
    to.environment = (*requirement.image)->reference;
  } else if (requirement.python) {
    const PythonEnvironment& own = requirement.python->environment;
    to.environment = own.root;
    to.environment_digest = hex_of_bytes(own.packages);
    to.python_version = own.python_version;
    if (record != nullptr)
      for (const std::string_view line : split(record->packages, '\n')) add_package_line(line, to);
    to.has_all_packages = !to.packages.empty();
    if (to.has_all_packages) return;
    for (const auto& [name, build] : own.frameworks) to.packages[name] = build.version;
  } else if (*requirement.locked) {
    to.environment = relative_path((*requirement.locked)->file);
    to.environment_digest = (*requirement.locked)->key;
  } else {
    to.environment = requirement.environment;
    if (record == nullptr || record->setups.empty()) return;
    // The workers' environments describe the whole job only if they agree.
    const AttemptSetup& first = record->setups.front().setup;
    for (const auto& [setup, tasks] : record->setups)
      if (setup.environment != first.environment || setup.frameworks != first.frameworks ||
          setup.python_version != first.python_version)
        return;
    if (to.environment.empty()) to.environment = first.environment;
    to.python_version = first.python_version;
    for (const std::string& line : first.frameworks) add_package_line(line, to);
  }
}

std::vector<DataOrigin> data_origins(const JobDescription& job) {
  std::vector<DataOrigin> origins;
  const std::vector<DataSet>& sets = job.requirement.data;
  // Submission notes each --data as SOURCE=./NAME.
  for (const std::string& text : job.spec.data) {
    const std::size_t equals = text.rfind("=./");
    if (equals == std::string::npos) continue;
    DataOrigin origin{text.substr(equals + 3), text.substr(0, equals)};
    if (std::ranges::count(*job.spec.inputs, origin.name, &JobInput::name) > 0) continue;
    const std::string path =
        (std::filesystem::path(job.spec.folder) / origin.source).lexically_normal();
    const auto set = std::ranges::find_if(sets, [&](const DataSet& each) {
      return each.kind == DataSet::Kind::data && (each.name == path || each.name == origin.source);
    });
    if (set != sets.end())
      origin = {origin.name, set->name, hex_of_bytes(set->tree), set->size_bytes};
    origins.push_back(std::move(origin));
  }
  for (const JobInput& input : *job.spec.inputs)
    if (!is_value_input(job.spec, input))
      origins.push_back({input.name, selector_of(input) + ":" + relative_path(input.path)});
  for (const WorkerData& data : worker_data_of(job.spec))
    origins.push_back({data.name, data.path, "", 0, true});
  for (DataOrigin& origin : origins) origin.name = relative_path(origin.name);
  return origins;
}

}  // namespace

std::optional<Provenance> provenance_of(const wire::JobSummary& job) {
  if (!job.description) return std::nullopt;
  const JobSpec& spec = job.description->spec;
  Provenance found;
  found.directory = spec.folder;
  for (const auto& [name, value] : spec.env) {
    if (name == "GPL_GIT_COMMIT")
      found.commit = value;
    else if (name == "GPL_GIT_DIRTY")
      found.is_dirty = value == "1";
    else if (!name.starts_with("SLURM_ARRAY_TASK_") && name != "GPL_CALLER" &&
             std::ranges::count(spec.secrets, name) == 0)
      found.variables[name] = !spec.variables_tree->empty()                       ? "(unavailable)"
                              : job.is_own && !config::is_credential(name, value) ? value
                                                                                  : "(hidden)";
  }
  read_job_environment(job.description->requirement, job.record->get(), found);
  found.data = data_origins(*job.description);
  return found;
}

const AttemptSetup* setup_of(const wire::JobSummary& job, TaskId task) {
  if (!*job.record) return nullptr;
  for (const SetupUse& use : (*job.record)->setups) {
    const auto range = std::ranges::lower_bound(use.tasks, task, {}, &TaskRange::last);
    if (range != use.tasks.end() && range->contains(task)) return &use.setup;
  }
  return nullptr;
}

std::string format_gpus(const AttemptSetup& setup) {
  std::map<std::string, int> counts;
  for (const std::string& model : setup.gpus) ++counts[model];
  std::vector<std::string> parts;
  parts.reserve(counts.size());
  for (const auto& [model, count] : counts)
    parts.push_back(count > 1 ? std::to_string(count) + " x " + model : model);
  return joined(parts, ", ");
}

}  // namespace gpl::client
