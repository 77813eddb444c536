#pragma once

#include <memory>
#include <string>
#include <vector>

#include "attempt/attempt_folders.h"
#include "gpl/attempt/attempt_run.h"

namespace gpl::attempt {

/// A keeper's Python interpreters that stay between the calls of functions, so that what they have
/// imported and loaded does. Each has a guard, and the devices of its first call. It serves one
/// submitter, and calls with the same directory, Python, variables and devices: for each, the
/// attempt's private copy is mounted or lent (lent_work.h) at the same path. The interpreter
/// restarts itself if a file that it has imported differs in that copy.
class Interpreters {
 public:
  /// Both outlive it, and it the runners that it gives.
  Interpreters(AttemptSite& site, AttemptFolders& folders);
  ~Interpreters();

  /// Nothing for an attempt that is no call, or of which nothing may stay.
  std::unique_ptr<Runner> runner_for(const AttemptOrder& order,
                                     const wire::to_keeper::Start& start);
  /// Those that have nothing to do, and hold some, end.
  void free_devices();
  /// Ends the idle ones that would keep a drained or faulty card from being reset.
  void free_withdrawn_devices();
  void end_idle();

 private:
  struct Interpreter;
  class CallRunner;
  std::unique_ptr<Interpreter> take_idle(const std::string& key);
  bool can_swap();
  void keep(std::unique_ptr<Interpreter> interpreter);

  AttemptSite& site_;
  AttemptFolders& folders_;
  bool can_swap_ = false;
  std::vector<std::unique_ptr<Interpreter>> idle_;  ///< the one that worked last comes last
};

}  // namespace gpl::attempt
