#include "client/session/job_names.h"

#include <fnmatch.h>

#include <algorithm>
#include <map>

#include "gpl/client/sweep.h"
#include "gpl/client/text_table.h"
#include "gpl/config/folders.h"
#include "gpl/config/job_numbers.h"
#include "gpl/config/private_queue.h"
#include "gpl/core/job_selector.h"
#include "gpl/core/service.h"
#include "gpl/core/text.h"
#include "gpl/probe/machine.h"

namespace gpl::client {
namespace {

/// A service's name belongs to the whole cluster. It means the newest version that is in use, or
/// for a change all versions that have not ended. Returns nothing if the name is not a service's,
/// or if the caller has an ordinary job of that name that has not ended.
Result<std::vector<ChosenJob>> service_by_name(Session& session, const std::string& name,
                                               const std::vector<wire::JobSummary>& own,
                                               const JobScope& scope) {
  std::vector<ChosenJob> versions;
  if (!validate_service_name(name).ok()) return versions;
  const wire::JobSummary* newest = nullptr;
  for (const wire::JobSummary& job : own) {
    if (job.name != name) continue;
    if (!*job.service && !job.ended_at) return versions;
    // An update that was rolled back has none of the logs and files that the name stands for.
    if (newest == nullptr || !*job.service || (*job.service)->replaces != newest->id) newest = &job;
  }
  auto active = list_jobs(session, {{wire::JobQuery::Which::active, {}, {}, true}}, false);
  if (!active.ok()) return active.error();
  // Another user's service must not hide the caller's own job.
  const bool wants_own = newest != nullptr && !*newest->service;
  for (wire::JobSummary& job : active.value())
    if (job.name == name && *job.service && (job.is_own || !wants_own))
      versions.push_back({std::move(job), std::nullopt});
  if (versions.empty() && newest != nullptr && !wants_own) versions.push_back({*newest, {}});
  if (versions.empty() || scope.active) return versions;
  while (versions.size() > 1 &&
         (*versions.back().job.service)->phase == wire::ServicePhase::stopping)
    versions.pop_back();
  return std::vector{versions.back()};
}

/// Reduces the jobs that share a name to one: the only one that has not ended, or else the newest.
Status keep_one_of_name(Session& session, std::vector<ChosenJob>& named, const JobScope& scope) {
  const auto has_ended = [](const ChosenJob& each) { return each.job.ended_at.has_value(); };
  if (!std::ranges::all_of(named, has_ended)) std::erase_if(named, has_ended);
  if (named.size() == 1) return success();
  const wire::JobSummary& newest = named.back().job;
  const auto close = list_jobs(session, ask_about(newest.id).queries, true);
  if (!close.ok()) return close.error();
  // Sessions always reuse their name.
  const bool is_session = std::ranges::any_of(close.value(), [](const wire::JobSummary& job) {
    return job.description && *job.description->spec.is_session;
  });
  const std::string several = "several jobs are named " + in_quotes(newest.name) + " (" +
                              shortened(selector_of(named), 200) + ")";
  if (!newest.ended_at || (scope.needs_unique_name && !is_session))
    return Error{Code::invalid, several + ". Select one by its number"};
  if (!is_session) session.voice().say(several + ". Using the newest, " + name_of_job(newest.id));
  named.erase(named.begin(), named.end() - 1);
  return success();
}

/// The same for the sweeps that share a name. Then selects the runs of the one that remains.
Status keep_one_sweep(Session& session, std::vector<ChosenJob>& named,
                      const std::vector<wire::JobSummary>& all, const JobScope& scope) {
  // A sweep is represented by its newest job, preferably one that has not ended.
  std::map<JobId, ChosenJob> sweeps;
  for (ChosenJob& each : std::exchange(named, {}))
    if (const auto [at, is_new] = sweeps.try_emplace(sweep_of(each.job), each);
        !is_new && (at->second.job.ended_at || !each.job.ended_at))
      at->second = std::move(each);
  for (auto& [first, newest] : sweeps) named.push_back(std::move(newest));
  std::ranges::sort(named, {}, [](const ChosenJob& each) { return each.job.id; });
  if (Status one = keep_one_of_name(session, named, scope); !one.ok()) return one;
  const std::vector<JobId> jobs = jobs_of_sweep(all, named.front().job);
  if (jobs.size() == 1) return success();
  named.clear();
  for (const wire::JobSummary& job : all)
    if (scope.has_earlier_runs && !job.ended_at && std::ranges::binary_search(jobs, job.id))
      named.push_back({job, std::nullopt});
  if (!named.empty()) return success();
  Result<std::vector<ChosenJob>> runs =
      newest_runs(session, std::span(jobs).last(scope.has_earlier_runs ? 1 : jobs.size()));
  if (!runs.ok()) return runs.error();
  named = std::move(runs).value();
  return success();
}

/// Returns nothing if no job has this name or matches it as a glob.
Result<std::vector<ChosenJob>> jobs_named(Session& session, const std::string& name,
                                          const std::vector<wire::JobSummary>& all,
                                          const JobScope& scope) {
  Result<std::vector<ChosenJob>> service = service_by_name(session, name, all, scope);
  if (!service.ok() || !service.value().empty()) return service;
  const bool is_pattern = std::ranges::count(all, name, &wire::JobSummary::name) == 0;
  std::vector<ChosenJob> named;
  for (const wire::JobSummary& job : all)
    if (!job.name.empty() &&
        (is_pattern ? ::fnmatch(name.c_str(), job.name.c_str(), 0) == 0 : job.name == name))
      named.push_back({job, std::nullopt});
  if (is_pattern || named.empty()) return named;
  const Status one = scope.whole_sweep ? keep_one_sweep(session, named, all, scope)
                                       : keep_one_of_name(session, named, scope);
  if (!one.ok()) return one.error();
  return named;
}

/// The same for NAME or NAME.TASKS. A job whose name ends like a task number comes first.
Result<std::vector<ChosenJob>> tasks_named(Session& session, const std::string& text,
                                           const std::vector<wire::JobSummary>& all,
                                           JobScope scope) {
  Result<std::vector<ChosenJob>> named = jobs_named(session, text, all, scope);
  const std::size_t dot = text.rfind('.');
  if (!named.ok() || !named.value().empty() || dot == std::string::npos) return named;
  const Result<JobSelector> suffix = parse_job_selector("last" + text.substr(dot));
  if (!suffix.ok()) return named;
  scope.active = false;       // a replica belongs to one version of its service
  scope.whole_sweep = false;  // and a task number to one job
  named = jobs_named(session, text.substr(0, dot), all, scope);
  if (named.ok())
    for (ChosenJob& each : named.value()) each.tasks = suffix.value().tasks;
  return named;
}

Error unknown_job_name(Session& session, const std::string& name) {
  return {Code::invalid,
          "no job is named " + in_quotes(name) +
              ". Give a job number (5), a list (1-3,8), a task (5.17), a "
              "job's name, 'last' or 'all'. Another user's job needs its number or --everyone" +
              other_route_hint(session, name)};
}

}  // namespace

std::string other_route_hint(Session& session, const std::string& name) {
  if (const std::string state = config::user_folders().value_or({}).state;
      session.is_private_queue() && config::has_jobs_to_import(state))
    return "\nsome jobs are not in the queue yet, because they are running or their import has "
           "failed. See " +
           config::find_private_queue(state).value_or(state) + "/peer.log";
  if (!session.ssh() && !session.proof()) return "";
  wire::JobFilter filter;
  filter.text = name;
  filter.limit = 100;
  if (name.empty()) filter.user = probe::current_user().name;
  wire::ListJobs request{{{wire::JobQuery::Which::all, {}, {}, true}}};
  *request.filter = filter;
  const Result<wire::JobList> list = session.ask_for<wire::JobList>(request);
  if (!list.ok()) return "";
  const wire::JobSummary* newest = nullptr;
  for (const wire::JobSummary& job : list.value().jobs)
    if (!job.is_own && (name.empty() || job.name == name)) newest = &job;
  if (newest == nullptr) return "";
  return "\n" + name_of_job(newest->id) + " was submitted as " +
         printable(newest->user->empty() ? newest->submitter_name : *newest->user) +
         ". If that is you, use its number: it came from another machine, or from an older gpl";
}

Result<JobSelector> selector_by_name(Session& session, const std::string& text,
                                     const JobScope& scope) {
  const auto all =
      list_jobs(session, {{wire::JobQuery::Which::all, {}, {}, scope.everyone}}, false);
  if (!all.ok()) return all.error();
  const auto whole = tasks_named(session, text, all.value(), scope);
  if (!whole.ok()) return whole.error();
  if (!whole.value().empty()) return parse_job_selector(selector_of(whole.value()));
  if (text.find(',') == std::string::npos) return unknown_job_name(session, text);
  std::vector<std::string> parts;
  for (const std::string_view each : split(text, ',')) {
    std::string& part = parts.emplace_back(each);
    if (!is_job_name(part)) continue;
    const auto named = tasks_named(session, part, all.value(), scope);
    if (!named.ok()) return named.error();
    if (named.value().empty()) return unknown_job_name(session, part);
    part = selector_of(named.value());
  }
  return parse_job_selector(joined(parts, ","));
}

}  // namespace gpl::client
