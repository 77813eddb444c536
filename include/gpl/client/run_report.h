#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gpl/artifact/delivery.h"
#include "gpl/artifact/entry.h"
#include "gpl/attempt/guard_runner.h"
#include "gpl/client/voice.h"
#include "gpl/core/attempt.h"
#include "gpl/core/id.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"

namespace gpl::client {

/// What became of the files that a command made.
struct Results {
  std::vector<artifact::Entry> brought;  ///< written to the caller's folder
  std::vector<artifact::Entry> kept;     ///< where it ran, for `gpl get`
  bool complete = true;                  ///< false: something asked for could not be brought back
  std::set<std::string> environments =
      {};                           ///< that the job built; they are stored, but not in `kept`
  bool needs_follow_links = false;  ///< to download some of `kept`
  std::vector<artifact::Withheld> withheld = {};  ///< they are also in `kept`
  int caught_signal = 0;                          ///< that ended the download
};

/// How a run went, by whomever it was run.
struct RunReport {
  JobId job;
  AttemptId attempt;               ///< the last one; 0: none ran
  std::string peer;                ///< where it ran; "": nowhere
  std::optional<Outcome> outcome;  ///< nothing: this process left before the end
  int exit_status = 0;
  bool interrupted = false;                ///< exit_status is of what was done here
  std::optional<std::int64_t> started_ms;  ///< since the epoch
  std::optional<std::int64_t> ended_ms;
  std::optional<attempt::FirstProcessEnded> usage;  ///< not known of another machine's
  bool made_nothing = false;  ///< as far as is known before its results are asked for
  Results results;
  std::optional<TaskId> failed_task;  ///< of an array: whose outcome it is
  bool lacks_output = false;          ///< of an array: some is with a peer that is out of reach

  bool failed_to_start() const {
    return outcome && std::holds_alternative<FailedToStart>(*outcome);
  }
};

/// Downloads the files that `selects` accepts, and prints which ones it could not. `bring` writes
/// files to the caller's folder, and sets `caught_signal` if it is interrupted. The functions and
/// the result get paths in the relative form.
Results bring_results(
    std::vector<artifact::Entry> made, const JobSpec& spec,
    const std::function<bool(const std::string&)>& selects,
    const std::function<Result<artifact::Delivered>(const std::vector<artifact::Entry>&)>& bring,
    const Voice& voice, const int& caught_signal);

/// Of files that stayed where they were made: "1 new and 2 changed files". `staged`: the paths that
/// the caller's tree had, in the stored form and ordered; nothing: not known.
std::string count_kept(const std::vector<artifact::Entry>& files,
                       const std::vector<std::string>* staged);

/// The first few by name: "model.pt 5.1 MB, log.csv 3 KB, and 7 more".
std::string name_some(const std::vector<artifact::Entry>& files);

/// What was changed here since the job's files were taken stays, and its result becomes
/// NAME.gpl-JOB.
artifact::Sparing sparing_of(JobId job, Instant taken_at);
/// The same for `--out`. `selector` names the job for `gpl get`. `target` is the download's.
artifact::Sparing sparing_for_out(JobId job, const std::string& selector, Instant taken_at,
                                  bool follows_links, std::vector<std::string> own_patterns,
                                  std::vector<std::string> typed_patterns,
                                  const std::string& target = ".");
/// Prints what a download has left out, and how to download it.
void report_withheld(const std::vector<artifact::Withheld>& files, const std::string& selector,
                     const Voice& voice, bool is_source = false,
                     bool is_submitted_directory = true);
/// Prints how to download the environments that the job has built.
void report_environments(const std::set<std::string>& roots, const std::string& selector,
                         const Voice& voice);
/// Prints the local files that a download has renamed: Delivered::moved_aside.
void report_moved_aside(const std::vector<std::string>& paths, const Voice& voice);
std::string spared_words(const std::string& path, const std::string& beside);
/// Both take a message for each file. If standard error is a terminal, one message replaces all but
/// the first few. A log gets them all.
std::vector<std::string> limit_failures(std::vector<std::string> messages);
std::vector<std::string> limit_conflicts(std::vector<std::string> messages);

}  // namespace gpl::client
