#include "gpl/client/job_choice.h"

#include <algorithm>
#include <csignal>
#include <map>
#include <set>
#include <span>

#include "client/session/job_names.h"
#include "gpl/core/job_selector.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

constexpr std::size_t at_a_time = 256;

using Which = wire::JobQuery::Which;

Error none_of(const std::string& word, const JobSelector& selector, const JobScope& scope) {
  if (selector.kind == JobSelector::Kind::numbers)
    return Error{Code::not_found, "there is no job " + word +
                                      (word.starts_with('L') ? " in this queue" : "") +
                                      ". List jobs with 'gpl status --all'"};
  return Error{Code::not_found,
               scope.everyone
                   ? "there are no matching jobs"
                   : "you have no matching jobs. Pass --everyone to include other users' jobs"};
}

bool has(const std::vector<wire::JobSummary>& jobs, JobId wanted) {
  return std::any_of(jobs.begin(), jobs.end(), [&](const auto& job) { return job.id == wanted; });
}

/// Several selectors may name tasks of one job: then each is a choice of its own.
std::vector<std::optional<TaskRange>> tasks_chosen(const JobSelector& selector, JobId job) {
  std::vector<std::optional<TaskRange>> chosen;
  for (const JobSelector::Range& range : selector.ranges) {
    if (job < range.first || range.last < job) continue;
    if (!range.tasks) return {std::nullopt};  // all of it is meant, too
    chosen.emplace_back(range.tasks);
  }
  return chosen.empty() ? std::vector{selector.tasks} : chosen;
}

/// For the words that are single job numbers, as a shell's expansion gives them.
void prefetch_listings(Session& session, std::span<const std::string> words,
                       const JobScope& scope) {
  std::vector<wire::Question> listings;
  for (const std::string& word : words)
    if (const auto number = number_in<std::uint64_t>(word))
      listings.emplace_back(
          wire::ListJobs{ask_about(JobId{*number}).queries, scope.details, {}, scope.records});
  session.prefetch(listings);
}

}  // namespace

bool is_job_name(const std::string& word) {
  return !parse_job_selector(word).ok() && word.find_first_not_of("0123456789,.-L") != word.npos;
}

bool names_private_jobs(const std::string& word) {
  return word.starts_with('L') && parse_job_selector(word).ok();
}

std::uint64_t count_to_run_again(const wire::JobSummary& job) {
  return job.failed + (job.status.reason == JobReason::max_failures ? job.cancelled : 0);
}

std::vector<TaskRange> failed_among(const std::vector<TaskRange>& failed,
                                    std::optional<TaskRange> tasks) {
  std::vector<TaskRange> common;
  for (const TaskRange& range : failed) {
    const TaskRange among = tasks.value_or(range);
    const TaskRange both{std::max(range.first, among.first), std::min(range.last, among.last)};
    if (both.first <= both.last) common.push_back(both);
  }
  return common;
}

bool has_failed(const wire::JobSummary& job) {
  if (job.tasks > 1 && job.cancelled == 0) return job.failed > 0;
  return job.failed > 0 && job.outcome != Outcome(Signalled{SIGINT, false}) &&
         job.outcome != Outcome(Exited{128 + SIGINT});
}

Status ask_each(Session& session, const std::vector<wire::Question>& questions,
                const std::function<void(std::size_t, const wire::Answer&)>& told) {
  for (std::size_t begin = 0; begin < questions.size(); begin += at_a_time) {
    const std::size_t end = std::min(begin + at_a_time, questions.size());
    std::size_t left = end - begin;
    std::vector<Asked> open;
    for (std::size_t place = begin; place < end; ++place)
      open.push_back(session.ask(questions[place], [&, place](wire::Answer&& answer) {
        --left;
        told(place, answer);
      }));
    if (Status waited = session.run_until([&] { return left == 0; }); !waited.ok()) return waited;
  }
  return success();
}

