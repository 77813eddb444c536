#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "gpl/core/attempt.h"
#include "gpl/core/explain.h"
#include "gpl/core/id.h"
#include "gpl/core/requirement.h"
#include "gpl/core/time.h"
#include "gpl/wire/client_message.h"

/// A job in words, for people. What comes from outside is made fit for a terminal.
namespace gpl::client {

/// "signal 9 (SIGKILL)".
std::string signal_words(int number);

/// The full outcome: "exited with code 3", "time limit reached", "lost: its keeper was killed".
std::string outcome_words(const Outcome& outcome);
/// The same in a word or two, for a table.
std::string outcome_in_short(const Outcome& outcome);

/// Returns "37/100 ended" for a job whose tasks are in progress, and otherwise "".
std::string format_ended_tasks(const wire::JobSummary& job);
/// "running", "running (37/100 ended)", "queued (#2)", "succeeded", "failed (3)".
std::string state_words(const wire::JobSummary& job);

/// The run time of a job that has started, and the waiting time of one that has not. Returns
/// nothing for a job that ended without a known start.
std::optional<Duration> elapsed_time(const wire::JobSummary& job, Instant now);

/// The submitter's name, or the client key if no name is known.
std::string format_user(const wire::JobSummary& job);

/// How far an array is: "score.sh  [=====>      ] 540/1000  3 failed  88/s  5s left  lab1, lab2".
std::string progress_words(const wire::JobSummary& job, Instant now);
/// "88/s, 5s left"; "" while that is not known.
std::string rate_words(const wire::JobSummary& job, Instant now);

/// What a job asks for: "2 cuda GPUs, 16.0 GiB each, 4 CPUs, torch >=2.1"; "" nothing.
std::string requirement_words(const Requirement& asked);

/// The headline, a table of the peers, the nearest miss. Lines end with \n.
std::string explanation_words(const Explanation& explanation,
                              std::optional<std::size_t> width = {});

/// "2 output files kept at least until 2026-12-07. Fetch with 'gpl get 12'".
std::string kept_words(const wire::JobSummary& job);

/// "5 attempts in a row failed on lab1 cuda:0, while the job succeeded elsewhere"; "" if none did.
std::string format_failing_places(const wire::JobSummary& job);

/// How many characters of "2026-12-07 14:03:59".
enum class Shown : std::size_t { date = 10, minute = 16, second = 19 };
/// In this machine's time zone.
std::string local_time(Instant at, Shown shown = Shown::minute);

/// The word by which other commands find a job of this command's queue: "3", or "L3" if the user
/// has named the private queue.
std::string job_argument(JobId job);
void set_names_private_queue(bool is_named);

/// The message after a client detaches from a running job.
std::string goes_on_words(JobId job);

/// A sentence for the user of a lost job that had this policy. May be empty.
std::string loss_advice(OnLoss policy);

}  // namespace gpl::client
