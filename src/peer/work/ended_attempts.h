#pragma once

#include <cstddef>
#include <deque>
#include <set>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/client_message.h"
#include "peer/work/local_attempts.h"

namespace gpl::peer {

struct Parts;

/// What attempts that have ended here made is put away, and their folders go once nobody needs them
/// any more.
class EndedAttempts {
 public:
  /// Of those that made nothing and whose output is with its client, `most_kept` stay for gpl logs:
  /// a shell's loop of runs must not fill the disk.
  explicit EndedAttempts(Parts& parts, std::size_t most_kept = 1000)
      : parts_(parts), most_kept_(most_kept) {}

  /// Now and then: at those that have changed, or could not be put away so far.
  void look();
  /// At all of them: the state was replaced.
  void look_at_all();
  /// The cluster does not know it any more.
  void forgotten(JobId job);
  /// The attempt has ended, or the cluster has its outcome.
  void look_at(const Fence& fence);
  /// Nothing of these is kept for anyone but to be looked at.
  void delivered(const std::vector<Fence>& attempts);
  /// With its output.
  void discard(const Fence& fence);

 private:
  void look_at_some();
  void collect(const LocalAttempt& attempt, const JobDescription& job);
  void drop_if_empty(const Fence& fence);
  void found(const Fence& fence, Result<std::vector<wire::ResultFile>> files);
  void cleared(const Fence& fence);

  Parts& parts_;
  std::size_t most_kept_;
  std::set<Fence> collecting_;   ///< what they made is not found yet
  std::set<Fence> clearing_;     ///< their work folders go
  std::set<Fence> to_discard_;   ///< once that is so
  std::deque<Fence> delivered_;  ///< oldest first
  std::set<Fence> due_;          ///< to be looked at, some a turn
  std::set<Fence> later_;        ///< by the next `look`
  posix::Timer next_turn_;
};

}  // namespace gpl::peer
