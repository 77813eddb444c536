#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "doctor/gpu_check_job.h"
#include "doctor/gpu_check_verdict.h"
#include "gpl/posix/signals.h"

namespace gpl::doctor {

/// Tests a group of free cards in one Python environment. `gpl run` cannot ask for a particular
/// card, so a round starts jobs that wait until they hold all of the cards between them.
class GpuCheckRound {
 public:
  struct Plan {
    std::vector<CheckedCard> cards;  ///< free, and of one kind; not empty
    std::size_t all_cards = 0;       ///< the number that the machine has
    std::map<std::string, FrameworkBuild> frameworks;
    std::vector<std::string> run_options;  ///< select the machine, the kind and the environment
    std::string directory;                 ///< see GpuCheckJob::write_files
    Duration step_timeout;
  };

  /// Any of `signals`, which must outlive the round, interrupts it.
  GpuCheckRound(Plan plan, posix::Signals& signals) : plan_(std::move(plan)), signals_(signals) {}

  /// Blocks until all of its jobs have ended. The results have no `environment`.
  std::vector<GpuCheck> run();
  /// The number of the signal, or 0.
  int interrupted_by() const { return interrupted_by_; }

 private:
  struct Holder {
    std::unique_ptr<GpuCheckJob> job;  ///< null once it has failed
    std::vector<CheckedCard> cards;    ///< empty if it was given a card outside the plan
  };
  using Judge = std::function<GpuCheck(const Holder&, const probe::FrameworkProbeAnswer&)>;

  bool wait_until(const std::function<bool()>& is_done);
  std::optional<GpuCheck> check_room(std::vector<std::string> options);
  std::optional<GpuCheck> acquire(std::size_t gpus);
  void release();
  void record(GpuCheck check, std::string_view name, const std::vector<CheckedCard>& cards);
  void run_step(const probe::FrameworkProbe& probe, std::string_view name, const Judge& judge);
  void check_identities();
  void check_frameworks();
  void check_each_card();
  void check_all_reduce();
  std::vector<CheckedCard> uncovered_cards() const;
  std::size_t count_whole_cards() const;

  Plan plan_;
  posix::Signals& signals_;
  int interrupted_by_ = 0;
  std::vector<Holder> holders_;
  std::size_t held_gpus_ = 0;  ///< acquired since the last `release`
  std::vector<std::string> covered_;
  std::vector<GpuCheck> checks_;
};

}  // namespace gpl::doctor
