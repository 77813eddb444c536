#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gpl/artifact/git_listing.h"
#include "gpl/artifact/manifest.h"
#include "gpl/artifact/selection.h"
#include "gpl/artifact/stat_cache.h"
#include "gpl/attempt/attachments.h"
#include "gpl/attempt/temp_folder.h"
#include "gpl/client/job_choice.h"
#include "gpl/client/progress_line.h"
#include "gpl/client/session.h"
#include "gpl/client/taken_files.h"
#include "gpl/client/upload_consent.h"
#include "gpl/client/voice.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"
#include "gpl/probe/python_env.h"
#include "gpl/wire/client_message.h"

namespace gpl::client {

/// By which a question that is asked twice makes one job.
Result<RequestId> draw_request_id();

/// Calls `upload` once the session is connected, and again while that fails with Code::busy.
Status upload_with_retries(Session& session, const std::function<Status()>& upload);

/// A job that is to be submitted to a peer.
struct SubmissionRequest {  // NOLINT(clang-analyzer-optin.performance.Padding): only one exists
  JobDescription job;       ///< but its tree; see `after_names`
  std::vector<wire::Secret> secrets;  ///< of job.spec.secrets
  std::vector<DataWish> data;
  attempt::Attachments attachments;
  std::string source;                             ///< the caller's current folder, absolute
  std::shared_ptr<artifact::GitListing> listing;  ///< of `begin_listing`, or none
  std::string cache_folder;                       ///< of the stat cache
  std::string
      git_folder;  ///< where artifact::GitCopy keeps what it has made; "": the job gets none
  std::optional<probe::LocalPython> python;  ///< of job.requirement.python
  std::optional<ToolEnvironment> tools;      ///< becomes job.requirement.tools if it is uploaded
  bool python_is_settled = false;  ///< job.requirement has all of it, from a job just before
  std::vector<DataWish> modules;   ///< Python modules and packages from outside `source`
  std::vector<std::string> locked_packages;  ///< the directories of a lock file's local packages
  std::optional<net::PeerAddress> forward;   ///< the local address of --forward
  /// The command line up to its --, without --environment. Empty if it cannot be repeated that way.
  std::vector<std::string> invocation;
  bool follows_links = false;              ///< when a call delivers its --out files
  std::vector<std::string> typed_outputs;  ///< the --out patterns that are not defaults
  /// For each dependency on job 0, in order: a name, a glob of names, or "last".
  std::vector<std::string> after_names;
  /// A rerun with the original files: only `data`, `attachments` and `python` are uploaded.
  bool skips_directory = false;
  UploadConsent consent;
  std::vector<std::string> unstaged;  ///< stored paths that no task needs
  /// Relative paths. No task gets them, but consumers of the whole directory do.
  std::vector<std::string> skipped_outputs;
  bool project_chose_task_files = false;
  // Set by PreparedCalls:
  std::optional<Instant> selected_at;  ///< when the files were read
  std::uint32_t connection = 0;        ///< on which they were uploaded; it keeps them stored
};

/// One submit: what is taken along is looked up once, the tree is brought to the peer as often as
/// it takes, and the request is the same one all along, so that the job is made once.
class Submission {
 public:
  /// Selects the files. Each `--data JOB:PATH` becomes an input and a dependency.
  /// Code::invalid for an invalid job.
  static Result<Submission> begin(Session& session, SubmissionRequest request, const Voice& voice);

  /// Sees to it that the peer has the tree, for as long as this connection lives. What has not
  /// changed since the last time (`cache_folder`) is neither read nor sent.
  Status bring_tree(Session& session, const Voice& voice);
  /// Finds out what its trees would be, and sends nothing.
  Status name_trees(const Voice& voice) { return take_trees(nullptr, voice); }
  const JobDescription& job() const { return request_.job; }
  const artifact::Selection& selection() const { return selection_; }
  /// None: it has no Python, or that need not travel.
  const std::vector<artifact::Entry>& python_entries() const { return python_files_; }
  /// Requires `bring_tree`.
  wire::SubmitJob question(bool attached) const;
  /// The paths that are taken along, ordered.
  const std::vector<std::string>& staged() const { return staged_; }

 private:
  explicit Submission(SubmissionRequest request) : request_(std::move(request)) {}
  Status withhold_files(Session& session);
  Status attach_long_command();
  Status make_temp_folder();
  Status take_python();
  Status take_editable_sources(const Voice& voice);
  struct Tree {
    ContentId id;
    artifact::Manifest manifest;
  };
  /// Code::busy when it is to be tried again: the connection was lost, or the peer lost content.
  Status take_trees(Session* session, const Voice& voice);
  Result<Tree> take_tree(Session* session, const std::string& root,
                         const std::vector<artifact::Entry>& entries,
                         std::vector<artifact::Note>& notes, const Voice& voice,
                         const std::string& cache_suffix = {}) const;
  void drop_tools(const Error& cause, const Voice& voice);
  Status take_directory(Session* session, std::vector<artifact::Note>& notes, const Voice& voice);
  Status name_parts(Session* session, const Tree& tree, const Voice& voice);

  SubmissionRequest request_;
  RequestId id_;
  artifact::Selection selection_;
  std::vector<artifact::Entry> python_files_;
  std::vector<artifact::Entry> tool_files_;
  std::vector<std::string> command_without_tools_;
  std::vector<std::string> task_paths_;  ///< of --each-file: stored and sorted
  std::vector<std::string> staged_;
  bool notes_told_ = false;
  std::optional<attempt::TempFolder> temp_;  ///< attachments
};

/// The job in which this process runs, by its variables; JobId{} if there is none.
JobId enclosing_job();

/// Shows how far a job's data sets are on their way from its peer to others.
class TransferWatch {
 public:
  /// The session outlives it.
  TransferWatch(Session& session, std::vector<DataSet> sets, const Voice& voice);
  bool sees_one() const { return line_.has_value(); }
  /// The job has begun.
  void stop();

 private:
  void ask();

  Session& session_;
  std::vector<DataSet> sets_;
  bool shows_;
  wire::Transfer shown_;
  std::optional<TransferLine> line_;
  posix::Timer due_;
  Asked asked_;
};

/// Tells once, after a few seconds, that the cluster does not take the job, and why: until it is
/// destroyed.
class NotTaken {
 public:
  /// They outlive it. Without `transfers` it is of any change to the queue, and tells only that
  /// there is no leader.
  NotTaken(Session& session, const TransferWatch* transfers, const Voice& voice);

 private:
  void ask();

  Session& session_;
  const TransferWatch* transfers_;
  const Voice& voice_;
  posix::Timer due_;
  Asked asked_;
};

/// Says what a job waits for in the queue, until it is destroyed.
class QueueWatch {
 public:
  /// `eagerly`: after a second, and again when it is something else; else once, after ten. Session
  /// and voice outlive it.
  QueueWatch(Session& session, JobId job, bool eagerly, const Voice& voice);

 private:
  void look();
  void explain(std::string why);
  void say(const std::string& words);

  Session& session_;
  JobId job_;
  bool eagerly_;
  const Voice& voice_;
  std::string said_;
  posix::Timer due_;
  Asked asked_;
};

/// Submits, and returns once the job is durable. SIGINT or SIGTERM before that takes it back, and
/// ends the process.
Result<JobId> submit_detached(Session& session, Submission& submission, const Voice& voice);

}  // namespace gpl::client
