#pragma once

#include <string>

#include "gpl/core/result.h"
#include "gpl/migrate/format_1.h"
#include "gpl/posix/fd.h"

/// Keeps the old release's processes out of a state directory. A returned lock is the one that the
/// process would hold.
namespace gpl::migrate {

/// Code::busy if a peer is running.
Result<posix::Fd> lock_out_peer(const std::string& state_directory);

/// The old keeper does not exit when its peer stops, so it is ended here if no job is running.
/// Code::busy otherwise. Requires the peer's lock, which keeps new jobs from reaching the keeper.
Result<posix::Fd> lock_out_keeper(const std::string& state_directory, const Report& report);

/// Ends an idle keeper of gpl 0.1.0 to 0.3.0, which no current peer can control. Code::busy if it
/// runs jobs. Does nothing while a peer runs.
Status end_uncontrollable_keeper(const std::string& state_directory, const Report& report);

}  // namespace gpl::migrate
