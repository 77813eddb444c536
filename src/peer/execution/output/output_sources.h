#pragma once

#include <cstddef>
#include <functional>
#include <string>

#include "gpl/core/attempt.h"
#include "peer/base/job_news.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/peer_names.h"
#include "peer/cluster/replicated_state.h"
#include "peer/storage/local_attempts.h"

namespace gpl::peer {

class OutputWatch;

/// The dependencies of output followers. It must outlive them.
struct OutputSources {
  const LocalPeer& local;
  const ReplicatedState& replicated;
  const PeerNames& names;
  JobNews& news;
  const LocalAttempts& attempts;
  OutputWatch& watch;
  std::size_t& far_followers;                               ///< see Execution::far_followers
  std::function<std::string(const Fence&)> attempt_folder;  ///< see Execution::attempt_folder
  Pool& pool;
};

}  // namespace gpl::peer
