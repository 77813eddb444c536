#pragma once

#include <functional>

#include "gpl/client/submission.h"

/// The client's part of environments from a lock file.
namespace gpl::client {

/// Whether the job's own environment is for another platform, C library or Python than the peer's.
bool cannot_receive_python(const PeerAnswer& peer);
/// Whether the current directory has a lock file.
bool has_lock_file(const SubmissionRequest& request);

/// Turns `--environment uv.lock[:NAME,...]` or `pixi.lock[:NAME]` into Requirement::locked, without
/// reading the file. Returns false for any other environment.
bool take_lock_option(SubmissionRequest& request);

/// Reads the project, checks the job against it, and sets the key. Does nothing for a job without a
/// locked environment.
Status settle_lock(SubmissionRequest& request);

/// Fails if uv or pixi finds that the lock file does not match its manifest. Requires a locked
/// environment.
Status check_lock_is_current(const SubmissionRequest& request, const Voice& voice);

/// Whether the command is a `pixi run` of a program that would first update a Python environment.
bool would_pixi_update(const SubmissionRequest& request);

/// Says whether a machine could run a job with this requirement.
using AcceptsRequirement = std::function<bool(const Requirement&)>;

/// Under `uv run`, adds uv.lock to a job whose .venv lacks a required package. The job keeps .venv
/// for a worker that cannot build. Fails if neither has the packages that `uv run` would install.
Status add_lock_if_incomplete(SubmissionRequest& request, const AcceptsRequirement& accepts,
                              const Voice& voice);

/// Replaces the job's own environment, which no machine can run, with the lock file that describes
/// it. Does nothing if there is none, or if the job would still be refused.
Status switch_to_lock(SubmissionRequest& request, const AcceptsRequirement& accepts,
                      const Voice& voice);

}  // namespace gpl::client
