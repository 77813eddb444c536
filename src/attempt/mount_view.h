#pragma once

#include <memory>
#include <string>

#include "gpl/attempt/attempt_folder.h"
#include "gpl/attempt/guard_runner.h"
#include "gpl/posix/fd.h"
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
  /// Its pid is posix::Command::view.
  const GuardFamily::Child& holder() const { return holder_; }

 private:
  MountView(GuardFamily::Child holder, posix::Fd link) : holder_(holder), link_(std::move(link)) {}

  GuardFamily::Child holder_;
  posix::Fd link_;
};

}  // namespace gpl::attempt
