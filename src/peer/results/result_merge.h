#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/core/id.h"
#include "gpl/wire/client_message.h"

/// Combines what several peers list of a job's files, and compares it with what the replicated
/// state says must exist. Pure functions.
namespace gpl::peer {

/// The response of each peer.
using ResultListings = std::map<PeerId, wire::Results>;

struct ResultQuery {
  const ClusterState& state;
  const JobRecord& job;
  std::optional<TaskRange> tasks;
  bool accepts_running = false;  ///< otherwise the caller knows that every task has ended
  std::function<std::string(PeerId)> name_of;
  /// The tasks that had ended when the listings were requested, if others may have ended since.
  std::optional<std::vector<TaskRange>> ended_before = {};
  /// The files are another job's input, so a rerun of only the missing tasks would not help.
  bool is_for_input = false;
  bool with_earlier = false;  ///< see AskResults
};

struct ResultSources {
  std::set<PeerId> required;  ///< without their response, files may be missing
  std::set<PeerId> optional;  ///< have second copies, checkpoints, or files of earlier attempts
};

/// Returns the peers to ask, which may have left the cluster. For a job without rows,
/// the state does not say where its files are, and every member is optional.
ResultSources find_result_sources(const ResultQuery& query);

struct MergedResults {
  /// One entry for each task and path, in that order: that of the latest attempt.
  wire::Results results;
  /// The peer that listed each file, for wire::FetchFile. Absent if the file is unavailable.
  std::vector<std::optional<PeerId>> listed_by;
  /// The staged paths that tasks have deleted, and that were not staged for them again.
  std::set<std::pair<TaskId, std::string>> removed = {};
  /// The directories that tasks have created, each from the latest attempt that did.
  std::map<std::pair<TaskId, std::string>, wire::ResultFile> directories = {};
};

MergedResults merge_results(const ResultQuery& query, const ResultListings& listings);

/// Returns the messages of `missing` as one text of bounded length.
std::string summarize_missing(const std::vector<wire::MissingFiles>& missing);

/// The prefix under which the replaced files of an attempt are listed.
std::string earlier_prefix(const Fence& attempt);

}  // namespace gpl::peer
