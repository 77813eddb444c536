#pragma once

#include <functional>
#include <string>

#include "gpl/client/job_output.h"
#include "gpl/client/run_report.h"
#include "gpl/client/session.h"
#include "gpl/client/submission.h"
#include "gpl/client/voice.h"
#include "gpl/core/id.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"

namespace gpl::client {

/// How this process stays with a job of a peer.
struct Attachment {
  JobSpec spec;
  OutputTargets targets;
  std::string target_folder;  ///< for results: the caller's current folder
  bool on_terminal = false;   ///< say at once what it waits for
  bool is_retried = false;    ///< a signal would end one try only
  OnLoss on_loss = OnLoss::wait;
  bool only_looks = false;      ///< it was submitted by another process: no signal here ends it
  std::optional<Array> array;   ///< if it is one
  bool shows_progress = false;  ///< of an array: how far it is
  /// A second attempt is there only where the first was lost: what it repeats is not shown again.
  bool hide_repetitions = false;
  Instant taken_at;                         ///< its files, from `target_folder`
  std::function<void(JobId)> on_submitted;  ///< may be empty
  bool follows_links = false;
  bool has_checkpoint = false;
  bool cancels_on_interrupt = false;          ///< instead of passing SIGINT and SIGTERM to the job
  bool ends_with_client = false;              ///< it cannot be detached, and SIGHUP cancels it
  bool is_own = true;                         ///< this user chose its --out patterns
  std::vector<std::string> typed_outputs;     ///< see SubmissionRequest
  bool is_submitted_directory = true;         ///< `target_folder` is where this user submitted it
  bool downloads_changes = false;             ///< all of them, since there is no --out
  std::vector<std::string> required_outputs;  ///< see JobSpec

  /// Else nobody follows what it writes: only its end is waited for.
  bool takes_output() const { return !shows_progress || !targets.task_folder.empty(); }
};

/// Whether standard input is a file, pipe or socket that is not known to be at its end.
bool may_have_input();

/// Submits the job and stays with it to its end: carries its output, input and signals, then its
/// results, and says what a person must know. An Error when it was never submitted, or the peer has
/// gone for good. This process may leave before the job ends: see `exit_status`. Requires that
/// SIGPIPE is ignored.
///
/// SIGINT and SIGTERM go to the job; while it waits they cancel it. A second SIGINT cancels it, and
/// leaves once it has ended, or after 15 s. What the cluster does not answer is insisted on. SIGHUP
/// and SIGQUIT leave, and the job goes on, unless it `ends_with_client`.
Result<RunReport> run_on_peer(Session& session, Submission& submission,
                              const Attachment& attachment, const Voice& voice);

/// The same for a job that was submitted before: all its output from the start.
Result<RunReport> attach_to(Session& session, JobId job, const Attachment& attachment,
                            const Voice& voice);

/// Downloads the job's changes to the caller's folder, reports that to the peer, and prints what
/// stayed there. Results::complete is false if something that was wanted is missing.
/// `staged`: the paths that the caller's tree had, ordered; nullptr: not known.
Results settle_files(Session& session, const RunReport& report, const Attachment& attachment,
                     const std::vector<std::string>* staged, const Voice& voice);

/// Returns " by NAME" if somebody other than its owner has cancelled the job.
std::string format_canceller(Session& session, JobId job);

}  // namespace gpl::client
