#pragma once

#include <deque>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "gpl/posix/loop.h"
#include "peer/base/pool.h"
#include "peer/cluster/links/far_sessions.h"

namespace gpl::peer {

/// Requests chunks of output files from other peers. A client's download and this peer's second
/// copy send the same requests at about the same time, and share the responses. Used on the loop's
/// thread.
class SharedFetches {
 public:
  using Done = std::function<void(Result<wire::Answer>)>;
  enum class Reader : std::uint8_t { client, peer };

  SharedFetches(posix::Loop& loop, FarSessions& bulk) : loop_(loop), bulk_(bulk) {}

  /// Requires `request.results`. `done` is called once, later.
  void fetch(Reader reader, const wire::FetchChunks& request, Done done);

 private:
  struct Fetch {
    Reader reader;
    std::string key;
    Done other = {};  ///< of the other kind of reader
    std::optional<wire::ChunksAre> response = {};
  };

  void keep(const std::shared_ptr<Fetch>& fetch, const Result<wire::Answer>& response);

  posix::Loop& loop_;
  FarSessions& bulk_;
  std::deque<std::shared_ptr<Fetch>> unshared_;  ///< the oldest first
  posix::Timer expiry_;
  Ticket ticket_;
};

}  // namespace gpl::peer
