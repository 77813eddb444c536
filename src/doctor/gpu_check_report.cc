#include "gpl/doctor/gpu_check_report.h"

#include <algorithm>
#include <set>

#include "gpl/core/text.h"
#include "gpl/peer/device_health.h"
#include "gpl/posix/file.h"
#include "gpl/probe/machine.h"

namespace gpl::doctor {
namespace {

Finding finding_of_check(const GpuCheck& check, const GpuCheckResults& results) {
  Finding finding{Finding::Level::warn, check.cards.empty() ? "gpus" : joined(check.cards, ","),
                  ""};
  if (check.name != "job" || check.environment) finding.text = check.name;
  if (check.environment) finding.text += " in " + results.environments[*check.environment].name;
  if (!finding.text.empty()) finding.text += ": ";
  switch (check.status) {
    case GpuCheck::Status::passed:
      finding.level = Finding::Level::ok;
      break;
    case GpuCheck::Status::failed:
      finding.level = Finding::Level::fail;
      break;
    case GpuCheck::Status::skipped:
      finding.text += "skipped: ";
      break;
    case GpuCheck::Status::not_checked:
      finding.text += "not checked: ";
      break;
  }
  finding.text += check.summary + (check.detail.empty() ? "" : ": " + check.detail);
  return finding;
}

Finding count_tested_cards(const GpuCheckResults& results) {
  const std::size_t all = list_checked_cards(results.machine).size();
  std::set<std::string> tested;
  for (const GpuCheck& check : results.checks)
    if (check.status == GpuCheck::Status::passed ||
        (check.status == GpuCheck::Status::failed && check.name != "job"))
      tested.insert(check.cards.begin(), check.cards.end());
  if (!tested.empty())
    return {Finding::Level::ok, "gpus",
            "tested " + std::to_string(tested.size()) + " of " + counted(all, "GPU") +
                (results.has_worker ? " through the worker" : " with local runs")};
  std::string text = "no GPU could be tested";
  if (all == 0 && *results.machine.awaits_gpus)
    text += ": the worker is still waiting for the driver";
  else if (all == 0)
    text += results.has_worker ? ": the worker offers none" : ": none was found";
  return {Finding::Level::fail, "gpus", text};
}

Json reported_card(const Accelerator& device) {
  return {
      {"id", device.id},
      {"name", or_null(device.name)},
      {"uuid", or_null(device.uuid)},
      {"driver", or_null(device.driver)},
      {"memory_bytes", or_null(device.memory_bytes)},
      {"compute_capability", or_null(device.compute_capability)},
      {"architecture", or_null(*device.architecture)},
      {"slices", list_of(device.partitions, [](const Partition& each) { return each.profile; })}};
}

Json reported_environment(const PythonEnvironment& environment) {
  Json frameworks = Json::object();
  for (const auto& [name, build] : environment.frameworks)
    frameworks[name] = {
        {"version", build.version},
        {"backends", list_of(build.backends, [](AcceleratorKind kind) { return name_of(kind); })},
        {"backend_version", or_null(build.backend_version)}};
  return {{"python_version", or_null(environment.python_version)},
          {"frameworks", std::move(frameworks)}};
}

Status write_report_in(const std::string& directory, const char* name, const std::string& text) {
  const Result<posix::Fd> opened = posix::open_folder(directory);
  if (!opened.ok()) return opened.error();
  return posix::replace_file_at(opened.value().get(), name, text);
}

}  // namespace

std::vector<Finding> gpu_findings(const GpuCheckResults& results) {
  PeerOffer problems;
  problems.problems = results.machine.problems;
  std::vector<Finding> findings = peer::device_rows(problems);
  std::erase_if(findings, [](const Finding& row) { return row.level == Finding::Level::ok; });
  for (const GpuCheck& check : results.checks) findings.push_back(finding_of_check(check, results));
  std::ranges::stable_sort(findings, {}, &Finding::subject);
  if (results.environments.empty() && !results.machine.accelerators.empty())
    findings.push_back({Finding::Level::warn, "frameworks",
                        "none found, so nothing was computed. Name one with --environment"});
  findings.push_back(count_tested_cards(results));
  return findings;
}

Json gpu_report(const GpuCheckResults& results, const Redactor& redactor) {
  const auto of_check = [&](const GpuCheck& check) -> Json {
    return {{"name", check.name},
            {"cards", check.cards},
            {"environment", or_null(check.environment)},
            {"status", enumerator_name(check.status)},
            {"summary", check.summary},
            {"detail", or_null(redactor.redact(check.detail))}};
  };
  const auto of_problem = [&](const ProbeProblem& problem) {
    return redactor.redact(problem.message);
  };
  const HostFacts& host = results.machine.host;
  return {{"schema", 1},
          {"version", GPL_VERSION},
          {"fine",
           std::ranges::count(gpu_findings(results), Finding::Level::fail, &Finding::level) == 0},
          {"os", host.os},
          {"arch", host.arch},
          {"kernel", host.kernel},
          {"worker", results.has_worker},
          {"cards", list_of(results.machine.accelerators, reported_card)},
          {"problems", list_of(results.machine.problems, of_problem)},
          {"environments", list_of(results.environments, reported_environment)},
          {"checks", list_of(results.checks, of_check)}};
}

Result<std::string> save_gpu_report(const Json& report, const std::string& state_directory) {
  constexpr const char* name = "gpl-gpu-report.json";
  const std::string text = report.dump(2, ' ', false, Json::error_handler_t::replace) + "\n";
  std::string directory = probe::working_folder();
  Status written = write_report_in(directory, name, text);
  if (!written.ok() && posix::make_folders(state_directory, 0700).ok()) {
    directory = state_directory;
    written = write_report_in(directory, name, text);
  }
  if (!written.ok()) return written.error();
  return (directory == "/" ? "" : directory) + "/" + name;
}

}  // namespace gpl::doctor
