#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/added.h"
#include "gpl/core/attempt.h"
#include "gpl/core/id.h"
#include "gpl/core/job.h"
#include "gpl/wire/keeper_message.h"

/// Submitting and controlling jobs.
namespace gpl::wire {

/// Answered with Submitted once the job is durable, or Refused. With `attached` what follows is as
/// if Follow{job, attached} had been asked by the same question.
struct SubmitJob {
  RequestId request;
  JobDescription job;
  std::vector<Secret> secrets;
  bool attached = false;
  bool again = false;  ///< it was asked before: what became of it is told, not what would now
  Added<std::string> packages = {};  ///< PackageRecord::list of its Python environment
  Added<bool> is_in_burst = {};      ///< it was sent with other calls, and may wait for them
};

/// Answered with Done (it is so, or was already), or Refused.
struct CancelJob {
  JobId job;
  std::optional<TaskRange> tasks;
  Added<bool> kills = {};  ///< as in command::Cancel
};
struct HoldJob {
  JobId job;
  Added<bool> locks = {};  ///< as in command::Hold
};
struct ReleaseJob {
  JobId job;
};
/// The same description and tree again, as a new job. Answered with Submitted.
struct RerunJob {
  RequestId request;
  JobId job;
  bool again = false;                 ///< as in SubmitJob
  std::vector<TaskRange> tasks = {};  ///< of an array: only these, by the same numbers; none: all
  /// Its dependencies on the jobs that are rerun together with it.
  Added<std::vector<Dependency>> after = {};
  Added<JobId> parent = {};  ///< as in JobDescription
  Added<bool> resumes = {};  ///< as in CheckpointWish
  /// Replaces the job's description, and must have no other trees. `tasks`, `after`, `parent` and
  /// `resumes` are then ignored.
  Added<Boxed<JobDescription>> description = {};
  Added<std::vector<Secret>> secrets = {};  ///< of `description`
  /// If set, `description` may also name trees that the client has uploaded. Its `tree` has only
  /// new files, to which the peer adds those of the original tree that are not under these paths.
  Added<Boxed<std::vector<std::string>>> replaced_paths = {};
  Added<std::string> packages = {};  ///< as in SubmitJob
  Added<Boxed<SubmittingShell>> shell =
      {};                                 ///< as in Requirement; it also applies with `description`
  Added<Boxed<CallerState>> caller = {};  ///< for a job that has none stored
};
/// To the process group of a task that runs.
struct SignalTask {
  JobId job;
  TaskId task;
  std::int32_t signal = 0;
  Added<SignalTarget> target = {};
};
/// For peers: be a second holder of a job that is being submitted, of its secrets and its tree.
/// What is missing of that is fetched from `home`. Answered with Done once it is all there, on
/// disk.
struct KeepCopy {
  RequestId request;
  PeerId home;
  std::vector<ContentId> trees;
  std::vector<Secret> secrets;
};
/// For peers: of a job that is to run on the asker. Answered with SecretsAre, or Refused.
struct AskSecrets {
  RequestId request;
  Added<bool> unseals = {};  ///< the response has one value instead: JobSpec::sealed, decrypted
  Added<bool> wants_variables = {};  ///< likewise, for JobSpec::variables_tree
};

/// Answered with Done, or Refused.
struct ModifyJob {
  JobId job;
  JobChange change;
  Added<bool> locks = {};  ///< as in command::Modify
};

/// A submit is not wanted any more. Answered with Done once it has made no job, or a cancelled one.
struct WithdrawJob {
  RequestId request;
};

/// What an ended job has made goes, on all peers that can be reached. Answered with Done.
struct ForgetJob {
  JobId job;
  bool everything = false;  ///< its output too, and the files that it was given
};

/// See command::Requeue. Answered with Done or Refused.
struct RequeueJob {
  JobId job;
  std::optional<TaskRange> tasks = {};
  bool holds = false;
};
struct Submitted {
  JobId job;
  Added<std::string> note = {};  ///< names the defaults that the job got from its quota
};
struct SecretsAre {
  std::vector<Secret> secrets;
};

}  // namespace gpl::wire
