#pragma once

#include <cstdint>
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

/// How it ended, whole: "exited 3", "cancelled (killed by signal 9 (SIGKILL): it did not end within
/// 10 s of SIGTERM)", "time limit reached", "lost: its keeper died".
std::string outcome_words(const Outcome& outcome);
/// The same in a word or two, for a table.
std::string outcome_in_short(const Outcome& outcome);

/// "1st", "2nd", "11th".
std::string ordinal(std::uint64_t number);

/// "running", "running 37/100 (2 failed)", "queued (2nd)", "ended 3".
std::string state_words(const wire::JobSummary& job);

/// How far an array is: "score.sh  [=====>      ] 540/1000  3 failed  88/s  5s left  lab1, lab2".
std::string progress_words(const wire::JobSummary& job, Instant now);
/// "88/s, 5s left"; "" while that is not known.
std::string rate_words(const wire::JobSummary& job, Instant now);

/// What a job asks for: "2 cuda, 16.0 GiB each, 4 cpus, torch >=2.1"; "" nothing.
std::string requirement_words(const Requirement& asked);

/// The headline, a table of the peers, the nearest miss. Lines end with \n.
std::string explanation_words(const Explanation& explanation);

/// "2 files kept until 2026-12-07: gpl get 12"; "" none.
std::string kept_words(const wire::JobSummary& job);

/// How many characters of "2026-12-07 14:03:59".
enum class Shown : std::size_t { date = 10, minute = 16, second = 19 };
/// In this machine's time zone.
std::string local_time(Instant at, Shown shown = Shown::minute);

/// For who leaves it: "job 12 goes on: gpl attach 12, gpl cancel 12".
std::string goes_on_words(JobId job);

}  // namespace gpl::client