/// All whole jobs by one question, tasks of each job by one of their own.
Result<std::vector<EndedChoice>> wait_for(Session& session, const std::vector<ChosenJob>& jobs,
                                          std::optional<Duration> at_most) {
  std::vector<EndedChoice> ends;
  ends.reserve(jobs.size());
  for (const ChosenJob& job : jobs) ends.push_back({job, std::nullopt});
  std::optional<Error> refused;
  bool over = false;
  posix::Timer limit;
  if (at_most) limit = session.loop().after(*at_most, [&] { over = true; });
  // Those of a question that have not ended: there may be a hundred thousand.
  using Open = std::multimap<JobId, EndedChoice*>;
  std::vector<Open> open(1);
  for (EndedChoice& end : ends)
    (end.job.tasks ? open.emplace_back() : open.front()).emplace(end.job.job.id, &end);
  std::size_t left = ends.size();
  std::vector<Asked> questions;
  for (Open& some : open) {
    const auto rest = [&some]() -> wire::Question {
      wire::WaitFor asked;
      for (const auto& [job, end] : some) {
        asked.jobs.push_back(job);
        asked.tasks = end->job.tasks;
      }
      return asked;
    };
    const auto told = [&some, &left, &refused](wire::Answer&& answer) {
      if (const auto* no = std::get_if<wire::Refused>(&answer)) refused = refusal(*no);
      const auto* ended = std::get_if<wire::JobEnded>(&answer);
      if (ended == nullptr) return;
      if (!ended->warning->empty() && some.contains(ended->job))
        Voice(false).complain("warning: " + printable(*ended->warning));
      for (; auto one = some.extract(ended->job); --left) one.mapped()->outcome = ended->outcome;
    };
    if (!some.empty()) questions.push_back(session.ask(rest(), told, rest));
  }
  Status waited = session.run_until([&] { return over || refused || left == 0; });
  if (!waited.ok()) return std::move(waited).error();
  if (refused) return std::move(*refused);
  return ends;
}

std::vector<const EndedChoice*> failures_among(const std::vector<EndedChoice>& ends) {
  std::set<JobId> successful_sweeps;
  for (const EndedChoice& end : ends)
    if (end.outcome == Outcome{Exited{0}}) successful_sweeps.insert(sweep_of(end.job.job));
  std::vector<const EndedChoice*> failures;
  for (const EndedChoice& end : ends)
    if (end.outcome && gpl::exit_status(*end.outcome) != 0 &&
        !(is_pruned(*end.outcome) && successful_sweeps.contains(sweep_of(end.job.job))))
      failures.push_back(&end);
  return failures;
}

int exit_status(const std::vector<EndedChoice>& ends) {
  const std::vector<const EndedChoice*> failures = failures_among(ends);
  return failures.empty() ? 0 : gpl::exit_status(*failures.front()->outcome);
}

std::vector<wire::JobQuery> queries_of(const JobSelector& selector, const JobScope& scope) {
  switch (selector.kind) {
    case JobSelector::Kind::last:
      return {{Which::last, {}, {}, scope.everyone}};
    case JobSelector::Kind::all:
      return {{scope.active ? Which::active : Which::all, {}, {}, scope.everyone}};
    case JobSelector::Kind::numbers:
      break;
  }
  std::vector<wire::JobQuery> queries;
  for (const JobSelector::Range& range : selector.ranges)
    if (queries.empty() || queries.back().first != range.first || queries.back().last != range.last)
      queries.push_back({Which::range, range.first, range.last, true});
  return queries;
}

std::string selector_of(const std::vector<ChosenJob>& jobs) {
  const auto range = [](std::uint64_t first, std::uint64_t last) {
    return std::to_string(first) + (first == last ? "" : "-" + std::to_string(last));
  };
  std::string text;
  for (std::size_t i = 0; i < jobs.size(); ++i) {
    const std::uint64_t first = jobs[i].job.id.value;
    while (i + 1 < jobs.size() && !jobs[i].tasks && !jobs[i + 1].tasks &&
           jobs[i + 1].job.id.value == jobs[i].job.id.value + 1)
      ++i;
    text += (text.empty() ? "" : ",") + range(first, jobs[i].job.id.value);
    if (const auto& tasks = jobs[i].tasks)
      text += "." + (is_node_id(tasks->first) ? format_task_id(tasks->first)
                                              : range(tasks->first.value, tasks->last.value));
  }
  return text;
}

std::string selector_of(const JobInput& input) {
  std::vector<ChosenJob> producer(1);
  producer.front().job.id = input.job;
  producer.front().tasks = *input.tasks;
  return selector_of(producer);
}

wire::ListJobs ask_about(JobId job) { return {{{Which::range, job, job, true}}, false}; }

Result<std::vector<wire::JobSummary>> list_jobs(Session& session,
                                                std::vector<wire::JobQuery> queries, bool details,
                                                bool records) {
  std::map<JobId, wire::JobSummary> jobs;
  const auto some =
      queries.begin() + static_cast<std::ptrdiff_t>(std::min(queries.size(), at_a_time));
  std::optional<Error> refused;
  bool complete = false;
  const wire::ListJobs question{{queries.begin(), some}, details, {}, records};
  const Asked asked = session.ask(
      question,
      [&](wire::Answer&& answer) {
        if (auto* list = std::get_if<wire::JobList>(&answer)) {
          for (wire::JobSummary& job : list->jobs) jobs.insert_or_assign(job.id, std::move(job));
          complete = list->last;
        } else if (const auto* no = std::get_if<wire::Refused>(&answer)) {
          refused = refusal(*no);
        }
      },
      [&]() -> wire::Question {
        jobs.clear();
        return question;
      });
  Status waited = session.run_until([&] { return complete || refused; });
  if (!waited.ok()) return std::move(waited).error();
  if (refused) return std::move(*refused);
  if (some != queries.end()) {
    auto rest = list_jobs(session, {some, queries.end()}, details, records);
    if (!rest.ok()) return rest;
    for (const wire::JobSummary& job : rest.value()) jobs.emplace(job.id, job);
  }
  std::vector<wire::JobSummary> listed;
  listed.reserve(jobs.size());
  for (auto& [id, job] : jobs) listed.push_back(std::move(job));
  return listed;
}

