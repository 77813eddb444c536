#pragma once

#include <sys/types.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/confinement.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/helper/request.h"
#include "gpl/posix/fd.h"
#include "gpl/probe/device_nodes.h"

namespace gpl::attempt {

/// A mount namespace of one account, which a process of the root helper holds for as long as this
/// object or one of its guards lives. Attempts of the account share it. One thread may use it.
///
/// Only opening can be slow, because it may ask a directory service. The other calls wait for the
/// helper, which touches nothing but the state directory. They fail with Code::busy if it is gone.
class JobNamespace {
 public:
  /// Sends the request and returns at once. `owner` is Isolation::owner.
  static Result<std::shared_ptr<JobNamespace>> open(const std::string& owner,
                                                    const probe::DeviceNodes& hidden = {});
  /// Waits up to `timeout` for the result of `open`, and returns nothing if there is none yet.
  const std::optional<Status>& await_opening(Duration timeout);
  /// Readable when the result of `open` has arrived.
  int descriptor() const { return socket_.get(); }
  /// Requires the result of `open`. False if that failed, or the helper's process has exited.
  bool is_usable() const;
  /// The parent of all of its guards.
  pid_t pid() const { return pid_; }

  const std::string& owner() const { return owner_; }

  /// Counts the users of each path. Mounts it again if its source has been replaced on disk.
  Status mount(const posix::JobMount& mount);
  void unmount(const std::string& path);

  /// Starts a process of the account that serves the other end of `socket`.
  Result<pid_t> start(const helper::Start& request, int socket);

 private:
  struct Mounted {
    ino_t source = 0;
    int users = 0;
  };
  JobNamespace(std::string owner, posix::Fd socket)
      : owner_(std::move(owner)), socket_(std::move(socket)) {}
  Result<pid_t> call(const helper::Request& request, const std::vector<int>& descriptors = {});
  void send_unmount(const std::string& path);

  std::string owner_;
  posix::Fd socket_;
  std::optional<Status> opened_;
  pid_t pid_ = 0;
  std::map<std::string, Mounted> mounted_;
};

/// For a forked child that is about to close its descriptors. It will connect again if it has to.
void forget_helper();

/// Keeps mounts in a namespace during its lifetime.
class MountSet {
 public:
  static Result<std::unique_ptr<MountSet>> create(std::shared_ptr<JobNamespace> space,
                                                  const std::vector<posix::JobMount>& mounts);
  MountSet(const MountSet&) = delete;
  MountSet& operator=(const MountSet&) = delete;
  ~MountSet();

  const std::vector<posix::JobMount>& mounts() const { return mounts_; }

 private:
  explicit MountSet(std::shared_ptr<JobNamespace> space) : space_(std::move(space)) {}

  std::shared_ptr<JobNamespace> space_;
  std::vector<posix::JobMount> mounts_;
};

}  // namespace gpl::attempt
