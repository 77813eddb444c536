#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "peer/execution/execution.h"
#include "peer/imports/import_source.h"

namespace gpl::peer {

/// Adds the ended jobs in STATE/jobs and STATE/scratch to the private queue. Their results are
/// stored like those that an ephemeral worker has handed over. A source is deleted last, and each
/// step can be repeated. Used on the loop's thread.
class Importer {
 public:
  Importer(const LocalPeer& local, Cluster& cluster, Storage& storage, ResultStore& results,
           Execution& execution, std::string user_state_directory);

  /// Returns false if there is nothing to import. Otherwise it calls `done` later, when it has
  /// tried every source that exists now.
  bool start(std::function<void()> done);
  bool is_busy() const { return !waiting_.empty(); }

 private:
  using Source = std::shared_ptr<ImportSource>;

  void start_round();
  void import_next();
  void propose(const Source& source, std::deque<command::Import> parts);
  void record(const Source& source);
  void install(const Source& source);
  void finish(const Status& status);

  const LocalPeer& local_;
  ReplicatedState& replicated_;
  Storage& storage_;
  ResultStore& results_;
  Execution& execution_;
  std::string user_state_directory_;
  Moment created_at_ = local_.loop.now();
  std::vector<std::function<void()>> waiting_;
  std::size_t served_count_ = 0;  ///< of `waiting_`, by the current round
  std::deque<std::string> paths_;
  std::set<std::string> reported_;
  posix::Timer retry_;
  Ticket ticket_;
};

}  // namespace gpl::peer