Result<std::vector<ChosenJob>> choose_jobs(Session& session, const std::vector<std::string>& words,
                                           const JobScope& scope) {
  std::map<std::pair<JobId, std::optional<TaskRange>>, ChosenJob> chosen;
  std::vector<Error> missing;
  for (const std::string& word : words) {
    if (const auto at = static_cast<std::size_t>(&word - words.data()); at % at_a_time == 0)
      prefetch_listings(
          session, std::span(words).subspan(at, std::min(at_a_time, words.size() - at)), scope);
    Result<JobSelector> selector =
        is_job_name(word) ? selector_by_name(session, word, scope) : parse_job_selector(word);
    if (!selector.ok()) return std::move(selector).error();
    const bool names_tasks = word.find('.') != std::string::npos;
    // A cluster that was a private queue still has the jobs of that.
    const bool wants_former = names_private_jobs(word) && !session.is_private_queue();
    Result<std::vector<wire::JobSummary>> jobs =
        list_jobs(session, queries_of(selector.value(), scope),
                  scope.details || names_tasks || wants_former, scope.records);
    if (!jobs.ok()) return std::move(jobs).error();
    if (wants_former)
      std::erase_if(jobs.value(), [](const wire::JobSummary& job) {
        return !job.is_own || !job.description || !*job.description->requirement.shell;
      });
    const std::size_t missed = missing.size();
    // Of a range those that there are; one that was named by its number has to be there.
    for (const JobSelector::Range& range : selector.value().ranges)
      if (range.first == range.last && !has(jobs.value(), range.first))
        missing.push_back(none_of((wants_former ? "L" : "") + std::to_string(range.first.value),
                                  selector.value(), scope));
    const bool is_all = selector.value().kind == JobSelector::Kind::all;
    if (jobs.value().empty() && missing.size() == missed && !(is_all && scope.active)) {
      missing.push_back(none_of(word, selector.value(), scope));
      if (selector.value().kind != JobSelector::Kind::numbers)
        missing.back().message += other_route_hint(session, "");
    }
    if (missing.size() > missed && selector.value().kind == JobSelector::Kind::numbers &&
        session.is_private_queue())
      missing.back().message += other_route_hint(session, "");
    if (scope.missing == nullptr && !missing.empty()) return missing.front();
    for (wire::JobSummary& job : jobs.value()) {
      const auto ranges = tasks_chosen(selector.value(), job.id);
      // Thousands of copies of thousands would be too much, so only the first gets them all.
      const std::vector<TaskRange> failed = job.failed_tasks;
      for (std::optional<TaskRange> tasks : ranges) {
        if (tasks && job.description) {
          const std::vector<TaskRange> own = tasks_among(job.description->shape, *tasks);
          if (own.empty()) {
            missing.push_back({Code::not_found,
                               name_of_job(job.id) +
                                   (*job.service ? " has no such replica" : " has no such tasks")});
            continue;
          }
          tasks = {own.front().first, own.back().last};
        }
        if (ranges.size() > at_a_time &&
            chosen.lower_bound({job.id, std::nullopt}) !=
                chosen.lower_bound({JobId{job.id.value + 1}, std::nullopt}))
          job.failed_tasks = failed_among(failed, tasks);
        chosen.try_emplace({job.id, tasks}, ChosenJob{job, tasks});
      }
    }
    if (scope.missing == nullptr && !missing.empty()) return missing.front();
  }
  if (scope.missing != nullptr) *scope.missing = std::move(missing);
  std::vector<ChosenJob> listed;
  listed.reserve(chosen.size());
  for (auto& [key, job] : chosen) {
    const auto& [id, tasks] = key;
    if (!tasks || !chosen.contains({id, std::nullopt})) listed.push_back(std::move(job));
  }
  return listed;
}

Result<ChosenJob> choose_job(Session& session, const std::string& word, const JobScope& scope) {
  Result<std::vector<ChosenJob>> jobs = choose_jobs(session, {word}, scope);
  if (!jobs.ok()) return std::move(jobs).error();
  if (jobs.value().size() == 1) return std::move(jobs.value().front());
  return Error{Code::invalid, "'" + word + "' selects " + std::to_string(jobs.value().size()) +
                                  " jobs, but this command takes only one"};
}

}  // namespace gpl::client
