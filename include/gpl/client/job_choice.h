#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gpl/client/session.h"
#include "gpl/core/attempt.h"
#include "gpl/core/id.h"
#include "gpl/core/job.h"
#include "gpl/core/job_selector.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/wire/client_message.h"

namespace gpl::client {

/// Asks all of these, many at a time, and tells the one answer to each by its place in `questions`:
/// in any order. An Error when the peer is gone for good.
Status ask_each(Session& session, const std::vector<wire::Question>& questions,
                const std::function<void(std::size_t, const wire::Answer&)>& told);

/// A job that a person means, or some of its tasks.
struct ChosenJob {
  wire::JobSummary job;
  std::optional<TaskRange> tasks;
};

/// It has no place yet.
inline bool is_waiting(const wire::JobSummary& job) {
  const JobState state = job.status.state;
  return state == JobState::queued || state == JobState::held || state == JobState::blocked;
}

/// A job that a person ended by Ctrl-C has not.
bool has_failed(const wire::JobSummary& job);
/// The parts of JobSummary::failed_tasks that are among `tasks`.
std::vector<TaskRange> failed_among(const std::vector<TaskRange>& failed,
                                    std::optional<TaskRange> tasks);
/// Its tasks that failed, and those that were cancelled for that.
std::uint64_t count_to_run_again(const wire::JobSummary& job);

/// Whether a word for jobs is taken for their --name, or a pattern of such.
bool is_job_name(const std::string& word);

/// Whether it selects jobs of the private queue, as "L3" and "L1-L4" do.
bool names_private_jobs(const std::string& word);

/// One selector for all of them, which ascend: "3-5,9,14.17".
std::string selector_of(const std::vector<ChosenJob>& jobs);
/// The selector of the job or tasks that produce an input.
std::string selector_of(const JobInput& input);

/// What was waited for, and how it has ended; nothing: not by then.
struct EndedChoice {
  ChosenJob job;
  std::optional<Outcome> outcome;
};
/// Waits until all of these have ended, or for so long.
Result<std::vector<EndedChoice>> wait_for(Session& session, const std::vector<ChosenJob>& jobs,
                                          std::optional<Duration> at_most);

/// A pruned task is no failure if another task of its sweep has succeeded.
std::vector<const EndedChoice*> failures_among(const std::vector<EndedChoice>& ends);
/// What `gpl wait` exits with: that of the first that failed, else 0.
int exit_status(const std::vector<EndedChoice>& ends);

struct JobScope {
  bool everyone = false;  ///< `last` and `all` are of everyone's jobs, not the caller's alone
  bool active = false;    ///< `all` is those that have not ended: that there is none is no error
  bool details = false;   ///< with the descriptions
  /// Takes what names no job, and the others are chosen; without it that is an error.
  std::vector<Error>* missing = nullptr;
  bool records = false;  ///< with `details`: also packages and GPUs, for provenance.h
  /// For destructive commands: a name that several ended jobs share does not mean the newest.
  bool needs_unique_name = false;
  /// A name means the newest run of each point of its sweep. See sweep.h.
  bool whole_sweep = false;
  bool has_earlier_runs = false;  ///< with `whole_sweep`: it means all of its unfinished jobs
};

/// The questions for a selector. A number names a job whosever it is.
std::vector<wire::JobQuery> queries_of(const JobSelector& selector, const JobScope& scope);

/// The question for one job alone, whosever it is, without its description.
wire::ListJobs ask_about(JobId job);

/// All jobs of some queries, by id, each once.
Result<std::vector<wire::JobSummary>> list_jobs(Session& session,
                                                std::vector<wire::JobQuery> queries, bool details,
                                                bool records = false);

/// What is meant by the words of a command line, one selector each ("5", "1-3,8", "5.17", "last",
/// "all", a name), by id. Code::invalid for what is no selector; Code::not_found when a selector
/// names no job, with the word. The caller judges who may do what: the peer refuses.
Result<std::vector<ChosenJob>> choose_jobs(Session& session, const std::vector<std::string>& words,
                                           const JobScope& scope);

/// The same for a command that takes one job: Code::invalid when there are more.
Result<ChosenJob> choose_job(Session& session, const std::string& word, const JobScope& scope);

}  // namespace gpl::client
