#include "files/jobs_and_runs.h"

#include <fnmatch.h>

#include <algorithm>

#include "gpl/client/private_queue.h"
#include "gpl/client/salvaged_runs.h"
#include "gpl/config/private_queue.h"
#include "gpl/core/job_selector.h"
#include "gpl/posix/clock.h"

namespace gpl::cmd {
namespace {

bool names_runs(const std::string& word) {
  return word.starts_with('L') && !client::is_job_name(word);
}

/// "L1-L3,L8" as "1-3,8".
Result<JobSelector> selector_of_any(std::string word) {
  if (names_runs(word)) std::erase(word, 'L');
  return parse_job_selector(word);
}

/// `runs` ascend.
Result<JobSelector> select_runs_by_name(const std::vector<client::KeptRun>& runs,
                                        const std::string& name, bool needs_unique_name,
                                        const client::Voice& voice) {
  const bool is_pattern = std::ranges::count(runs, name, &client::KeptRun::name) == 0;
  JobSelector selector;
  for (const client::KeptRun& run : runs)
    if (!run.name.empty() &&
        (is_pattern ? ::fnmatch(name.c_str(), run.name.c_str(), 0) == 0 : run.name == name))
      selector.ranges.push_back({run.job, run.job, std::nullopt});
  if (selector.ranges.empty())
    return Error{Code::invalid,
                 parse_job_selector(name).error().message + ", or a name that 'gpl history' lists"};
  if (is_pattern || selector.ranges.size() == 1) return selector;
  const std::string several = "several local runs are named " + in_quotes(name);
  if (needs_unique_name)
    return Error{Code::invalid, several + ". Select one by its ID from 'gpl history'"};
  selector.ranges = {selector.ranges.back()};
  voice.say(several + ". Using the newest, " + client::local_name(selector.ranges.back().first));
  return selector;
}

Result<std::vector<client::KeptRun>> choose_runs(const client::RunFolders& folders,
                                                 const std::vector<std::string>& words,
                                                 bool needs_unique_name,
                                                 const client::Voice& notes) {
  const client::Voice voice(false);
  Result<std::vector<client::KeptRun>> kept = folders.kept(&voice);
  if (!kept.ok()) return kept;
  std::vector<client::KeptRun>& runs = kept.value();
  for (client::KeptRun& run : folders.running()) runs.push_back(std::move(run));
  std::ranges::sort(runs, {}, &client::KeptRun::job);
  std::vector<JobSelector> selectors;
  for (const std::string& word : words) {
    Result<JobSelector> selector = client::is_job_name(word)
                                       ? select_runs_by_name(runs, word, needs_unique_name, notes)
                                       : selector_of_any(word);
    if (!selector.ok()) return selector.error();
    if (!client::is_job_name(word) || names_runs(word))
      if (word.find('.') != std::string::npos)
        notes.say("warning: a local run has no tasks, so " + word + " means all of its files");
    selectors.push_back(std::move(selector).value());
  }
  if (runs.empty()) return Error{Code::not_found, "no local run has output files"};
  const JobId newest = runs.back().job;
  for (const JobSelector& selector : selectors)
    if (std::ranges::none_of(runs,
                             [&](const auto& run) { return selector.takes(run.job, newest); }))
      return Error{Code::not_found,
                   "no such local run has output files. Run 'gpl history' to list those that do"};
  std::erase_if(runs, [&](const client::KeptRun& run) {
    return std::ranges::none_of(
        selectors, [&](const auto& selector) { return selector.takes(run.job, newest); });
  });
  return kept;
}

/// Local runs and the private queue take their numbers from one counter, so the higher is newer.
Status choose_from_both(Call& call, const config::Folders& folders, const std::string& word,
                        client::JobScope scope, JobsAndRuns& meant) {
  std::vector<client::KeptRun> runs;
  if (auto found = choose_runs(*meant.folders, {word}, scope.needs_unique_name,
                               client::Voice(!client::is_job_name(word) || call.voice.is_quiet()));
      found.ok())
    runs = std::move(found).value();
  else if (names_runs(word))
    return found.error();
  std::vector<client::ChosenJob> jobs;
  if (!names_runs(word) && (runs.empty() || !number_in<std::uint64_t>(word))) {
    if (!call.session) {
      auto session = client::open_private_queue(folders, false, call.voice);
      if (!session.ok()) return session.error();
      call.session = std::move(session).value();
      if (!call.session) return Error{Code::not_found, "the private queue was deleted"};
    }
    std::vector<Error> missing;
    scope.missing = &missing;
    scope.on_later_run = client::JobScope::OnLaterRun::ignore;
    auto found = client::choose_jobs(*call.session, {word}, scope);
    if (!found.ok() && (runs.empty() || !call.session->connected())) return found.error();
    if (missing.size() > runs.size()) return missing.back();
    if (found.ok()) jobs = std::move(found).value();
  }
  const bool means_newest = word == "last" || (client::is_job_name(word) &&
                                               word.find_first_of("*?[,") == std::string::npos);
  if (means_newest && !runs.empty() && !jobs.empty()) {
    if (scope.needs_unique_name && word != "last")
      return Error{Code::invalid, "a job and a local run are named " + in_quotes(word) +
                                      ". Select one by its number"};
    runs.back().job > jobs.back().job.id ? jobs.clear() : runs.clear();
  }
  // The later run may have left no files, or have delivered them all.
  if (means_newest && !jobs.empty())
    (void)client::check_later_run(*call.session, word, jobs.back().job.id, {});
  for (client::ChosenJob& job : jobs)
    if (std::ranges::none_of(meant.jobs, [&](const client::ChosenJob& each) {
          return each.job.id == job.job.id && each.tasks == job.tasks;
        }))
      meant.jobs.push_back(std::move(job));
  for (client::KeptRun& run : runs)
    if (std::ranges::count(meant.runs, run.job, &client::KeptRun::job) == 0)
      meant.runs.push_back(std::move(run));
  return success();
}

Result<JobsAndRuns> choose_with_private_queue(Call& call, const config::Folders& folders,
                                              const std::vector<std::string>& words,
                                              const client::JobScope& scope) {
  Result<client::RunFolders> here = client::RunFolders::open(folders.state);
  if (!here.ok()) return here.error();
  JobsAndRuns meant;
  meant.folders.emplace(std::move(here).value());
  for (const std::string& word : words)
    if (Status chosen = choose_from_both(call, folders, word, scope, meant); !chosen.ok())
      return chosen.error();
  std::ranges::stable_sort(meant.jobs, {}, [](const auto& each) { return each.job.id; });
  std::ranges::sort(meant.runs, {}, &client::KeptRun::job);
  return meant;
}

Result<JobsAndRuns> choose_as_typed(Call& call, const std::vector<std::string>& words,
                                    client::JobScope scope) {
  scope.everyone = call.options.has("everyone");
  for (const std::string& word : words)
    if (const Result<JobSelector> selector = selector_of_any(word);
        !selector.ok() && !client::is_job_name(word))
      return selector.error();
  const Result<config::Folders> folders = own_folders();
  if (!folders.ok()) return folders.error();
  if (!std::ranges::all_of(words, names_runs)) {
    auto session = client::find_cluster(cluster_choice(call.options), folders.value(), call.voice);
    if (!session.ok()) return session.error();
    call.session = std::move(session).value();
    if (call.session
            ? call.session->is_private_queue()
            : !call.options.has("local") && config::find_private_queue(folders.value().state))
      return choose_with_private_queue(call, folders.value(), words, scope);
  }
  std::vector<std::string> of_cluster;
  std::vector<std::string> local;
  for (const std::string& word : words)
    (call.session && !names_runs(word) ? of_cluster : local).push_back(word);
  JobsAndRuns meant;
  if (!of_cluster.empty()) {
    auto jobs = client::choose_jobs(*call.session, of_cluster, scope);
    if (!jobs.ok()) return jobs.error();
    meant.jobs = std::move(jobs).value();
  }
  if (local.empty()) return meant;
  Result<client::RunFolders> here = client::RunFolders::open(folders.value().state);
  auto runs = here.ok() ? choose_runs(here.value(), local, scope.needs_unique_name, call.voice)
                        : here.error();
  if (!runs.ok()) return runs.error();
  meant.runs = std::move(runs).value();
  meant.folders.emplace(std::move(here).value());
  return meant;
}

/// A machine that has left keeps the cluster's key, so 'last' is looked up there first. Returns the
/// run that `gpl leave` made of that job. If there is no such job, it returns the newest recent
/// one.
std::optional<client::SalvagedRun> find_salvaged_last(const Result<JobsAndRuns>& chosen) {
  const Result<config::Folders> folders = own_folders();
  if (!folders.ok() ||
      posix::exists_at(AT_FDCWD, folders.value().state + "/peer/identity").value_or(true))
    return std::nullopt;
  std::optional<client::SalvagedRun> found;
  for (const client::SalvagedRun& run : client::list_salvaged_runs(folders.value().state)) {
    const auto is_its_job = [&](const client::ChosenJob& each) {
      return each.job.id == run.job && each.job.submitted_at == run.submitted_at &&
             each.job.tasks == 1;
    };
    if (chosen.ok() ? std::ranges::any_of(chosen.value().jobs, is_its_job)
                    : chosen.error().code == Code::not_found &&
                          posix::wall_clock() < run.kept_at + HistoryLimits().age)
      found = run;
  }
  return found;
}

/// Without a cluster, a number means a local run, but the user may mean a job from before the
/// leave.
void report_salvaged_numbers(const std::vector<std::string>& words, bool has_chosen,
                             const client::Voice& voice) {
  const Result<config::Folders> folders = own_folders();
  if (!folders.ok()) return;
  for (const client::SalvagedRun& run : client::list_salvaged_runs(folders.value().state))
    if (std::ranges::count(words, std::to_string(run.job.value)) > 0 &&
        (!has_chosen || run.run != run.job))
      voice.complain(
          "the results of the former cluster's " + name_of_job(run.job) + " are in local run " +
          client::local_name(run.run) +
          (has_chosen ? ". The number alone now means " + client::local_name(run.job) : ""));
}

/// A run that left no files, or delivered them all, has no directory and is passed over.
void warn_of_later_run(const JobsAndRuns& chosen, const client::Voice& voice) {
  if (!chosen.jobs.empty() || chosen.runs.size() != 1) return;
  const Result<JobId> newest = chosen.folders->newest_named("last");
  if (newest.ok() && newest.value() <= chosen.runs.front().job) return;
  voice.complain("warning: 'last' means " + client::local_name(chosen.runs.front().job) +
                 (newest.ok() ? " here, because the later run " +
                                    client::local_name(newest.value()) + " kept no files"
                              : ", but there may be a later run: " + newest.error().message));
}

}  // namespace

bool names_jobs_or_runs(const std::string& word) { return selector_of_any(word).ok(); }

Result<JobsAndRuns> choose_jobs_and_runs(Call& call, const std::vector<std::string>& words,
                                         client::JobScope scope) {
  Result<JobsAndRuns> chosen = choose_as_typed(call, words, scope);
  if (!call.session) report_salvaged_numbers(words, chosen.ok(), call.voice);
  if (chosen.ok() && words == std::vector<std::string>{"last"})
    warn_of_later_run(chosen.value(), call.voice);
  // A command that needs a unique name deletes, so it gets no substitute.
  if (words.size() != 1 || words.front() != "last" || scope.needs_unique_name ||
      call.options.has("peers"))
    return chosen;
  const std::optional<client::SalvagedRun> run = find_salvaged_last(chosen);
  if (!run) return chosen;
  const std::string name = client::local_name(run->run);
  call.voice.complain(std::string(call.session ? "" : "no cluster is reachable, so ") +
                      "'last' means local run " + name + ", which 'gpl leave' kept of " +
                      printable(run->label));
  return choose_as_typed(call, {name}, scope);
}

}  // namespace gpl::cmd
