#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <tuple>

#include "gpl/core/id.h"
#include "gpl/wire/client_message.h"
#include "peer/output/output_feed.h"
#include "peer/work/job_news.h"
#include "peer/work/local_attempts.h"

namespace gpl::peer {

struct Parts;

/// Answers one Follow of an array: what its tasks write, or have written, on this machine, each
/// attempt in its order and those that run at once as it comes. Then JobEnded, or Done when only
/// what there is now was asked for. What wrote nothing costs nothing.
class ArrayFollower {
 public:
  /// `answer` is told from within calls, and must not end this. Another peer is told Done
  /// as soon as this one is drained: it may go before the job has ended.
  ArrayFollower(Parts& parts, wire::Follow question, bool is_for_a_peer,
                std::function<void(wire::Answer)> answer);
  ~ArrayFollower();
  ArrayFollower(const ArrayFollower&) = delete;
  ArrayFollower& operator=(const ArrayFollower&) = delete;

  /// To be called once, after the making.
  void start();
  /// The client has handed on so much.
  void taken(std::uint64_t bytes);
  /// All that the job has written here was told, and it has ended.
  bool has_told_the_end() const { return has_told_the_end_; }

 private:
  struct Open {
    Open(Parts& parts, OutputWindow& window, const LocalAttempt& attempt,
         const wire::FollowAttempt& asked)
        : tellings_before(attempt.tellings), stream(parts, window, asked) {}
    std::uint64_t tellings_before;  ///< of its output, when it began to be watched
    AttemptStream stream;
  };
  void advance();
  void open_more();
  void give();
  bool is_over() const;
  wire::FollowAttempt question_for(const LocalAttempt& attempt) const;

  Parts& parts_;
  wire::Follow question_;
  bool is_for_a_peer_;
  std::function<void(wire::Answer)> answer_;
  std::map<std::tuple<TaskId, AttemptId, wire::OutputStream>, std::uint64_t> from_;
  JobNews::Subscription news_;
  OutputWindow window_;
  std::uint64_t seen_ = 0;  ///< LocalAttempt::serial of the last one that was looked at
  std::map<Fence, std::unique_ptr<Open>> open_;
  bool advancing_ = false;
  bool finished_ = false;
  bool has_told_the_end_ = false;
  bool attached_ = false;
};

}  // namespace gpl::peer
