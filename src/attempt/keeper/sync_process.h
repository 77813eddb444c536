#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gpl/attempt/attempt_run.h"
#include "gpl/core/result.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/loop.h"

namespace gpl::attempt {

struct SyncRequest {
  enum class Kind : char {
    data = 'f',
    directory = 'd',
    /// The streams and the record of an interrupted save in each attempt directory, and the names
    /// that lead to them.
    attempts = 'a',
    /// The whole file system. Any number of paths name the trees whose write errors must be
    /// noticed.
    file_system = 's',
    /// The paths of such a request that did not fit into its first packet.
    more_trees = 't',
  };
  Kind kind = Kind::data;
  std::vector<std::string> paths;  ///< relative to STATE/attempts
  static constexpr std::size_t max_paths = 128;
};

struct SyncResult {
  Status status = success();
  std::string warning = {};  ///< an attempt's stream was not synced, which does not hold up its end
};

/// Performs the request in the calling thread. `attempts` is the descriptor of STATE/attempts.
SyncResult perform_sync(int attempts, const SyncRequest& request);

/// A child process, `gpl-sync`, that waits for the disk in the keeper's place. The keeper cannot
/// use a thread, because it forks. The child changes no file and holds no lock, so it cannot
/// disturb the successor of a killed keeper. It is replaced if it dies.
class SyncProcess {
 public:
  /// Both arguments outlive this object. The site is stirred when a result arrives.
  SyncProcess(AttemptSite& site, int attempts) : site_(site), attempts_(attempts) {}
  SyncProcess(const SyncProcess&) = delete;
  SyncProcess& operator=(const SyncProcess&) = delete;
  ~SyncProcess();

  /// Forks the child ahead of the first request.
  Status start();
  /// Requires !is_busy(). Every request gets a result, which is an error if the child dies.
  void request(const SyncRequest& request);
  std::optional<SyncResult> take_result();
  /// From a request until its result is taken.
  bool is_busy() const { return is_busy_; }

 private:
  void send_part(SyncRequest::Kind kind);
  void receive();
  void finish(SyncResult result);

  AttemptSite& site_;
  int attempts_;
  GuardFamily::Child child_;
  posix::Fd socket_;
  posix::Watch watch_;
  posix::Timer failure_;
  std::vector<std::string> unsent_;
  bool is_busy_ = false;
  std::optional<SyncResult> result_;
};

}  // namespace gpl::attempt
