#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "gpl/artifact/chunk.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/client_message.h"
#include "peer/clients/answering.h"

namespace gpl::peer {

class ReadQueue;

/// The memory that a peer spends on responses with file content, for all of its connections.
struct ReadBudget {
  std::size_t used_bytes = 0;
  std::deque<ReadQueue*> line;  ///< the connections that hold nothing and wait for room
  std::set<ContentId> bundles;  ///< the shared ones that are being sent, by their first chunk

  /// Records a response that goes over the network.
  void sent(std::size_t bytes) {
    compression.sent(bytes, std::chrono::milliseconds(std::exchange(backlog, {}).count_ms));
  }
  artifact::CompressionLevel compression;  ///< for the peer's link, which its connections share
  Duration backlog;                        ///< how long content has waited for it since `sent`
  Moment backlog_seen_at;
};

/// Holds back one connection's requests for file content until there is room for their responses.
/// Another peer has one connection for all its downloads and clients.
class ReadQueue {
 public:
  using Request = std::pair<OpenQuestion, wire::Question>;
  struct Dependencies {
    posix::Loop& loop;
    std::shared_ptr<ReadBudget> budget;
    std::function<std::size_t()> queued_bytes;  ///< of the connection
    std::function<void(Request&)> start;        ///< the request counts until `finished`
  };

  explicit ReadQueue(Dependencies deps) : deps_(std::move(deps)) {}
  ~ReadQueue();
  ReadQueue(const ReadQueue&) = delete;
  ReadQueue& operator=(const ReadQueue&) = delete;

  static bool applies_to(const wire::Question& body);
  /// Whether the request is to be answered with Again.
  bool declines(const wire::Question& body) const;
  void add(Request request);
  void finished(std::uint32_t number);

 private:
  void step();
  /// Updates this connection's share of the budget. Returns whether it could start a request.
  bool recount();
  void wake_next() const;
  void forget_bundle();

  Dependencies deps_;
  std::deque<Request> waiting_;
  std::map<std::uint32_t, std::size_t> reading_;  ///< the largest response of each, by number
  std::size_t reading_bytes_ = 0;
  std::size_t held_bytes_ = 0;     ///< being read or queued, at the last count
  std::size_t counted_bytes_ = 0;  ///< in the budget
  ContentId bundle_;               ///< in ReadBudget::bundles, or ""
  Moment progressed_at_;
  bool is_in_line_ = false;
  posix::Timer next_step_;
};

}  // namespace gpl::peer
