#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "gpl/artifact/chunk.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/client_message.h"

namespace gpl::transfer {

/// What became of one bundle. Positions refer to the chunks of its request.
struct FetchedBundle {
  std::optional<Error> no_response = {};
  bool is_corrupt = false;                   ///< then nothing was stored
  std::vector<std::size_t> unreadable = {};  ///< the source has no intact copy; ascending
  std::vector<std::pair<std::size_t, Error>> not_stored = {};
};

struct BundleOrder {
  PeerId source;
  wire::FetchChunks request;
  std::vector<std::uint64_t> sizes;  ///< of its chunks; empty: they are not checked
  /// Gets each verified chunk and its position, off the loop. It must own what it uses.
  std::function<Status(std::size_t, const artifact::Chunk&)> store;
  /// Called once, unless the order is withdrawn. It may destroy the scheduler.
  std::function<void(FetchedBundle)> done;
  std::size_t tag = 0;  ///< for `withdraw`
};

/// Fetches bundles of chunks for a download of output files or of a tree. Its owner decides which
/// bundle comes from where. It keeps as many requests open as the link has room for, verifies and
/// stores the responses on other threads, and bounds their memory. It lives on the loop's thread,
/// and calls nothing after its destruction.
class FetchScheduler {
 public:
  using Task = std::function<void()>;
  using Response = std::function<void(Result<wire::ChunksAre>)>;
  static constexpr std::size_t max_window = 12;

  struct Dependencies {
    posix::Loop& loop;
    /// Sends a request, and calls back once, later. May return a function that cancels it.
    std::function<Task(PeerId, wire::FetchChunks, Response)> request;
    /// Runs `work` on another thread, and then `done` on the loop.
    std::function<void(Task work, Task done)> offload;
    /// Returns the next bundle to request, if there is one now.
    std::function<std::optional<BundleOrder>()> next;
    std::size_t max_requests = max_window;
  };

  explicit FetchScheduler(Dependencies deps) : deps_(std::move(deps)) {}
  FetchScheduler(const FetchScheduler&) = delete;
  FetchScheduler& operator=(const FetchScheduler&) = delete;
  ~FetchScheduler();

  /// Requests bundles while there is room. Call it whenever `next` may have more, and from `done`.
  void fill();
  /// Cancels the open requests to this source, and returns their tags.
  std::vector<std::size_t> withdraw(PeerId source);

  std::size_t requests_to(PeerId source) const;
  /// For how long the source has had open requests without responding to any.
  Duration silence_of(PeerId source) const;
  bool is_idle() const { return requests_.empty() && storing_ == 0; }
  std::size_t window() const { return window_; }

 private:
  struct Request {
    BundleOrder order;
    Moment sent_at;
    Task cancel = {};
  };
  static constexpr std::size_t min_window = 4;

  void take_response(std::uint64_t number, Result<wire::ChunksAre> response);
  void adapt_window(PeerId source, Duration latency);

  Dependencies deps_;
  std::map<std::uint64_t, Request> requests_;
  std::uint64_t next_number_ = 0;
  std::size_t storing_ = 0;
  std::size_t window_ = min_window;
  std::map<PeerId, Duration> min_latencies_;
  std::map<PeerId, Moment> heard_at_;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

}  // namespace gpl::transfer
