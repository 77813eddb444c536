#pragma once

#include <functional>
#include <string>
#include <vector>

#include "gpl/client/job_choice.h"
#include "gpl/client/session.h"

namespace gpl::client {

/// Suggests patterns for `--metrics`, without blocking. It selects candidates by name among the
/// files of a few runs, and keeps those in which the peer finds a number. If there is none, it
/// tries the logs. Destroying it cancels its requests. The session must outlive it.
class MetricsFileSearch {
 public:
  /// Gets the patterns, best first. Called once, and must not destroy the search.
  using Done = std::function<void(std::vector<std::string>)>;

  MetricsFileSearch(Session& session, Done done) : session_(session), done_(std::move(done)) {}
  MetricsFileSearch(const MetricsFileSearch&) = delete;
  MetricsFileSearch& operator=(const MetricsFileSearch&) = delete;

  /// The jobs must be listed with details. May call `done` within the call.
  void start(const std::vector<ChosenJob>& jobs);

 private:
  void list_next_range();
  void read_next_candidate();

  Session& session_;
  Done done_;
  std::vector<wire::AskTasks> ranges_;
  std::size_t searched_ = 0;             ///< ranges; the first two count again for logs
  std::vector<wire::ResultFile> files_;  ///< the candidates in one range
  wire::AskTasks reading_;
  std::vector<std::string> candidates_;  ///< not yet read, the next one first
  std::vector<std::string> found_;
  std::vector<Asked> requests_;
};

}  // namespace gpl::client
