#include "gpl/client/provenance_output.h"

#include <span>

#include "gpl/client/provenance.h"
#include "gpl/client/text_table.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

std::span<const SetupUse> setups_in(const wire::JobSummary& job) {
  if (!*job.record) return {};
  return (*job.record)->setups;
}

std::string with_remarks(const std::string& text, std::vector<std::string> remarks) {
  std::erase(remarks, "");
  return printable(remarks.empty() ? text : text + " (" + joined(remarks, ", ") + ")");
}

std::string format_job_environment(const Provenance& made) {
  std::vector<std::string> remarks;
  if (!made.python_version.empty()) remarks.push_back("Python " + made.python_version);
  for (const auto& [name, version] : made.packages)
    if (!made.has_all_packages || computes_on_devices(name))
      remarks.push_back(joined({name, version}, " "));
  if (made.has_all_packages) remarks.push_back(counted(made.packages.size(), "package"));
  return with_remarks(made.environment, std::move(remarks));
}

std::string format_data_origin(const DataOrigin& data) {
  constexpr std::size_t content_digits = 12;
  if (data.is_on_worker) return with_remarks(data.source, {"on the worker"});
  const std::string text = data.name + " from " + data.source;
  if (data.content.empty()) return printable(text);
  return with_remarks(text, {format_file_size(data.size_bytes),
                             "content " + data.content.substr(0, content_digits)});
}

std::string format_setup_use(const SetupUse& use, bool is_array) {
  std::uint64_t tasks = 0;
  for (const TaskRange& range : use.tasks) tasks += range.count();
  std::vector<std::string> remarks;
  if (!use.setup.driver.empty()) remarks.push_back("driver " + use.setup.driver);
  if (tasks == 0)
    remarks.emplace_back("an earlier attempt");
  else if (is_array)
    remarks.push_back(counted(tasks, "task"));
  return with_remarks(format_gpus(use.setup) + " on " + use.setup.worker, std::move(remarks));
}

Json data_origin_json(const DataOrigin& data) {
  return {{"name", or_null(data.name)},
          {"source", data.source},
          {"content", or_null(data.content)},
          {"bytes", data.content.empty() ? Json() : Json(data.size_bytes)},
          {"on_worker", data.is_on_worker}};
}

Json setup_use_json(const SetupUse& use) {
  const auto range_json = [](const TaskRange& tasks) {
    return Json::array({tasks.first.value, tasks.last.value});
  };
  return {{"peer", use.setup.worker},
          {"gpus", use.setup.gpus},
          {"driver", or_null(use.setup.driver)},
          {"environment", or_null(use.setup.environment)},
          {"frameworks", use.setup.frameworks},
          {"tasks", list_of(use.tasks, range_json)}};
}

}  // namespace

std::vector<std::pair<std::string, std::string>> format_provenance(const wire::JobSummary& job) {
  constexpr std::size_t max_variable_width = 200;
  const std::optional<Provenance> made = provenance_of(job);
  if (!made) return {};
  std::vector<std::pair<std::string, std::string>> lines = {
      {"commit", with_remarks(made->commit, {made->is_dirty ? "with uncommitted changes" : ""})}};
  if (!*job.description->requirement.image)
    lines.emplace_back("python", format_job_environment(*made));
  for (const DataOrigin& data : made->data) lines.emplace_back("data", format_data_origin(data));
  for (const auto& [name, value] : made->variables)
    lines.emplace_back("variable",
                       shortened(printable(joined({name, value}, "=")), max_variable_width));
  for (const SetupUse& use : setups_in(job))
    if (!use.setup.gpus.empty())
      lines.emplace_back("hardware", format_setup_use(use, job.tasks > 1));
  if (*job.record && (*job.record)->is_truncated)
    lines.emplace_back("hardware", "only the first tasks are counted");
  return lines;
}

Json provenance_json(const wire::JobSummary& job) {
  const std::optional<Provenance> made = provenance_of(job);
  if (!made) return nullptr;
  return {{"commit", or_null(made->commit)},
          {"dirty", made->commit.empty() ? Json() : Json(made->is_dirty)},
          {"environment", or_null(made->environment)},
          {"environment_digest", or_null(made->environment_digest)},
          {"python_version", or_null(made->python_version)},
          {"packages", made->packages},
          {"packages_complete", made->has_all_packages},
          {"data", list_of(made->data, data_origin_json)},
          {"variables", made->variables},
          {"machines", list_of(setups_in(job), setup_use_json)},
          {"machines_complete", *job.record && !(*job.record)->is_truncated}};
}

}  // namespace gpl::client
