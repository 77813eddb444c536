#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gpl/core/device.h"
#include "gpl/core/fit.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/result.h"
#include "gpl/posix/fd.h"

namespace gpl::attempt {

/// Who holds devices, for everyone on this machine, embedded or not: no two placers give the same
/// GPU away. Users need not trust each other: what one holds nobody else can end, or keep up.
///
/// Each hold is a file in LOCK/gpl-devices.X/DEVICE.d with who holds what, and it counts while who
/// made it has it locked: the attempt's guard, until its last process is gone. A file that nobody
/// has locked is what a crash has left, and means nothing. Each user has a folder gpl-devices.X of
/// their own; LOCK is /run/lock, or /tmp where that is not open to all.
class DeviceLedger {
 public:
  /// Holds are looked for in all `lock_folders` that are sticky, open to all and root's, and taken
  /// in the first. Code::denied when there is none.
  static Result<DeviceLedger> open(const std::vector<std::string>& lock_folders = {"/run/lock",
                                                                                   "/tmp"});

  /// While this is alive no other process of this user places. Code::busy when one is at it.
  Result<posix::Fd> begin_placing() const;

  /// While this descriptor is open, systemd-tmpfiles skips this user's holds. Invalid on failure.
  posix::Fd protect_holds() const;

  /// Returns all holds on `devices`. With `except_keeper`, the real path of a state
  /// directory, that keeper's holds are left out, and each holder's name includes its origin.
  std::vector<DeviceHold> holds(const std::vector<Accelerator>& devices,
                                std::string_view except_keeper = {}) const;
  /// The holds that a job of `keeper` must respect: all except that keeper's claims.
  std::vector<DeviceHold> obstacles(const std::vector<Accelerator>& devices,
                                    std::string_view keeper) const;

  /// Claims the next turn on a device or slice for `keeper`, while the result is open and has
  /// been touched within 15 seconds. Whenever nobody holds the device, the claim counts as a hold.
  /// Code::busy if the device has a claim already.
  Result<posix::Fd> claim_turn(const Accelerator& device, const std::string& slice,
                               const std::string& holder, std::string_view keeper) const;

  /// Takes what `placement` says: one locked descriptor a device, to be given to the guard. Call
  /// between begin_placing and its end. `who` fills the hold's words: holder, since, ends_by.
  /// `known`: the holds by which the placement was made. Code::busy, and nothing is taken, when
  /// another user has taken something of these devices since: look again.
  /// `keeper`: the real path of the caller's state directory.
  Result<std::vector<posix::Fd>> take(const Placement& placement,
                                      const std::vector<Accelerator>& devices,
                                      const DeviceHold& who, const std::vector<DeviceHold>& known,
                                      std::string_view keeper = {}) const;

  // Processors and memory are held by workers, each in one file for all of its jobs.
  /// Says that a worker lends the machine of this name, for as long as the file is open.
  Result<posix::Fd> lend(const std::string& host) const;
  static void write_load(int file, const LoadHold& load);
  /// The files of other users' workers, to be read again and again.
  std::vector<posix::Fd> other_lenders(const std::string& host) const;
  /// Its holder is the user's name. Nothing: that worker has ended.
  static std::optional<LoadHold> read_load(int file);

 private:
  struct LockFolder {
    std::string path;
    posix::Fd folder;
  };
  struct Entry;
  explicit DeviceLedger(std::vector<LockFolder> folders) : lock_folders_(std::move(folders)) {}
  Result<posix::Fd> own_folder() const;
  /// The locked files of `devices`. `counts_all_claims`: also the claims on what somebody holds.
  std::vector<Entry> entries(const std::vector<Accelerator>& devices, bool counts_all_claims) const;

  std::vector<LockFolder> lock_folders_;  ///< at least one
};

}  // namespace gpl::attempt
