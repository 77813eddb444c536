#pragma once

#include <optional>
#include <string>

#include "gpl/attempt/attempt_run.h"
#include "gpl/posix/fd.h"
#include "gpl/probe/device_probe.h"

namespace gpl::attempt {

/// How NVIDIA's driver behaves when the device nodes of other cards are hidden.
struct HidingVerdict {
  enum class Kind : char { unknown, works, still_lists_others, breaks_driver };
  Kind kind = Kind::unknown;
  std::string problem = {};  ///< of `breaks_driver`, or why the verdict is unknown
};

/// Compares the results of `nvidia-smi -L` outside and inside a view that leaves one card. Only a
/// failure that does not also occur outside counts against hiding.
HidingVerdict judge_hiding(const probe::ProbeAnswer& outside, const probe::ProbeAnswer& inside,
                           const std::string& uuid);

/// Tests hide_other_gpus against the installed driver, and records the result in
/// AttemptSite::hiding. A forked process runs the test, so the keeper never waits for the driver.
class HidingCheck {
 public:
  /// `site` outlives this object.
  explicit HidingCheck(AttemptSite& site) : site_(site) {}

  /// Starts the test if the site's offer has cards to hide. A test without a verdict is repeated
  /// on a few later calls.
  void start();
  /// Finishes a test whose process the family has reaped. Returns a message for the log, if any.
  std::optional<std::string> step();

 private:
  AttemptSite& site_;
  int tries_left_ = 3;
  GuardFamily::Child child_;
  posix::Fd result_;  ///< a pipe that receives the verdict's kind as one byte, then its problem
};

}  // namespace gpl::attempt
