#pragma once

#include <optional>
#include <string>
#include <vector>

#include "commands.h"
#include "gpl/client/run_folders.h"

namespace gpl::cmd {

/// What is meant where files are: jobs of the cluster, and local runs.
struct JobsAndRuns {
  std::vector<client::ChosenJob> jobs;
  std::vector<client::KeptRun> runs;
  std::optional<client::RunFolders> folders;  ///< of the runs
};

inline Error no_source_error(const client::KeptRun& run) {
  return {Code::not_found, "the source of local run " + client::local_name(run.job) +
                               " was not stored. Only a worker stores sources: see 'gpl worker'"};
}

bool names_jobs_or_runs(const std::string& word);

/// "L3" is always a local run; without a cluster every word is, or else a job of the private queue.
/// Opens the call's session if it needs one.
Result<JobsAndRuns> choose_jobs_and_runs(Call& call, const std::vector<std::string>& words,
                                         client::JobScope scope = {});

}  // namespace gpl::cmd
