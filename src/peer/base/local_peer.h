#pragma once

#include <functional>
#include <string>

#include <optional>
#include "gpl/core/result.h"
#include "gpl/peer/identity.h"
#include "gpl/posix/loop.h"

namespace gpl::peer {

/// The identity, event loop, state directory and log of this peer process. It refers to no
/// component.
struct LocalPeer {
  posix::Loop& loop;
  Identity identity;
  std::string state_folder;
  /// Logs a warning.
  std::function<void(const std::string&)> note = [](const std::string&) {};
  /// Logs an ordinary event.
  std::function<void(const std::string&)> tell = [](const std::string&) {};
  bool is_ephemeral = false;
  /// Set only in a private queue: see config::JobNumbers::reserve_for_queue.
  std::function<Result<JobId>(JobId)> reserve_job_number = {};
  /// Set only in a private queue that imports jobs: see Importer::start.
  std::function<bool(std::function<void()>)> start_imports = {};

  std::string attempts_folder() const { return state_folder + "/attempts"; }
};

}  // namespace gpl::peer
