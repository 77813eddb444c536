#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>

#include "gpl/core/attempt.h"
#include "gpl/core/cluster_state.h"
#include "gpl/core/id.h"
#include "gpl/core/time.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/client_message.h"
#include "peer/base/job_news.h"
#include "peer/execution/output/output_feed.h"
#include "peer/execution/output/output_sources.h"
#include "peer/storage/local_attempts.h"

namespace gpl::peer {

/// How long output is retained for an attached client that may reconnect.
inline constexpr Duration clients_come_back = seconds(60);

/// How long a request waits for an unreachable peer that has output of an ended job. A live request
/// also waits for the peer to restart.
constexpr Duration unreachable_output_timeout(bool live) { return seconds(live ? 60 : 5); }

/// Streams the output that this peer stores, for one request. At most one window of bytes is
/// unacknowledged at a time. The request determines the attempts and the final response:
///
///   FollowAttempt                  that attempt; AttemptOver
///   Follow of a job with one task  its attempts and copies, in sequence; TaskEnded and JobEnded
///   Follow of an array or a gang   the attempts of one worker, concurrently; JobEnded
///
/// A Follow that is not live ends with Done. Any request may end with Refused. Used on the loop's
/// thread.
class Follower {
 public:
  /// Called from within the follower's methods. It must not destroy the follower.
  using Respond = std::function<void(wire::Answer)>;

  /// If `is_for_peer`, a live array ends with Done as soon as this peer is drained, because it may
  /// leave before the job ends.
  Follower(const OutputSources& sources, wire::Follow request, Respond respond,
           bool is_for_peer = false);
  Follower(const OutputSources& sources, const wire::FollowAttempt& request, Respond respond);
  ~Follower();
  Follower(const Follower&) = delete;
  Follower& operator=(const Follower&) = delete;

  /// Call it once, after construction.
  void start();
  /// The receiver has acknowledged this many more bytes.
  void taken(std::uint64_t bytes);
  /// Stops responding. The keeper still retains the output of an attached follower.
  void mute();

  bool finished() const { return finished_; }
  /// Whether the final response was JobEnded or AttemptOver.
  bool has_sent_end() const { return has_sent_end_; }
  bool is_attached() const { return request_.attached && request_.live; }

 private:
  enum class Scope : std::uint8_t { attempt, single_job, spread_job };
  struct OpenAttempt {
    OpenAttempt(const OutputSources& sources, OutputWindow& window, const LocalAttempt& attempt,
                const wire::FollowAttempt& from)
        : updates_at_open(attempt.tellings), stream(sources, window, from) {}
    std::uint64_t updates_at_open;  ///< LocalAttempt::tellings
    AttemptStream stream;
  };

  void advance();
  void open_attempts();
  const LocalAttempt* next_attempt();
  bool is_selected(const LocalAttempt& attempt) const;
  bool send_output();
  bool send_attempt(const Fence& fence, OpenAttempt& open);
  bool awaits_more(const LocalAttempt& attempt, const OpenAttempt& open);
  bool awaits_worker(const LocalAttempt& attempt, bool is_running);
  void conclude_attempt();
  void finish_attempt(const LocalAttempt& attempt);
  void conclude_single_job();
  void conclude_spread_job();
  std::string missing_output() const;
  void refuse(std::string message);
  void finish(wire::Answer last);

  const OutputSources& sources_;
  wire::Follow request_;
  Respond respond_;
  Scope scope_;
  bool is_for_peer_ = false;
  bool takes_record_ = false;
  Fence requested_;  ///< with Scope::attempt
  std::map<std::tuple<TaskId, AttemptId, wire::OutputStream>, std::uint64_t> start_offsets_;

  OutputWindow window_;
  std::map<Fence, std::unique_ptr<OpenAttempt>> open_;
  Fence last_opened_;
  /// `last_opened_` was discarded while it was open. One that never started runs under the same
  /// fence after the keeper has been replaced.
  bool may_reopen_ = false;
  PeerId last_worker_;             ///< LocalAttempt::ran_on of `last_opened_`
  std::uint64_t last_serial_ = 0;  ///< of the last attempt that Scope::spread_job has considered
  Fence last_whole_;               ///< the last attempt that had output and was sent completely
  std::string read_error_;         ///< the first one; the other tasks of an array are still sent
  std::optional<Moment> unreachable_since_;

  JobNews::Subscription subscription_;
  posix::Timer next_round_;
  bool advancing_ = false;
  bool finished_ = false;
  bool has_sent_end_ = false;
};

}  // namespace gpl::peer
