#pragma once

#include <memory>
#include <string>

#include <functional>
#include "gpl/attempt/attempt_folder.h"
#include "gpl/attempt/guard_runner.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/job_mounts.h"
#include "gpl/probe/device_nodes.h"

namespace gpl::attempt {

/// Mounts that one attempt's processes alone see: a mount namespace, for others than root in a user
/// namespace that keeps their ids. A small process, gpl-view, holds it for as long as this lives.
/// That one leaves it last, and so it is not the job that waits for the sync with which an overlay
/// ends.
class MountView {
 public:
  struct Mounts {
    std::string lower;      ///< shows through the attempt's `work`, which takes what is changed
    std::string read_only;  ///< a folder
    probe::DeviceNodes hidden = {};
  };
  /// Each of `mounts` may be empty. Nothing where the system does not allow it. Forks.
  static std::unique_ptr<MountView> make(GuardFamily& family, const AttemptFolder& folder,
                                         const Mounts& mounts);
  /// The view of a job under another account. Requires posix::is_privileged(). Forks.
  static Result<std::unique_ptr<MountView>> make_isolated(GuardFamily& family,
                                                          const AttemptFolder& folder,
                                                          const posix::JobMounts& mounts,
                                                          const probe::DeviceNodes& hidden);
  /// Its pid is posix::Command::view.
  const GuardFamily::Child& holder() const { return holder_; }

 private:
  /// `mount` runs in the holder.
  static Result<std::unique_ptr<MountView>> start(GuardFamily& family, const AttemptFolder& folder,
                                                  const std::function<Status()>& mount);
  MountView(GuardFamily::Child holder, posix::Fd link) : holder_(holder), link_(std::move(link)) {}

  GuardFamily::Child holder_;
  posix::Fd link_;
};

}  // namespace gpl::attempt
