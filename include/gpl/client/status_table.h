#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "gpl/client/text_table.h"
#include "gpl/core/time.h"
#include "gpl/wire/client_message.h"

/// What `gpl status` and `gpl peers` show to people. Pure but for the time zone.
namespace gpl::client {

/// What it is shown on.
struct Screen {
  Instant now;
  std::optional<std::size_t> width;        ///< in columns; nothing: no terminal, nothing is cut
  std::optional<std::size_t> height = {};  ///< lines that may be taken
  bool is_live = false;  ///< running jobs come first, then the queue, then ended jobs
  bool has_colour = false;
};

/// The cluster on one screen: a line for it, a table of its peers, one of its jobs.
/// `between`: lines in front of the jobs.
std::string cluster_text(const wire::ClusterStatus& status, const Screen& screen,
                         const std::string& between = "");

/// "Cluster 7f3a: 3 of 4 peers up, leader lab1. Tolerates the loss of 1 machine."
std::string cluster_line(const wire::ClusterStatus& status);
/// The same, wrapped to the screen, and coloured if a leader or a peer is missing.
std::string format_cluster_summary(const wire::ClusterStatus& status, const Screen& screen);
/// For a cluster without a leader whose only voter is gone: how this user can continue. Otherwise
/// "".
std::string lost_leader_advice(const wire::ClusterStatus& status);
/// `with_links`: with each peer's part in the consensus, where it is reached, and its labels.
std::string peers_text(const std::vector<wire::PeerSummary>& peers, const Screen& screen,
                       bool with_links = false, bool with_versions = false);
TextTable make_jobs_table(const std::vector<wire::JobSummary>& jobs, const Screen& screen);
/// "... and 12 more (gpl status --all --everyone)".
std::string format_more_jobs(std::uint64_t count);
/// "" when there is none. Of what stands in it only commands are cut.
std::string jobs_text(const std::vector<wire::JobSummary>& jobs, const Screen& screen);
/// The same with dates, directories, and the commands of named jobs. With `folds_calls`, many
/// successful Python calls in a row share one line.
std::string job_history_text(const std::vector<wire::JobSummary>& jobs, const Screen& screen,
                             bool folds_calls);

/// One job with all that is known of it: a line, then a line for each thing, indented.
std::string job_text(const wire::JobSummary& job, Instant now,
                     const wire::JobResources& resources = {}, const std::string& call_result = "",
                     const Explanation& wait = {});

/// Returns the estimated start as text, or "" if there is none.
std::string format_start(const wire::JobSummary& job, const Explanation& explanation, Instant now);

}  // namespace gpl::client
