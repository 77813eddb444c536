#pragma once

#include <memory>
#include <set>

#include "peer/storage/tree_pull.h"

namespace gpl::peer {

/// The trees that are on their way here, and who waits for them; and how far others are who fetch
/// from here.
class TreePulls {
 public:
  using Done = std::function<void(Status)>;
  explicit TreePulls(PullSite site, PullLimits limits = {})
      : site_(std::move(site)), limits_(limits) {}

  /// Sees to it that the tree is whole here and pinned (as of client `pin`, until `release`). At
  /// once when it is. `from`: who has it, asked first; then all others, again
  /// and again for a minute. Code::not_found: nobody has it; Code::invalid: that is
  /// no tree; Code::io: this disk. Two who ask for one tree share the work. `done` is told once,
  /// from the loop. `only_here`: no peer is asked for it.
  void bring(const ContentId& tree, std::optional<PeerId> from, std::uint64_t pin, Done done,
             bool only_here = false, const PullOrigin& origin = {});
  /// What was asked for with this pin need not be kept any more, and what is still being brought
  /// for it alone is given up, and not told.
  void release(std::uint64_t pin);
  /// Returns a new pin whose pulls pause while any other pull runs. Such a pull continues at full
  /// priority once an ordinary pin waits for the same tree. The pin must be released.
  std::uint64_t background_pin() { return *background_.insert(site_.pins.next_client()).first; }
  bool has_spare_room(std::uint64_t bytes) const { return site_.has_spare_room(bytes); }

  /// Records that the pin's pulls are for this job. The pin must be released.
  void set_job(std::uint64_t pin, JobId job) { jobs_[pin] = job; }
  /// Whether a pull for the job is making progress. Background pulls do not count.
  bool is_receiving(JobId job) const;

  /// As `bring`, for several, one after the other; told at once of none.
  void bring_all(std::vector<ContentId> trees, std::optional<PeerId> from, std::uint64_t pin,
                 Done done, bool only_here = false);
  /// As in wire::PartsAre; nothing when it is not being fetched.
  std::optional<std::string> marks_of(const ContentId& tree) const;

  /// Lets pulls continue an upload that another peer forwards to this one.
  void add_forwarded(TreeIntake::TakeOver upload);

  /// Another peer fetches from this one.
  void serves(const wire::Transfer& transfer);
  /// Those of the last seconds.
  std::vector<wire::Transfer> served(const std::vector<ContentId>& trees) const;

 private:
  struct Waiter {
    std::uint64_t pin = 0;
    Done done;
    std::shared_ptr<Status> pinned;
  };
  struct Awaited {
    std::unique_ptr<TreePull> pull;
    std::vector<Waiter> waiters;
  };
  void ended(const ContentId& tree, Status how);
  bool is_urgent(const Awaited& awaited) const;
  void set_priorities();

  PullSite site_;
  PullLimits limits_;
  std::map<ContentId, Awaited> pulls_;
  std::map<std::uint64_t, std::set<ContentId>> pinned_;  ///< by whom
  std::set<std::uint64_t> background_;
  std::map<std::uint64_t, JobId> jobs_;  ///< by pin
  std::vector<std::pair<wire::Transfer, Moment>> served_;
  Ticket ticket_;
};

}  // namespace gpl::peer
