#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/wire/client_message.h"
#include "peer/output/output_feed.h"
#include "peer/work/job_news.h"
#include "peer/work/local_attempts.h"

namespace gpl::peer {

struct Parts;

/// How long one is kept whose client may come back, after a lost connection or a restart of the
/// peer.
inline constexpr Duration clients_come_back = seconds(60);

/// Answers one FollowAttempt of another peer: the output of an attempt here, and how it ended.
class AttemptFollower {
 public:
  /// `answer` is told from within calls, and must not end this.
  AttemptFollower(Parts& parts, const wire::FollowAttempt& question,
                  std::function<void(wire::Answer)> answer);
  ~AttemptFollower();
  AttemptFollower(const AttemptFollower&) = delete;
  AttemptFollower& operator=(const AttemptFollower&) = delete;

  void start();
  void taken(std::uint64_t bytes);
  /// Who asked is gone, and may come back: nothing is told any more, and nothing dropped meanwhile.
  void mute();
  bool attached() const { return question_.attached && !told_all_; }
  const Fence& attempt() const { return question_.attempt; }
  /// The asker has been told all of it.
  bool told_all() const { return told_all_; }

 private:
  void advance();
  void finish(wire::Answer last);

  Parts& parts_;
  wire::FollowAttempt question_;
  std::function<void(wire::Answer)> answer_;
  JobNews::Subscription news_;
  OutputWindow window_;
  std::optional<AttemptStream> stream_;  ///< once the attempt is known here
  bool finished_ = false;
  bool told_all_ = false;
};

/// How a job ends, told by the keeper of its only task's attempt before the log has taken it: the
/// exit is on the worker's disk. Nothing where another attempt may follow, the log may say
/// otherwise, or it is not known yet.
std::optional<Outcome> foreseen_end(const ClusterState& state, const JobRecord& job,
                                    const LocalAttempt* attempt);

/// How a job has ended, as the state says. The failing task of lowest number counts; of a job
/// without one, the last task. `tasks`: only these count.
wire::JobEnded end_of(const ClusterState& state, JobId job, std::optional<TaskRange> tasks = {});

/// Moves the question's positions behind this output: for when it has to be asked anew.
void note_given(wire::Follow& asked, const wire::Output& output);

/// Answers one Follow of a job with one task: its output, attempt after attempt, and how it ended.
/// No more than a window of bytes is on its way at a time. What is with a peer that cannot be
/// reached is waited for, though not for ever; what will not come is said: nobody takes a part for
/// the whole.
class Follower {
 public:
  /// `answer` is told from within calls, and must not end this.
  Follower(Parts& parts, wire::Follow question, std::function<void(wire::Answer)> answer);
  ~Follower();
  Follower(const Follower&) = delete;
  Follower& operator=(const Follower&) = delete;

  /// To be called once, after the making.
  void start();
  /// The client has handed on so much.
  void taken(std::uint64_t bytes);
  /// The last answer was given.
  bool finished() const { return finished_; }

 private:
  void advance();
  bool begin_next();
  bool is_awaited(const LocalAttempt& attempt);
  bool is_away(const LocalAttempt& attempt, bool is_under_way);
  std::string missing() const;
  bool give_more();
  bool conclude();
  void finish(std::vector<wire::Answer> last);

  Parts& parts_;
  wire::Follow question_;
  std::function<void(wire::Answer)> answer_;
  TaskId task_{0};  ///< the only one: see ArrayFollower
  std::map<std::pair<AttemptId, wire::OutputStream>, std::uint64_t> from_;
  JobNews::Subscription news_;
  Fence current_;  ///< of the stream, or the last one that is over
  PeerId ran_on_;  ///< where that one ran
  OutputWindow window_;
  std::optional<AttemptStream> stream_;  ///< of the current attempt
  std::uint64_t tellings_before_ = 0;    ///< of the attempt's output, when it began to be watched
  std::optional<Moment> away_since_;     ///< what is to come next
  bool advancing_ = false;
  bool finished_ = false;
  bool attached_ = false;
};

}  // namespace gpl::peer
