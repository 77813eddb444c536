#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "gpl/core/held_attempts.h"
#include "gpl/core/result.h"

namespace gpl::attempt {

struct KeeperOptions {
  std::string state_folder;              ///< made when missing
  std::string version;                   ///< of gpl
  std::uint32_t generation = 0;          ///< see keeper_files.h
  std::vector<std::string> forward_env;  ///< the configuration's, see EnvironmentSource::forward
  std::uint64_t output_cap_bytes = UINT64_MAX;  ///< of an attempt on disk; >= 64 KiB
  std::vector<std::string> lock_folders = {"/run/lock", "/tmp"};  ///< see DeviceLedger::open
  /// The input of a job that nobody is attached to ends after so long: who began it, and alone
  /// could give it more, has given up by then.
  Duration input_patience = seconds(300);
  /// An attempt whose device somebody else has for longer is given back: another machine may have
  /// one that is free.
  Duration device_patience = seconds(15);
  KeepingTimes times;
  bool hides_other_gpus = false;  ///< see probe::Configuration::hide_other_gpus
  /// Without a peer and an attempt that has begun it ends: after so long when its peer has gone,
  /// which may come back at once, and when none has ever come.
  Duration peer_comes_back = milliseconds(200);
  Duration peer_comes = seconds(3);
};

/// The keeper: the process that owns a peer's attempts, with their output and exits on disk
/// (attempt_folder.h), and that outlives the peer. One for each generation (keeper_files.h); it
/// serves one peer at a time over its socket (wire/keeper_message.h). When it is killed,
/// the guards end its attempts, and the next keeper tells that they were lost.
///
/// Returns when no attempt has begun and it has no peer, or the peer retires it, or after SIGTERM,
/// which ends all attempts first; INT and HUP are ignored. Takes over the process: its signals,
/// title and children. Must be called in a single-threaded process. Code::busy when the generation
/// has a keeper.
Status run_keeper(const KeeperOptions& options);

}  // namespace gpl::attempt
