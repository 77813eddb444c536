#pragma once

#include <optional>

#include "gpl/client/job_choice.h"
#include "gpl/client/session.h"
#include "gpl/client/taken_files.h"

namespace gpl::client {

/// Returns the job whose files `--data JOB:PATH` stands for. That is JOB, unless PATH is its
/// checkpoint directory and it failed before saving. Then it is the job from which JOB took that
/// directory. Returns nothing if there is none and `consumer` can start without a checkpoint.
Result<std::optional<ChosenJob>> find_producer(Session& session, const JobDescription& consumer,
                                               const DataWish& wish, const Voice& voice);

/// Returns the condition on the producer for a consumer that has given none. Code::denied if it
/// has failed, unless the consumer takes the input as its checkpoint.
Result<After> input_condition(const JobDescription& consumer, const ChosenJob& producer,
                              const std::string& name);

/// Replaces the dependencies on job 0 with the jobs that SubmissionRequest::after_names selects.
Status resolve_dependencies(Session& session, std::vector<Dependency>& after,
                            const std::vector<std::string>& names);

}  // namespace gpl::client
